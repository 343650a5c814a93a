//! The arguments of `tidegate init`.

use std::path::PathBuf;

use super::{DEFAULT_FILE, path};

#[derive(Debug, clap::Args)]
pub(crate) struct InitArgs {
    /// The file to write
    #[arg(value_name = "FILE", default_value = DEFAULT_FILE, value_parser = path())]
    pub(crate) file: PathBuf,
    /// Monitor this KurrentDB node; can be repeated [default: only monitor this machine]
    #[arg(long = "node", value_name = "ADDRESS")]
    pub(crate) nodes: Vec<String>,
    /// With --node, also monitor this machine
    #[arg(long, requires = "nodes")]
    pub(crate) host: bool,
    /// Name of the cluster
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// The database user; its password is read from the file kurrentdb-password
    #[arg(long, value_name = "NAME", requires = "nodes")]
    pub(crate) user: Option<String>,
    /// The CA certificate for verifying the nodes, as a PEM file
    #[arg(long, value_name = "FILE", requires = "nodes", value_parser = path())]
    pub(crate) ca_file: Option<PathBuf>,
    /// Number of voting nodes [default: read from the nodes, if the user is in $ops]
    #[arg(long, value_name = "NUMBER", requires = "nodes")]
    pub(crate) expected_nodes: Option<u32>,
    /// Physical cores of each node's machine, to detect high load
    #[arg(long, value_name = "COUNT", requires = "nodes")]
    pub(crate) cores: Option<u32>,
    /// Memory of each node's machine or container, such as 16GiB
    #[arg(long, value_name = "SIZE", requires = "nodes")]
    pub(crate) memory: Option<String>,
    /// Send alerts to this service, with its channel, URL or region; can be repeated [default: the console]
    #[arg(long = "integration", value_name = "SINK[=DESTINATION]")]
    pub(crate) integrations: Vec<String>,
    /// Add node agents to an existing FILE, to read the logs and disks of each node. HOST is the name or address at which
    /// the nodes reach this machine [default port: 2116]
    #[arg(long, value_name = "HOST[:PORT]")]
    #[arg(conflicts_with_all = ["nodes", "host", "user", "ca_file", "expected_nodes", "cores", "memory", "integrations"])]
    pub(crate) node_agents: Option<String>,
}

impl InitArgs {
    /// Returns whether no settings are given.
    pub(crate) fn is_empty(&self) -> bool {
        self.nodes.is_empty() && self.cluster.is_none() && self.integrations.is_empty()
    }
}
