//! The arguments of `tidegate status`.

use super::StateArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// Only issues with all of these words and matchers, as on the status page: disk severity=critical 'job=~"db.*"'
    #[arg(value_name = "FILTER")]
    pub(crate) filter: Vec<String>,
    /// Print each issue, without groups and without a limit
    #[arg(long)]
    pub(crate) all: bool,
    /// Print one JSON object with each issue, source and integration
    #[arg(long)]
    pub(crate) json: bool,
}
