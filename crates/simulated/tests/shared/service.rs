//! Lasting addresses in front of nodes, like the services of Kubernetes.

use std::net::{self, SocketAddr};
use std::process;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

/// Returns the start of the loopback addresses of this process, such as `127.31.7.`.
pub(crate) fn own_network() -> String {
    let [low, high, ..] = process::id().to_le_bytes();
    format!("127.{}.{low}.", high.max(1))
}

/// Forwards each connection to the first of `nodes` that accepts it.
///
/// Tokio advances paused time while a task waits for I/O. Linux can take 11 ms to refuse a connection in `TIME_WAIT`,
/// which would cause a timeout. A blocking connect prevents this. Nagle's algorithm is off for the same reason.
pub(crate) async fn forward(listener: TcpListener, nodes: impl Fn() -> Vec<SocketAddr>) {
    while let Ok((mut client, _)) = listener.accept().await {
        let Ok(node) = net::TcpStream::connect(&*nodes()) else { continue };
        node.set_nonblocking(true).expect("a socket");
        let mut node = TcpStream::from_std(node).expect("a socket");
        for socket in [&client, &node] {
            socket.set_nodelay(true).expect("a socket");
        }
        tokio::spawn(async move { copy_bidirectional(&mut client, &mut node).await });
    }
}
