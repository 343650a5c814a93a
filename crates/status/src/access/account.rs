//! Finds the account of this machine that owns the socket of a client.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::ConnectInfo;
use axum::http::request::Parts;
use tokio::sync::{OnceCell, Semaphore};
use tokio::task::spawn_blocking;

/// A lookup reads all sockets of the machine, and any account can cause one.
static LOOKUPS: Semaphore = Semaphore::const_new(2);

/// The result of the lookup for a connection. An extension of each request, except in the server of another program.
#[derive(Clone, Default)]
pub(crate) struct Owner {
    /// The address that the client has connected to.
    server: Option<SocketAddr>,
    is_trusted: Arc<OnceCell<bool>>,
}

impl Owner {
    pub(crate) fn new(server: Option<SocketAddr>) -> Self {
        Self { server, ..Self::default() }
    }
}

/// Returns whether root or the user of this process has sent a request from this machine.
pub(super) async fn is_trusted(head: &Parts) -> bool {
    let Some(&ConnectInfo(client)) = head.extensions.get::<ConnectInfo<SocketAddr>>() else { return false };
    let Owner { server, is_trusted } = head.extensions.get().cloned().unwrap_or_default();
    let look_up = async || {
        // The semaphore is never closed.
        let permit = LOOKUPS.acquire().await;
        let read = move || {
            let _permit = permit; // also if the client disconnects
            has_trusted_owner(client, server)
        };
        spawn_blocking(read).await.unwrap_or(false)
    };
    *is_trusted.get_or_init(look_up).await
}

#[cfg(target_os = "linux")]
fn has_trusted_owner(client: SocketAddr, server: Option<SocketAddr>) -> bool {
    owner(client, server).is_some_and(|user| user == 0 || user == rustix::process::geteuid().as_raw())
}

/// Other systems do not list the owners of sockets.
#[cfg(not(target_os = "linux"))]
fn has_trusted_owner(_: SocketAddr, _: Option<SocketAddr>) -> bool {
    true
}

/// Returns the user ID of the client's socket; `None` if it is unknown.
#[cfg(target_os = "linux")]
fn owner(client: SocketAddr, server: Option<SocketAddr>) -> Option<u32> {
    use procfs::process::{FDTarget, Process};

    let plain = |address: SocketAddr| (address.ip().to_canonical(), address.port());
    let process = Process::myself().ok()?;
    // A closed socket has no inode, and Linux can list it as root's. A machine without IPv6 has no second table.
    let sockets: Vec<_> =
        [process.tcp(), process.tcp6()].into_iter().flatten().flatten().filter(|socket| socket.inode != 0).collect();
    // Connections to different servers can have the same client address, so both ends must match.
    let server = server.or_else(|| {
        let candidates: Vec<_> =
            sockets.iter().filter(|socket| plain(socket.remote_address) == plain(client)).collect();
        process.fd().ok()?.flatten().find_map(|file| {
            let is_own = |inode| matches!(file.target, FDTarget::Socket(own) if own == inode);
            Some(candidates.iter().find(|socket| is_own(socket.inode))?.local_address)
        })
    })?;
    let ends = (plain(client), plain(server));
    Some(sockets.iter().find(|socket| (plain(socket.local_address), plain(socket.remote_address)) == ends)?.uid)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::net::{Shutdown, TcpListener, TcpStream};

    use super::*;

    #[test]
    fn only_an_open_socket_to_this_server_has_an_owner() {
        let own = Some(rustix::process::geteuid().as_raw());
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let server = listener.local_addr().expect("an address");
        let stream = TcpStream::connect(server).expect("connected");
        let (_accepted, client) = listener.accept().expect("a client");
        assert_eq!([owner(client, Some(server)), owner(client, None)], [own; 2]);
        assert_eq!(owner(client, Some(SocketAddr::new(server.ip(), 1))), None);
        stream.shutdown(Shutdown::Write).expect("shut down");
        assert_eq!(owner(client, Some(server)), own, "a client that has only finished its request");
        drop(stream);
        assert_eq!([owner(client, Some(server)), owner(client, None)], [None; 2]);
    }
}
