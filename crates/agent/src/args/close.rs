//! The arguments of `tidegate close`.

use super::FileArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct CloseArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// The integration
    #[arg(value_name = "NAME")]
    pub(crate) integration: String,
}
