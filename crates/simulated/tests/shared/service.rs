//! Lasting addresses in front of nodes, like the services of Kubernetes.

use std::net::SocketAddr;
use std::process;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

/// Returns the start of the loopback addresses of this process, such as `127.31.7.`.
pub(crate) fn own_network() -> String {
    let [low, high, ..] = process::id().to_le_bytes();
    format!("127.{}.{low}.", high.max(1))
}

/// Forwards each connection to the first of `nodes` that accepts it.
pub(crate) async fn forward(listener: TcpListener, nodes: impl Fn() -> Vec<SocketAddr>) {
    while let Ok((mut client, _)) = listener.accept().await {
        let Ok(mut node) = TcpStream::connect(&*nodes()).await else { continue };
        client.set_nodelay(true).expect("a socket");
        tokio::spawn(async move { copy_bidirectional(&mut client, &mut node).await });
    }
}
