//! The arguments of `tidegate health`.

use std::path::PathBuf;
use std::time::Duration;

use tidegate::base::parse_duration;

#[derive(Debug, clap::Args)]
pub(crate) struct HealthArgs {
    /// A node, such as https://node1:2113, or a connection string [default: the clusters in the configuration file]
    #[arg(value_name = "ADDRESS")]
    pub(crate) addresses: Vec<String>,
    /// The configuration file [default: tidegate.toml, or else /etc/tidegate/tidegate.toml]
    #[arg(short, long, value_name = "FILE", conflicts_with = "addresses")]
    pub(super) config: Option<PathBuf>,
    /// Check only this configured cluster; with an address, sets the cluster name in the report
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// The database user [default: admin, if there is a password]
    #[arg(short, long, value_name = "NAME", requires = "addresses")]
    pub(crate) user: Option<String>,
    /// The password file
    #[arg(long, value_name = "FILE", requires = "addresses")]
    pub(crate) password_file: Option<PathBuf>,
    /// The CA certificate, as a PEM file
    #[arg(long, value_name = "FILE", requires = "addresses")]
    pub(crate) ca_file: Option<String>,
    /// The number of voting nodes, if the user is not in $ops [default: estimated from the gossip]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) expected_nodes: Option<u32>,
    /// The number of physical cores per node, used to check the load
    #[arg(long, value_name = "NUMBER", requires = "addresses")]
    pub(crate) cores: Option<u32>,
    /// The memory per node, such as 16GiB; KurrentDB 25.1 and later do not report it
    #[arg(long, value_name = "SIZE", requires = "addresses")]
    pub(crate) memory: Option<String>,
    /// Check whether the cluster keeps its majority without this node
    #[arg(long, value_name = "NODE")]
    pub(crate) ok_to_stop: Option<String>,
    /// Wait up to this long, such as 10m, until the node may stop
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, requires = "ok_to_stop")]
    pub(crate) wait: Option<Duration>,
    /// Let the leader stop although persistent subscriptions can skip their waiting messages
    #[arg(long, requires = "ok_to_stop")]
    pub(crate) ignore_subscriptions: bool,
    /// Print JSON, one line for each cluster
    #[arg(long)]
    pub(crate) json: bool,
}
