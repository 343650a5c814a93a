//! An HTTP server with injected faults, to test the client of an HTTP service. Needs the feature `server` and a tokio
//! runtime with I/O and time.
//!
//! A closure is the service: it handles each request and returns the response. A script, a seed or another closure
//! selects the fault of each request. All delays use tokio's time, so tests with paused time do not wait.
//!
//! ```
//! use tidegate_testkit::server::{Fault, Point, RetryAfter, Server, json, text};
//! use serde_json::json;
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
//! let mut messages = 0;
//! let server = Server::start(move |request| match request.uri().path() {
//!     "/post" => {
//!         messages += 1;
//!         json(200, &json!({ "ok": true, "ts": messages }))
//!     }
//!     _ => text(404, "not found"),
//! })
//! .await;
//! server.script([
//!     Fault::throttled(RetryAfter::Seconds(4)), // not applied
//!     Fault::status(500),                       // not applied
//!     Fault::status_after(500),                 // applied: the closure was called
//!     Fault::Close(Point::Request),             // the request was read, but not applied
//!     Fault::Reset(Point::HalfBody),            // half of the response, then the connection is reset
//! ]);
//! // … a client sends requests to `server.url()` …
//! # assert!(server.url().starts_with("http://127.0.0.1:"));
//! assert_eq!(server.received().len(), 0);
//! # });
//! ```

mod connection;
mod fault;

use std::collections::VecDeque;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Request, Response};
use tidegate_base::{Clock, SystemClock};
pub(crate) use tidegate_mock_kurrentdb::wire;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

pub use self::fault::{Fault, Point, RandomServerFaults, RetryAfter, ServerFaults};
use crate::shared::Shared;

/// A received request.
#[derive(Debug, Clone)]
pub struct Received {
    /// The request with its body. The URI has no host.
    pub request: Request<Bytes>,
    /// When it was complete, in tokio's time.
    pub at: Instant,
    /// Whether the service handled it.
    pub applied: bool,
}

/// The server. Dropping it closes its port and all connections.
pub struct Server {
    address: SocketAddr,
    state: Arc<State>,
    accepting: JoinHandle<()>,
}

type Service = Box<dyn FnMut(&Request<Bytes>) -> Response<Bytes> + Send>;

/// The state that all connections share.
struct State {
    service: Shared<Service>,
    clock: Shared<Box<dyn Clock>>,
    faults: Shared<Plan>,
    received: Shared<Vec<Received>>,
    count: watch::Sender<usize>,
    connections: watch::Sender<usize>,
}

/// The source of faults: first the script, then a fixed fault if there is one, otherwise `others`.
struct Plan {
    script: VecDeque<Fault>,
    fixed: Option<Fault>,
    others: Box<dyn ServerFaults>,
}

impl Default for Plan {
    fn default() -> Self {
        Self { script: VecDeque::new(), fixed: None, others: Box::new(|_: &Request<Bytes>| Fault::None) }
    }
}

impl Server {
    /// Starts a server without faults on a free port of 127.0.0.1.
    ///
    /// # Panics
    /// If no port is free.
    #[expect(clippy::expect_used, reason = "a test cannot continue without its server")]
    pub async fn start(service: impl FnMut(&Request<Bytes>) -> Response<Bytes> + Send + 'static) -> Self {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a free port");
        let address = listener.local_addr().expect("the address of a bound port");
        let state = Arc::new(State {
            service: Shared::new(Box::new(service)),
            clock: Shared::new(Box::new(SystemClock::new())),
            faults: Shared::default(),
            received: Shared::default(),
            count: watch::Sender::new(0),
            connections: watch::Sender::new(0),
        });
        let accepting = tokio::spawn(accept(listener, Arc::clone(&state)));
        Self { address, state, accepting }
    }

    /// Returns `http://127.0.0.1:<port>`.
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns the address and port.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Appends `faults` to the script: one for each future request, in order of arrival.
    pub fn script(&self, faults: impl IntoIterator<Item = Fault>) {
        self.state.faults.lock().script.extend(faults);
    }

    /// Sets the fault of each request after the end of the script.
    pub fn with_fault(self, fault: Fault) -> Self {
        self.set_fault(fault);
        self
    }

    pub(crate) fn set_fault(&self, fault: Fault) {
        self.state.faults.lock().fixed = Some(fault);
    }

    /// Sets the source of faults after the end of the script: a closure, or a seeded [`RandomServerFaults`].
    pub fn with_faults(self, faults: impl ServerFaults + 'static) -> Self {
        self.set_faults(faults);
        self
    }

    pub(crate) fn set_faults(&self, faults: impl ServerFaults + 'static) {
        self.state.faults.lock().others = Box::new(faults);
    }

    /// Sets the clock for the `date` of responses, unless the service sets it. Default: the system clock. Tests with a
    /// [`ManualClock`](crate::ManualClock) need it, because clients compare the two times.
    pub fn with_clock(self, clock: impl Clock + 'static) -> Self {
        *self.state.clock.lock() = Box::new(clock);
        self
    }

    /// Removes all faults.
    pub fn heal(&self) {
        *self.state.faults.lock() = Plan::default();
    }

    /// Returns all complete requests, in order of arrival.
    pub fn received(&self) -> Vec<Received> {
        self.state.received.lock().clone()
    }

    /// Waits for a total of `count` complete requests.
    pub async fn wait_for(&self, count: usize) {
        // Fails only without a sender, which is in `self`.
        let _ = self.state.count.subscribe().wait_for(|received| *received >= count).await;
    }

    /// Returns the number of connections so far.
    pub fn connections(&self) -> usize {
        *self.state.connections.borrow()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Server({}, {} requests)", self.address, *self.state.count.borrow())
    }
}

/// Accepts connections. They end when this task is aborted.
async fn accept(listener: TcpListener, state: Arc<State>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else { continue };
                state.connections.send_modify(|count| *count += 1);
                connections.spawn(connection::serve(stream, Arc::clone(&state)));
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

impl State {
    fn now(&self) -> DateTime<Utc> {
        self.clock.lock().now()
    }

    /// Returns the fault of the next request, if it does not depend on the request.
    fn planned_fault(&self) -> Option<Fault> {
        let mut plan = self.faults.lock();
        plan.script.pop_front().or_else(|| plan.fixed.clone())
    }

    fn fault(&self, request: &Request<Bytes>) -> Fault {
        self.faults.lock().others.next(request)
    }

    fn record(&self, request: &Request<Bytes>, applied: bool) {
        self.received.lock().push(Received { request: request.clone(), at: Instant::now(), applied });
        self.count.send_modify(|count| *count += 1);
    }

    fn apply(&self, request: &Request<Bytes>) -> Response<Bytes> {
        (self.service.lock())(request)
    }
}

/// Creates a response with `body` as plain text.
///
/// # Panics
/// If `status` is invalid.
pub fn text(status: u16, body: impl Into<Bytes>) -> Response<Bytes> {
    response(status, "text/plain; charset=utf-8", body.into())
}

/// Creates a response with `body` as JSON.
///
/// # Panics
/// If `status` is invalid.
pub fn json(status: u16, body: &serde_json::Value) -> Response<Bytes> {
    response(status, "application/json", body.to_string().into())
}

#[expect(clippy::expect_used, reason = "an invalid status is an error of the test")]
fn response(status: u16, content_type: &str, body: Bytes) -> Response<Bytes> {
    Response::builder().status(status).header("content-type", content_type).body(body).expect("a valid status")
}
