//! The network between one agent and the database.

use std::net::SocketAddr;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

/// A TCP proxy that can be cut.
pub(crate) struct Link {
    pub(crate) port: u16,
    is_cut: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl Link {
    pub(crate) async fn to(port: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let own_port = listener.local_addr().expect("bound").port();
        let (is_cut, changes) = watch::channel(false);
        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(relay(client, ([127, 0, 0, 1], port).into(), changes.clone()));
            }
        });
        Self { port: own_port, is_cut, task }
    }

    /// Stops all traffic. The connections stay open, as in a network that drops packets.
    pub(crate) fn cut(&self) {
        self.is_cut.send_replace(true);
    }

    /// Closes the connections that were cut, and relays new ones.
    pub(crate) fn repair(&self) {
        self.is_cut.send_replace(false);
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn relay(mut client: TcpStream, server: SocketAddr, mut is_cut: watch::Receiver<bool>) {
    let Ok(mut server) = TcpStream::connect(server).await else { return };
    let _ = (client.set_nodelay(true), server.set_nodelay(true));
    tokio::select! {
        biased;
        _ = is_cut.wait_for(|is_cut| *is_cut) => {}
        _ = copy_bidirectional(&mut client, &mut server) => return,
    }
    let _ = is_cut.wait_for(|is_cut| !is_cut).await;
}
