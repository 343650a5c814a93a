//! The arguments of `tidegate check`.

use std::path::{Path, PathBuf};

use super::path;

#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// The configuration file [default: tidegate.toml, or else /etc/tidegate/tidegate.toml]
    #[arg(value_name = "FILE", value_parser = path())]
    file: Option<PathBuf>,
    /// The same as FILE
    #[arg(short, long, value_name = "FILE", conflicts_with = "file", value_parser = path())]
    config: Option<PathBuf>,
    /// Also list the detectors that use their default settings, with their thresholds
    #[arg(short, long)]
    pub(crate) verbose: bool,
    /// Also check the credentials of each integration, the values that the monitored nodes report, and whether each
    /// metric rule matches a series, without sending a message
    #[arg(long)]
    pub(crate) probe: bool,
}

impl CheckArgs {
    pub(super) fn file(&self) -> Option<&Path> {
        self.config.as_deref().or(self.file.as_deref())
    }
}
