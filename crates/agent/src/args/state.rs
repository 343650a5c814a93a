//! The arguments of `tidegate state`.

use std::path::PathBuf;

use super::{FileArgs, path};

#[derive(Debug, clap::Args)]
pub(crate) struct TransferArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    #[command(subcommand)]
    pub(crate) command: TransferCommand,
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum TransferCommand {
    /// Move a state directory into the configured shard
    ///
    /// Stop the agents first. The shard must be new, or one that was exported earlier. After the import, a standalone
    /// agent refuses to use the directory.
    Import {
        /// The state directory [default: state_dir in the configuration file]
        #[arg(value_parser = path())]
        folder: Option<PathBuf>,
    },
    /// Move the configured shard into a state directory, or back it up
    ///
    /// Stop the agents first, except for a backup. The directory must be new, or one that was imported earlier. After
    /// the move, agents refuse to use the shard.
    Export {
        /// The state directory [default: state_dir in the configuration file]
        #[arg(value_parser = path())]
        folder: Option<PathBuf>,
        /// Only copy the state into a new directory, while the agents keep running
        #[arg(long, requires = "folder")]
        backup: bool,
    },
}
