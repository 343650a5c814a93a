//! The nodes on real sockets.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use bytes::BytesMut;
use http::Method;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;

use super::Reply;
use super::cluster::Cluster;
use crate::{grpc, wire};

/// The listening nodes of a [`Cluster`]. Dropping this closes all ports and connections.
#[derive(Debug)]
pub struct Nodes {
    addresses: Vec<SocketAddr>,
    /// The certificate of the authority in PEM; empty without TLS.
    pub(crate) ca_pem: String,
    /// One task for each node.
    _listening: JoinSet<()>,
}

impl Nodes {
    /// Returns the address of a node.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn address(&self, node: usize) -> SocketAddr {
        self.addresses[node - 1]
    }

    /// Returns `http://127.0.0.1:<port>` of each node in order; `https` with TLS.
    pub fn urls(&self) -> Vec<String> {
        let scheme = if self.ca_pem.is_empty() { "http" } else { "https" };
        self.addresses.iter().map(|address| format!("{scheme}://{address}")).collect()
    }

    /// Returns the certificate of the nodes' authority in PEM; empty without TLS.
    pub fn ca_pem(&self) -> &str {
        &self.ca_pem
    }
}

/// The protocol of a listener.
#[derive(Clone)]
pub(crate) enum Protocol {
    Http,
    #[cfg(feature = "tls")]
    Https(std::sync::Arc<super::tls::Authority>),
}

impl Cluster {
    /// Lets each node listen on a free port of 127.0.0.1, which becomes its address in gossip. The simulated time still
    /// moves only by [`advance`](Self::advance); delays of responses use tokio's time, divided by the
    /// [speed](super::ClusterBuilder::with_speed).
    ///
    /// # Errors
    /// If no port is free.
    pub async fn serve(&self) -> io::Result<Nodes> {
        self.serve_at(&vec![SocketAddr::from((Ipv4Addr::LOCALHOST, 0)); self.size()]).await
    }

    /// Lets each node listen on one of `addresses`, in order. Port 0 is a free port. See [`serve`](Self::serve).
    ///
    /// # Errors
    /// If the number of addresses is wrong, or one is not available.
    pub async fn serve_at(&self, addresses: &[SocketAddr]) -> io::Result<Nodes> {
        self.check_count(addresses.len(), "addresses")?;
        let mut listeners = Vec::with_capacity(addresses.len());
        for address in addresses {
            listeners.push(TcpListener::bind(address).await?.into_std()?);
        }
        self.serve_on(listeners)
    }

    /// Lets each node use one of `listeners`, in order. Do not keep other handles to them: their ports would stay open
    /// while the node is down. See [`serve`](Self::serve).
    ///
    /// # Errors
    /// If the number of listeners is wrong, or one cannot be used.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub fn serve_on(&self, listeners: Vec<std::net::TcpListener>) -> io::Result<Nodes> {
        self.check_count(listeners.len(), "listeners")?;
        self.listen(listeners.into_iter().map(|listener| (listener, Protocol::Http)).collect())
    }

    fn check_count(&self, count: usize, noun: &str) -> io::Result<()> {
        let size = self.size();
        if count == size {
            return Ok(());
        }
        let message = format!("{count} {noun} for {size} nodes; each node needs one");
        Err(io::Error::new(io::ErrorKind::InvalidInput, message))
    }

    pub(crate) fn listen(&self, listeners: Vec<(std::net::TcpListener, Protocol)>) -> io::Result<Nodes> {
        let (mut addresses, mut listening) = (Vec::with_capacity(listeners.len()), JoinSet::new());
        for (node, (listener, protocol)) in (1..).zip(listeners) {
            listener.set_nonblocking(true)?;
            let listener = TcpListener::from_std(listener)?;
            let address = listener.local_addr()?;
            self.set_address(node, address);
            addresses.push(address);
            listening.spawn(listen(self.clone(), node, protocol, listener));
        }
        Ok(Nodes { addresses, ca_pem: String::new(), _listening: listening })
    }
}

