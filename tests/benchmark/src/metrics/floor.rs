//! The floor of `metrics`: one thread polls the nodes, and saves and posts as many bytes as the agent has posted.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::POLLS_PER_PERIOD;
use super::nodes::Cluster;
use crate::floor::{self, CHUNK, Store};
use crate::http::{Connection, Server, empty_response};
use crate::process::Usage;

/// Measures the work of one period, without its pauses.
pub(super) async fn measure(clusters: &[Cluster], bytes_per_poll: usize) -> Usage {
    let nodes: Vec<SocketAddr> = clusters.iter().flat_map(Cluster::addresses).collect();
    let bytes = Arc::new(AtomicUsize::new(0));
    let shared = Arc::clone(&bytes);
    let receiver = Server::start(move |request| {
        shared.fetch_add(request.body.len(), Ordering::Relaxed);
        Some(empty_response(200))
    });
    let mut process = floor::start("metrics", &json!([nodes, receiver.address, bytes_per_poll]));
    while bytes.load(Ordering::Relaxed) < nodes.len() * POLLS_PER_PERIOD * bytes_per_poll {
        sleep(Duration::from_millis(20)).await;
        process.assert_running();
    }
    process.usage()
}

pub(crate) async fn run(config: Value) {
    let (addresses, receiver, bytes_per_poll): (Vec<SocketAddr>, SocketAddr, usize) =
        serde_json::from_value(config).expect("the values of `measure`");
    let mut nodes = Vec::new();
    for address in addresses {
        let mut node = Connection::open(address).await;
        node.get("/gossip").await;
        nodes.push(node);
    }
    let mut store = Store::create();
    let mut receiver = Connection::open(receiver).await;
    let samples = vec![0; CHUNK + bytes_per_poll];
    for _ in 0..POLLS_PER_PERIOD {
        for group in nodes.chunks_mut(CHUNK.div_ceil(bytes_per_poll)) {
            for node in &mut *group {
                node.get("/metrics").await;
            }
            let body = &samples[..group.len() * bytes_per_poll];
            store.save(body);
            receiver.request("POST /", "", body).await;
        }
    }
}
