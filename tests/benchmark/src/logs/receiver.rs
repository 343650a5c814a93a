//! A webhook receiver that records the number of each line.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use memchr::memmem;
use tokio::time::sleep;

use super::file::{DIGITS, MARKER};
use crate::http::{Message, Server, empty_response};
use crate::process::Process;

#[derive(Default)]
pub(super) struct State {
    seen: Vec<bool>,
    /// The number of different lines.
    pub(super) arrived: usize,
    pub(super) repeated: usize,
    pub(super) requests: usize,
    /// The requests with a signature. Verifying it would take CPU time from the measured program.
    pub(super) signed: usize,
    /// Whether the agent has flagged a line that it could not parse.
    pub(super) has_unparsed: bool,
    /// The number of further requests whose connection is closed instead of a response.
    pub(super) responses_to_lose: usize,
}

impl State {
    fn record(&mut self, request: &Message) {
        // The first request has each kind of line.
        if self.requests == 0 {
            self.has_unparsed = memmem::find(&request.body, b"\"unparsed\"").is_some();
        }
        self.requests += 1;
        self.signed += usize::from(request.head.contains("\nwebhook-signature: v1,"));
        for position in memmem::find_iter(&request.body, MARKER) {
            let digits = &request.body[position + MARKER.len()..][..DIGITS];
            let number = digits.iter().fold(0, |number, digit| 10 * number + usize::from(digit - b'0'));
            if std::mem::replace(&mut self.seen[number], true) {
                self.repeated += 1;
            } else {
                self.arrived += 1;
            }
        }
    }
}

pub(super) struct Receiver {
    server: Server,
    state: Arc<Mutex<State>>,
}

impl Receiver {
    pub(super) fn start(lines: usize) -> Self {
        let state = Arc::new(Mutex::new(State { seen: vec![false; lines], ..State::default() }));
        let shared = Arc::clone(&state);
        let accepted = empty_response(200);
        let server = Server::start(move |request| {
            let mut state = shared.lock().expect("no panic");
            state.record(request);
            if state.responses_to_lose > 0 {
                state.responses_to_lose -= 1;
                return None;
            }
            Some(accepted.clone())
        });
        Self { server, state }
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.server.address
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }

    /// Waits until this many lines have arrived, or no request has come for the time of `patience`.
    pub(super) async fn wait_for(&self, lines: usize, patience: Duration, sender: &mut Process) {
        let mut requests = 0;
        let mut last_request = Instant::now();
        while self.state().arrived < lines && last_request.elapsed() < patience {
            sleep(Duration::from_millis(5)).await;
            sender.assert_running();
            if self.state().requests > requests {
                requests = self.state().requests;
                last_request = Instant::now();
            }
        }
    }
}
