//! The arguments of `tidegate metrics`.

use std::time::Duration;

use tidegate::base::parse_duration;

use super::FileArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct MetricsArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// Part of the metric name, case-insensitive; * matches any text [default: all metrics]
    pub(crate) pattern: Option<String>,
    /// Print each sample as a line of JSON, for "{program} test-rule"
    #[arg(long)]
    pub(crate) json: bool,
    /// Keep measuring for this time, such as 10m; implies --json
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) duration: Option<Duration>,
}
