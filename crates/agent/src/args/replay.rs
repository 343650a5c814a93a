//! The arguments of `tidegate replay`.

use chrono::{DateTime, Utc};

use super::{StateArgs, time};

#[derive(Debug, clap::Args)]
pub(crate) struct ReplayArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// The integration to send the events to
    #[arg(long, value_name = "NAME")]
    pub(crate) integration: String,
    /// Send events since this time: 09:00 or "2027-01-04 09:00" in local time, or 2h for two hours ago
    #[arg(long, value_name = "TIME", value_parser = time::parse_since)]
    pub(crate) from: DateTime<Utc>,
    /// Show the events without sending them
    #[arg(long)]
    pub(crate) dry_run: bool,
}
