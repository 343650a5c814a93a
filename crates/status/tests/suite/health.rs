use std::net::SocketAddr;
use std::time::Duration;

use chrono::DateTime;
use tidegate_event::Notification;
use tidegate_router::{Handle, Router};
use tidegate_status::{Bound, Status, StatusErrorKind};
use tidegate_store::{MemoryLog, MemoryState, StoreErrorKind};
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::faults::{Effect, FaultyState, StoreFault};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::client;

const READY: &str = "GET /health/ready";
const LIVE: &str = "GET /health/live";

pub(crate) fn any_port() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 0))
}

pub(crate) fn router() -> Router {
    Router::builder().build().expect("a valid router")
}

pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl Server {
    pub(crate) async fn start(handle: Handle) -> Self {
        Self::with(Status::new(handle)).await
    }

    pub(crate) async fn with(status: Status) -> Self {
        Self::serve(status.bind(any_port()).await.expect("a free port"))
    }

    pub(crate) fn serve(bound: Bound) -> Self {
        let address = bound.address();
        let (stop, stopping) = oneshot::channel::<()>();
        let task = tokio::spawn(async move {
            bound.serve(async { drop(stopping.await) }).await.expect("no I/O error");
        });
        Self { address, stop, task }
    }

    /// Returns the status code and the body.
    pub(crate) async fn request(&self, line: &str) -> (u16, String) {
        let response = client::request(self.address, line, "host: x\r\n", "").await;
        (response.code, response.body)
    }

    /// Requests the readiness until the status code is `code`. Returns the body.
    async fn wait_for(&self, code: u16) -> String {
        for _ in 0..500 {
            let (found, body) = self.request(READY).await;
            if found == code {
                return body;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("the status code never was {code}");
    }

    pub(crate) async fn stop(self) {
        self.stop.send(()).expect("the server runs");
        timeout(Duration::from_secs(10), self.task).await.expect("stopped in time").expect("no panic");
    }
}

#[tokio::test(start_paused = true)]
async fn a_running_router_is_ready_and_a_stopped_one_is_live() {
    let router = router();
    let handle = router.handle();
    let server = Server::start(handle.clone()).await;
    let running = tokio::spawn(router.run());

    let live = (200, "{\"status\":\"live\"}\n".to_owned());
    assert_eq!(server.request(LIVE).await, live);
    assert_eq!(server.request(READY).await, (200, "{\"status\":\"ready\"}\n".to_owned()));
    assert_eq!(server.request("HEAD /health/ready").await, (200, String::new()));

    handle.stop();
    drop(running.await.expect("no panic").expect("no error"));
    let stopped = "{\"status\":\"unready\",\"reasons\":[\"the router has stopped\"]}\n".to_owned();
    assert_eq!(server.request(READY).await, (503, stopped));
    assert_eq!(server.request(LIVE).await, live);
}

#[tokio::test(start_paused = true)]
async fn failing_storage_makes_the_router_unready_until_it_recovers() {
    let (set_failing, fails) = watch::channel(false);
    let full = StoreFault::Fail { kind: StoreErrorKind::Full, effect: Effect::Nothing };
    let faults = move || if *fails.borrow() { full.clone() } else { StoreFault::None };
    let state = FaultyState::new(MemoryState::new(), faults);
    let router = Router::builder().with_storage(MemoryLog::new(), state);
    let router = router.build().expect("a valid router");
    let handle = router.handle();
    let server = Server::start(handle.clone()).await;
    let running = tokio::spawn(router.run());
    server.wait_for(200).await;

    set_failing.send_replace(true);
    let at = DateTime::from_timestamp(1_795_489_200, 0).expect("24 November 2026");
    let publishing = tokio::spawn({
        let handle = handle.clone();
        async move { handle.publish([Notification::new("n-1", "backup", "Backup completed.", at)]).await }
    });
    let body = server.wait_for(503).await;
    assert!(body.contains("an injected fault of a save") || body.contains("does not respond"), "{body}");

    set_failing.send_replace(false);
    publishing.await.expect("no panic").expect("published after the recovery");
    assert_eq!(server.wait_for(200).await, "{\"status\":\"ready\"}\n");
    handle.stop();
    drop(running.await.expect("no panic").expect("no error"));
}

#[tokio::test(start_paused = true)]
async fn notes_are_part_of_the_readiness_only() {
    let router = router();
    let status = Status::new(router.handle()).with_notes(["core-load of n is not measured".to_owned()]);
    let server = Server::with(status).await;
    let running = tokio::spawn(router.run());
    let ready = "{\"status\":\"ready\",\"notes\":[\"core-load of n is not measured\"]}\n".to_owned();
    assert_eq!(server.request(READY).await, (200, ready));
    assert!(!server.request(LIVE).await.1.contains("notes"));
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn a_router_that_has_not_started_is_unready() {
    let router = router();
    let server = Server::start(router.handle()).await;
    let (code, body) = server.request(READY).await;
    assert_eq!(code, 503);
    assert!(body.contains("the router does not respond"), "{body}");
}

#[tokio::test(start_paused = true)]
async fn unknown_paths_and_methods_are_rejected() {
    let router = router();
    let server = Server::start(router.handle()).await;
    let (code, body) = server.request("GET /").await;
    assert_eq!(code, 404);
    assert!(
        body.contains("unknown path; the valid paths are /health/live, /health/ready, /health/active and /metrics"),
        "{body}"
    );
    assert_eq!(server.request("POST /health/live").await.0, 405);
}

#[tokio::test(start_paused = true)]
async fn addresses_in_use_or_of_other_machines_are_errors() {
    let handle = router().handle();
    let other = TcpListener::bind(any_port()).await.expect("a free port");
    let address = other.local_addr().expect("an address");
    let error = Status::new(handle.clone()).bind(address).await.expect_err("in use");
    assert_eq!(error.kind(), StatusErrorKind::InUse);
    let expected = format!("cannot listen at {address}: the port is in use; choose another one");
    assert_eq!(error.to_string(), expected);
    // TEST-NET-1 of RFC 5737, which no machine has.
    let foreign = SocketAddr::from(([192, 0, 2, 1], 0));
    let error = Status::new(handle).bind(foreign).await.expect_err("not an address of this machine");
    assert_eq!(error.kind(), StatusErrorKind::NotOurs);
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_request_does_not_delay_the_shutdown() {
    let (router, port) = (router(), ClosedPort::for_server());
    let server = Server::serve(Status::new(router.handle()).bind(port.address()).await.expect("a reserved port"));
    let mut client = TcpStream::connect(server.address).await.expect("the server listens");
    client.write_all(b"GET /health/live HTTP/1.1\r\n").await.expect("sent");
    server.stop().await;
    assert!(TcpStream::connect(port.address()).await.is_err(), "the port is closed");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_does_not_read_does_not_delay_the_shutdown() {
    let router = router();
    let server = Server::start(router.handle()).await;
    let mut client = TcpStream::connect(server.address).await.expect("the server listens");
    let requests = "GET /health/live HTTP/1.1\r\nhost: x\r\n\r\n".repeat(1_000);
    // Until all buffers are full and the server waits for the client to read.
    let mut sent = 0;
    while let Ok(result) = timeout(Duration::from_secs(1), client.write_all(requests.as_bytes())).await {
        result.expect("sent");
        sent += 1;
        assert!(sent < 10_000, "the server reads without limit");
    }
    server.stop().await;
}
