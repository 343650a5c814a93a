//! The settings of the source for an incident, and the services in front of its nodes.

use std::net::{Ipv4Addr, SocketAddr};
use std::process;

use tidegate_simulated::{Cluster, ClusterBuilder};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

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
        let [low, high, ..] = process::id().to_le_bytes();
        if self.discover { format!("127.{}.{low}.", high.max(1)) } else { RECORDED.to_owned() }
    }

    /// Starts the services, and creates the cluster.
    pub(crate) async fn build(&self, mut cluster: ClusterBuilder) -> Cluster {
        let mut services = Vec::new();
        for hosts in &self.services {
            assert!(self.discover, "`services` requires `discover`");
            let nodes = hosts.iter().map(|host| format!("{}{host}:2113", self.network()).parse().expect("an address"));
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a free port");
            services.push(listener.local_addr().expect("an address"));
            tokio::spawn(forward(listener, nodes.collect()));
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

/// Forwards each connection to the first of `nodes` that accepts it.
async fn forward(listener: TcpListener, nodes: Vec<SocketAddr>) {
    while let Ok((mut client, _)) = listener.accept().await {
        let Ok(mut node) = TcpStream::connect(&*nodes).await else { continue };
        client.set_nodelay(true).expect("a socket");
        tokio::spawn(async move { copy_bidirectional(&mut client, &mut node).await });
    }
}
