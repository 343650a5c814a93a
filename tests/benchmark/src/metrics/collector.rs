//! A receiver that counts the samples.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::http::{Message, Response, Server};

/// A service for metrics.
#[derive(Clone, Copy)]
pub(crate) struct Destination {
    pub(super) name: &'static str,
    /// The keys of its integration, without the endpoint.
    pub(crate) settings: &'static str,
    /// The key for the endpoint.
    pub(super) address_key: &'static str,
    pub(super) is_essential: bool,
    pub(super) min_clusters: usize,
    /// Counts the samples and nodes of a request.
    pub(super) receive: fn(&Message, &mut Received) -> Response,
}

#[derive(Default)]
pub(crate) struct Received {
    pub(super) bytes: usize,
    pub(crate) samples: usize,
    /// The nodes, as the requests encode them.
    pub(super) nodes: HashSet<Vec<u8>>,
}

pub(crate) struct Collector {
    server: Server,
    received: Arc<Mutex<Received>>,
}

impl Collector {
    pub(crate) fn start(destination: Destination) -> Self {
        Self::with_delay(destination, Duration::ZERO)
    }

    pub(super) fn with_delay(destination: Destination, delay: Duration) -> Self {
        let received = Arc::<Mutex<Received>>::default();
        let shared = Arc::clone(&received);
        let server = Server::with_delay(delay, move |request| {
            let mut received = shared.lock().expect("no panic");
            received.bytes += request.body.len();
            Some((destination.receive)(request, &mut received))
        });
        Self { server, received }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.server.address
    }

    /// Returns the counts since the last call.
    pub(crate) fn take(&self) -> Received {
        std::mem::take(&mut self.received.lock().expect("no panic"))
    }
}
