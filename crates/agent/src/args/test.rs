//! The arguments of `tidegate test`.

use std::time::Duration;

use tidegate::base::parse_duration;
use tidegate::event::Severity;

use super::FileArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct TestArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// The integrations to test [default: all]
    #[arg(value_name = "NAME")]
    pub(crate) names: Vec<String>,
    /// Open an issue of this severity, to see whether it notifies: info, warning, error or critical
    #[arg(long, value_name = "SEVERITY")]
    pub(crate) severity: Option<Severity>,
    /// How long that issue stays open; Ctrl-C closes it earlier
    #[arg(long = "for", value_name = "DURATION", default_value = "3m", value_parser = parse_duration, requires = "severity")]
    pub(crate) duration: Duration,
}
