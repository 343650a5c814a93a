//! The arguments of `tidegate record`.

use std::path::PathBuf;
use std::time::Duration;

use tidegate::base::parse_duration;

#[derive(Debug, clap::Args)]
pub(crate) struct RecordArgs {
    /// The file to write
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// The nodes, such as http://127.0.0.1:2113 [default: the nodes in the configuration file]
    #[arg(value_name = "NODE")]
    pub(crate) nodes: Vec<String>,
    /// The configuration file with the nodes, credentials and certificates [default: tidegate.toml, or else /etc/tidegate/tidegate.toml]
    #[arg(short, long, value_name = "FILE", conflicts_with = "nodes")]
    pub(super) config: Option<PathBuf>,
    /// The cluster, if the configuration file has several
    #[arg(long, value_name = "NAME", conflicts_with = "nodes")]
    pub(crate) cluster: Option<String>,
    /// Stop after this time, such as 10m [default: record until Ctrl-C]
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) duration: Option<Duration>,
    /// Time between gossip requests to each node, at least 100ms
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = parse_duration)]
    pub(crate) interval: Duration,
    /// Replace IP addresses by 10.0.0.1, 10.0.0.2 and so on, and host names by node1, node2 and so on
    #[arg(long)]
    pub(crate) replace_addresses: bool,
    /// Overwrite the file if it exists
    #[arg(long)]
    pub(crate) force: bool,
}
