//! Nodes that repeat recorded responses.

use std::collections::BTreeMap;

use bytes::Bytes;
use http::{Request, Response};

use super::Reply;
use super::cluster::Cluster;
use super::response::empty;

/// A recorded response of a node, in place of the simulated one.
#[derive(Debug, Clone)]
pub enum Recorded {
    /// The response to requests for its gossip. Other paths have the status 404, unless
    /// [`replay_path`](Cluster::replay_path) sets their reply.
    Gossip(Response<Bytes>),
    /// The node refuses connections.
    Refused,
    /// The node closes connections without a response.
    Closed,
    /// The node accepts connections, but does not respond.
    Silent,
}

/// The current responses of a recorded node.
#[derive(Debug, Clone)]
pub(crate) struct Replayed {
    node: Recorded,
    paths: BTreeMap<String, Reply>,
}

impl Default for Replayed {
    fn default() -> Self {
        Self { node: Recorded::Gossip(empty(404)), paths: BTreeMap::new() }
    }
}

impl Replayed {
    pub(crate) fn listens(&self) -> bool {
        !matches!(self.node, Recorded::Refused)
    }

    pub(crate) fn reply(&self, request: &Request<Bytes>) -> Reply {
        let path = request.uri().path();
        let response = match (&self.node, self.paths.get(path)) {
            // While the node listens, this closes the connection.
            (Recorded::Refused | Recorded::Closed, _) => return Reply::Refused,
            (_, Some(reply)) => return reply.clone(),
            (Recorded::Silent, None) => return Reply::Hangs,
            (Recorded::Gossip(response), None) if path == "/gossip" => response.clone(),
            (Recorded::Gossip(_), None) => empty(404),
        };
        Reply::Answer { after: std::time::Duration::ZERO, response }
    }
}

impl Cluster {
    /// Sets the response of a node until the next call or [`recover`](Self::recover).
    pub fn replay(&self, node: usize, recorded: Recorded) {
        self.with(node, |node| node.faults.recorded.get_or_insert_default().node = recorded);
        self.changed();
    }

    /// Sets the reply to requests for `path`, such as `/metrics`, until the next call for it or
    /// [`recover`](Self::recover). It has no effect while the node [refuses](Recorded::Refused) or
    /// [closes](Recorded::Closed) connections.
    pub fn replay_path(&self, node: usize, path: &str, reply: Reply) {
        self.with(node, |node| node.faults.recorded.get_or_insert_default().paths.insert(path.to_owned(), reply));
        self.changed();
    }

    /// Sets the `/metrics` page of a node until [`recover`](Self::recover). Its other responses stay simulated.
    pub fn set_metrics(&self, node: usize, page: String) {
        self.with(node, |node| node.faults.metrics = Some(page));
    }

    /// Returns the reply to `request`. A recorded node that hangs responds as soon as its recording continues.
    pub(crate) async fn reply(&self, node: usize, request: &Request<Bytes>) -> Reply {
        let mut changes = self.changes();
        loop {
            let reply = self.ask(node, request);
            let may_continue = matches!(reply, Reply::Hangs) && self.with(node, |node| node.faults.recorded.is_some());
            if !may_continue || changes.changed().await.is_err() {
                return reply;
            }
        }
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
        cluster.replay_path(1, "/metrics", Reply::Hangs);
        let continues = async {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
            cluster.replay_path(
                1,
                "/metrics",
                Reply::Answer { after: std::time::Duration::ZERO, response: empty(200) },
            );
        };
        assert_eq!(tokio::join!(get(address, "/metrics"), continues).0.as_deref(), Ok("HTTP/1.1 200 OK"));
        cluster.replay(1, Recorded::Closed);
        assert_eq!(get(address, "/metrics").await.as_deref(), Ok(""));
        assert_eq!(get(address, "/gossip").await.as_deref(), Ok(""));
        cluster.replay(1, Recorded::Refused);
        while get(address, "/gossip").await != Err(std::io::ErrorKind::ConnectionRefused) {}
        cluster.recover(1);
        while get(address, "/gossip").await.as_deref() != Ok("HTTP/1.1 200 OK") {}
    }
}