/// Accepts connections while the process of the node runs. When it ends, all connections are closed.
async fn listen(cluster: Cluster, node: usize, protocol: Protocol, listener: TcpListener) {
    let Ok(address) = listener.local_addr() else { return };
    let mut changes = cluster.changes();
    let mut open = Some((listener, JoinSet::new()));
    let mut reservation: Option<TcpSocket> = None;
    loop {
        changes.borrow_and_update();
        if !cluster.listens(node) {
            let reserved = reservation.as_ref().and_then(|socket| socket.local_addr().ok());
            if let Some((listener, _)) = open.take()
                && listener.local_addr().ok() != reserved
            {
                reservation = reserve(&listener).ok().or(reservation);
            }
        } else if open.is_none() {
            let host = cluster.with(node, |node| node.endpoint.host.parse());
            let address = SocketAddr::new(host.unwrap_or(address.ip()), address.port());
            // If another program has taken the port, the next change tries again.
            open = TcpListener::bind(address).await.ok().map(|listener| (listener, JoinSet::new()));
        }
        let Some((listener, connections)) = &mut open else {
            if changes.changed().await.is_err() {
                return;
            }
            continue;
        };
        tokio::select! {
            accepted = listener.accept() => {
                if let Ok((stream, _)) = accepted {
                    connections.spawn(serve(stream, protocol.clone(), cluster.clone(), node));
                }
            }
            result = changes.changed() => if result.is_err() { return },
            Some(_) = connections.join_next() => {}
        }
    }
}

/// Binds the address of `listener` without listening, so that Linux does not reassign the port once that is closed.
#[cfg(target_os = "linux")]
fn reserve(listener: &TcpListener) -> io::Result<TcpSocket> {
    use std::os::fd::AsFd as _;

    let address = listener.local_addr()?;
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // Both sockets need this option while one of them listens.
    TcpSocket::from_std_stream(listener.as_fd().try_clone_to_owned()?.into()).set_reuseport(true)?;
    socket.set_reuseport(true)?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

/// Other systems may ignore connection attempts to a reserved port, or prevent the node from listening again.
#[cfg(not(target_os = "linux"))]
fn reserve(_: &TcpListener) -> io::Result<TcpSocket> {
    Err(io::ErrorKind::Unsupported.into())
}

async fn serve(stream: TcpStream, protocol: Protocol, cluster: Cluster, node: usize) {
    // Sends each response immediately.
    let _ = stream.set_nodelay(true);
    // The client detects all errors of the connection itself.
    let _ = match protocol {
        Protocol::Http => respond(stream, &cluster, node).await,
        #[cfg(feature = "tls")]
        Protocol::Https(authority) => {
            let expiry = cluster.with(node, |node| node.certificate_expiry);
            match authority.accept(stream, expiry).await {
                Ok(stream) => respond(stream, &cluster, node).await,
                Err(error) => Err(error),
            }
        }
    };
}

/// Handles the requests of a connection one after the other, until either side closes it.
async fn respond(mut stream: impl AsyncRead + AsyncWrite + Unpin, cluster: &Cluster, node: usize) -> io::Result<()> {
    let mut buffer = BytesMut::new();
    while buffer.len() < grpc::PREFACE.len() && stream.read_buf(&mut buffer).await? > 0 {}
    if buffer.starts_with(grpc::PREFACE) {
        let (reader, writer) = tokio::io::split(stream);
        let stream = tokio::io::join(io::Cursor::new(buffer).chain(reader), writer);
        return Box::pin(grpc::serve(stream, cluster, node)).await.map_err(io::Error::other);
    }
    while let Some(mut request) = wire::read_head(&mut stream, &mut buffer).await? {
        wire::read_body(&mut stream, &mut buffer, &mut request).await?;
        let (after, response) = match cluster.reply(node, &request).await {
            Reply::Answer { after, response } => (after, response),
            Reply::Refused => return Ok(()),
            Reply::Hangs => std::future::pending().await,
        };
        if !after.is_zero() {
            tokio::time::sleep(cluster.in_tokio_time(after)).await;
        }
        stream.write_all(&wire::head(&response, cluster.now())).await?;
        if request.method() != Method::HEAD {
            stream.write_all(response.body()).await?;
        }
        stream.flush().await?;
        if wire::closes(&request) {
            break;
        }
    }
    Ok(())
}
