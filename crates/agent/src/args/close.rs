//! The arguments of `tidegate close`.

use clap::builder::NonEmptyStringValueParser;

use super::StateArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct CloseArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// An integration name, an issue ID, an episode, or a filter as for `{program} status`
    #[arg(value_name = "NAME", required = true, value_parser = NonEmptyStringValueParser::new())]
    pub(crate) words: Vec<String>,
    /// Your name, recorded in each closed issue [default: your login name]
    #[arg(long, value_name = "NAME")]
    pub(crate) by: Option<String>,
    /// Close all stale issues that match, if there are several
    #[arg(long)]
    pub(crate) all: bool,
    /// Treat NAME as an integration, and never close an issue that matches it
    #[arg(long, conflicts_with_all = ["by", "all"])]
    pub(crate) integration: bool,
}
