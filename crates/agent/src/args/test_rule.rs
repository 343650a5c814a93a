//! The arguments of `tidegate test-rule`.

use std::path::PathBuf;

use super::{FileArgs, path};

#[derive(Debug, clap::Args)]
pub(crate) struct TestRuleArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// The name of a rule, or a detector such as disk-usage
    pub(crate) name: String,
    /// The saved samples or the log; - for standard input
    #[arg(value_name = "FILE", value_parser = path())]
    pub(crate) data: PathBuf,
    /// Read a log or Prometheus text with the cluster, node and format of this source [default: the first matching
    /// source]
    #[arg(long, value_name = "NAME")]
    pub(crate) source: Option<String>,
}
