//! The arguments of `tidegate dead`.

use clap::Subcommand;

use super::StateArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct DeadArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    #[command(subcommand)]
    pub(crate) command: DeadCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum DeadCommand {
    /// List dead letters
    List {
        /// Only the dead letters of this integration
        #[arg(long, value_name = "NAME")]
        integration: Option<String>,
    },
    /// Show a dead letter with its event and the service's response
    Show {
        /// The ID, or its first characters
        id: String,
    },
    /// Deliver dead letters again; those that are rejected again stay in the list
    Retry(LetterArgs),
    /// Delete dead letters
    Drop(LetterArgs),
}

/// Selects dead letters.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct LetterArgs {
    /// The IDs, or their first characters
    #[arg(value_name = "ID")]
    pub(crate) ids: Vec<String>,
    /// All dead letters of this integration
    #[arg(long, value_name = "NAME")]
    pub(crate) integration: Option<String>,
    /// All dead letters
    #[arg(long)]
    pub(crate) all: bool,
}
