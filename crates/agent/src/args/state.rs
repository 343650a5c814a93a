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
    /// Move a state folder into the shard of the configuration file
    ///
    /// Stop the agents first. The shard must be new, or exported before. A single agent refuses the folder afterwards.
    Import {
        /// The state folder [default: state_dir of the file]
        #[arg(value_parser = path())]
        folder: Option<PathBuf>,
    },
    /// Move the shard of the configuration file into a state folder, or back it up
    ///
    /// Stop the agents first, except for a backup. The folder must be new, or imported before. Agents refuse the shard
    /// afterwards.
    Export {
        /// The state folder [default: state_dir of the file]
        #[arg(value_parser = path())]
        folder: Option<PathBuf>,
        /// Only copy the state into a new folder, while the agents keep running
        #[arg(long, requires = "folder")]
        backup: bool,
    },
}
