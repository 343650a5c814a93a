//! The arguments of `tidegate ack`.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use tidegate::base::parse_duration;

use super::StateArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct AckArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// An issue ID, an episode, or a filter as for `{program} status`, such as disk-usage or a node name
    #[arg(value_name = "ISSUE", required = true, value_parser = NonEmptyStringValueParser::new())]
    pub(crate) issue: Vec<String>,
    /// A note for your colleagues
    #[arg(long, value_name = "TEXT")]
    pub(crate) note: Option<String>,
    /// End the acknowledgement after this time, such as 30m or 2h
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) duration: Option<Duration>,
    /// Your name [default: your login name]
    #[arg(long, value_name = "NAME")]
    pub(crate) by: Option<String>,
    /// Apply to all open issues that match, if there are several
    #[arg(long)]
    pub(crate) all: bool,
    /// Remove the acknowledgement
    #[arg(long, conflicts_with_all = ["note", "duration"])]
    pub(crate) undo: bool,
}
