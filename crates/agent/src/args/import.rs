//! The arguments of `tidegate import`.

use std::path::PathBuf;

use super::{DEFAULT_FILE, path};

#[derive(Debug, clap::Args)]
pub(crate) struct ImportArgs {
    /// The Alertmanager configuration file, such as alertmanager.yml
    #[arg(value_name = "FILE", value_parser = path())]
    pub(crate) file: PathBuf,
    /// The file to write; it must not exist
    #[arg(short, long, value_name = "FILE", default_value = DEFAULT_FILE, value_parser = path())]
    pub(crate) output: PathBuf,
}
