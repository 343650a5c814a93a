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
    /// The second at which each service moves, and its new node.
    pub(crate) moves: Vec<Vec<i64>>,
    /// The nodes that are configured by their own addresses, if not all.
    pub(crate) nodes: Vec<i64>,
}

impl Setup {
    /// Returns the start of the nodes' addresses. With `discover`, the source connects to the addresses in the gossip,
    /// so they move to a loopback network of this process.
    pub(crate) fn network(&self) -> String {
        if self.discover { own_network() } else { RECORDED.to_owned() }
    }

    /// Starts the services, and creates the cluster. `now` returns the second of the recording.
    pub(crate) async fn build(
        &self,
        mut cluster: ClusterBuilder,
        now: impl Fn() -> i64 + Copy + Send + 'static,
    ) -> Cluster {
        let address = |host: &i64| format!("{}{host}:2113", self.network()).parse().expect("an address");
        let mut services: Vec<SocketAddr> = self.nodes.iter().map(address).collect();
        for (number, (index, hosts)) in (51..).zip(self.services.iter().enumerate()) {
            assert!(self.discover, "`services` requires `discover`");
            let nodes: Vec<SocketAddr> = hosts.iter().map(address).collect();
            let moved = self.moves.get(index).map(|moved| (moved[0], address(&moved[1])));
            let listener = TcpListener::bind(address(&number)).await.expect("a free address");
            services.push(address(&number));
            tokio::spawn(forward(listener, move || match moved {
                Some((at, node)) if now() >= at => vec![node],
                _ => nodes.clone(),
            }));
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
