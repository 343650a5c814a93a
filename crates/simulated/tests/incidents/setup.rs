//! The settings of the source for an incident, and the services in front of its nodes.

use std::net::SocketAddr;

use tidegate_simulated::{Cluster, ClusterBuilder};
use tokio::net::TcpListener;

use crate::service::{forward, own_network};

/// The start of all recorded addresses.
pub(crate) const RECORDED: &str = "10.20.0.";

pub(crate) struct Setup {
    pub(crate) discover: bool,
    /// In bytes.
    pub(crate) physical_memory: Option<u64>,
    /// The nodes of each service, by the last part of their addresses.
    pub(crate) services: Vec<Vec<i64>>,
}

impl Setup {
    /// Returns the start of the nodes' addresses. With `discover`, the source connects to the addresses in the gossip,
    /// so they move to a loopback network of this process.
    pub(crate) fn network(&self) -> String {
        if self.discover { own_network() } else { RECORDED.to_owned() }
    }

    /// Starts the services, and creates the cluster.
    pub(crate) async fn build(&self, mut cluster: ClusterBuilder) -> Cluster {
        let mut services = Vec::new();
        for (number, hosts) in (51..).zip(&self.services) {
            assert!(self.discover, "`services` requires `discover`");
            let nodes = hosts.iter().map(|host| format!("{}{host}:2113", self.network()).parse().expect("an address"));
            let nodes: Vec<SocketAddr> = nodes.collect();
            let listener = TcpListener::bind(format!("{}{number}:2113", self.network())).await.expect("a free address");
            services.push(listener.local_addr().expect("an address"));
            tokio::spawn(forward(listener, move || nodes.clone()));
        }
        if self.discover {
            cluster = cluster.with_discovery_from(services);
        }
        if let Some(bytes) = self.physical_memory {
            cluster = cluster.with_physical_memory(bytes);
        }
        cluster.build().expect("valid settings")
    }
}
