//! Nodes that repeat recorded responses.

use bytes::Bytes;
use http::{Request, Response};

use super::Reply;
use super::cluster::Cluster;
use super::response::empty;

/// A recorded response of a node, in place of the simulated one.
#[derive(Debug, Clone)]
pub enum Recorded {
    /// The response to requests for its gossip. Other requests get the status 404.
    Gossip(Response<Bytes>),
    /// The node refuses connections.
    Refused,
    /// The node closes connections without a response.
    Closed,
    /// The node accepts connections, but does not respond.
    Silent,
}

impl Recorded {
    pub(crate) fn reply(&self, request: &Request<Bytes>) -> Reply {
        let response = match self {
            Self::Gossip(response) if request.uri().path() == "/gossip" => response.clone(),
            Self::Gossip(_) => empty(404),
            // While the node listens, this closes the connection.
            Self::Refused | Self::Closed => return Reply::Refused,
            Self::Silent => return Reply::Hangs,
        };
        Reply::Answer { after: std::time::Duration::ZERO, response }
    }
}

impl Cluster {
    /// Sets the response of a node until the next call or [`recover`](Self::recover).
    pub fn replay(&self, node: usize, recorded: Recorded) {
        self.with(node, |node| node.faults.recorded = Some(recorded));
        self.changed();
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpStream;

    use super::*;

    /// Returns the first line of the response to `GET path`, or the kind of the error.
    async fn get(address: std::net::SocketAddr, path: &str) -> Result<String, std::io::ErrorKind> {
        let exchange = async {
            let mut stream = TcpStream::connect(address).await?;
            stream.write_all(format!("GET {path} HTTP/1.1\r\nconnection: close\r\n\r\n").as_bytes()).await?;
            let mut response = String::new();
            stream.read_to_string(&mut response).await?;
            Ok(response.lines().next().unwrap_or_default().to_owned())
        };
        exchange.await.map_err(|error: std::io::Error| error.kind())
    }

    #[tokio::test]
    async fn a_node_repeats_its_recorded_response() {
        let cluster = Cluster::builder().insecure().build();
        let nodes = cluster.serve().await.expect("free ports");
        let address = nodes.address(1);
        cluster.replay(1, Recorded::Gossip(empty(503)));
        assert_eq!(get(address, "/gossip").await.as_deref(), Ok("HTTP/1.1 503 Service Unavailable"));
        assert_eq!(get(address, "/metrics").await.as_deref(), Ok("HTTP/1.1 404 Not Found"));
        cluster.replay(1, Recorded::Closed);
        assert_eq!(get(address, "/gossip").await.as_deref(), Ok(""));
        cluster.replay(1, Recorded::Refused);
        while get(address, "/gossip").await != Err(std::io::ErrorKind::ConnectionRefused) {}
        cluster.recover(1);
        while get(address, "/gossip").await.as_deref() != Ok("HTTP/1.1 200 OK") {}
    }
}
