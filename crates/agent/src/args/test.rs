//! The arguments of `tidegate test`.

use tidegate::event::Severity;

use super::FileArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct TestArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// The integrations to test [default: all]
    #[arg(value_name = "NAME")]
    pub(crate) names: Vec<String>,
    /// Open an issue of this severity for 30 seconds, to see whether it notifies: info, warning, error or critical
    #[arg(long, value_name = "SEVERITY")]
    pub(crate) severity: Option<Severity>,
}
