//! A webhook receiver that records when each alert arrives.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use crate::http::{Server, empty_response};

#[derive(Default)]
pub(super) struct State {
    /// The status code with which all requests are refused.
    pub(super) error: Option<u16>,
    pub(super) arrivals: HashMap<usize, Instant>,
    pub(super) requests: usize,
}

pub(super) struct Receiver {
    server: Server,
    state: Arc<Mutex<State>>,
}

impl Receiver {
    pub(super) fn start() -> Self {
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        let server = Server::start(move |request| {
            let mut state = shared.lock().expect("no panic");
            if let Some(status) = state.error {
                return Some(empty_response(status));
            }
            state.requests += 1;
            if let Some((_, rest)) = str::from_utf8(&request.body).ok()?.split_once("host-") {
                state.arrivals.entry(rest.get(..5)?.parse().ok()?).or_insert_with(Instant::now);
            }
            Some(empty_response(200))
        });
        Self { server, state }
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.server.address
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }

    /// Waits for this many alerts, at most 30 s.
    pub(super) async fn wait_for(&self, alerts: usize) {
        let began = Instant::now();
        while self.state().arrivals.len() < alerts && began.elapsed() < Duration::from_secs(30) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}
