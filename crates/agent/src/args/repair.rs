//! The arguments of `tidegate repair`.

use super::StateArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct RepairArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// Remove the damaged records
    #[arg(long)]
    pub(crate) yes: bool,
}
