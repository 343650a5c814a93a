//! The arguments of `tidegate explain`.

use std::path::PathBuf;

use super::StateArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct ExplainArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// An issue ID, an episode, or a filter as for `{program} status`, such as disk-usage or a node name
    #[arg(value_name = "ISSUE", required_unless_present = "event")]
    pub(crate) issue: Vec<String>,
    /// Explain the event in this JSON file; - reads standard input
    #[arg(long, value_name = "FILE", conflicts_with = "issue")]
    pub(crate) event: Option<PathBuf>,
    /// Print the history of each episode, even if many match
    #[arg(long, conflicts_with = "event")]
    pub(crate) all: bool,
    /// Print a report on the latest episode of one issue, for a post-mortem or a support ticket
    #[arg(long, conflicts_with_all = ["event", "all"])]
    pub(crate) markdown: bool,
}
