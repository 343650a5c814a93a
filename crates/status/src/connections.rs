//! Accepts connections, and limits how many are open.

use std::convert::Infallible;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::request::Parts;
use axum::response::Response;
use axum::{Extension, Router};
use hyper::body::{Body as _, Incoming};
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tidegate_router::{RefusalCause, RefusedPosts};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use crate::Tls;
use crate::access::account::Owner;
use crate::opening::Opening;

/// The maximum number of open connections. Each takes a file descriptor, and the sources, stores and integrations need
/// the others.
const MAX_CONNECTIONS: usize = 128;
/// The time limit for the headers of a request, which is also that for an idle connection. Load balancers keep theirs
/// open for 60 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);
/// The wait until the next attempt to make room: all connections are busy, or the process has too many open files.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// The open connections of a server. When there are too many, a new one replaces the one that has been idle for the
/// longest time. A TLS handshake counts as idle, and so does a request with a body until it is authorized, so clients
/// without a token cannot block the others.
pub(crate) struct Connections {
    service: Router,
    tls: Option<Tls>,
    /// The list for the senders of alerts that are refused for TLS; `None` if the server accepts no alerts.
    refused: Option<RefusedPosts>,
    open: Vec<Connection>,
    tasks: JoinSet<()>,
    /// Dropped to end the connections after their current requests.
    running: watch::Sender<()>,
}

/// The stop of the server, for responses without an end. An extension of each request.
#[derive(Clone)]
pub(crate) struct Stop(watch::Receiver<()>);

impl Stop {
    /// Completes when the server stops.
    pub(crate) async fn wait(mut self) {
        // The sender sends nothing; an error means that it was dropped.
        let _ = self.0.changed().await;
    }
}

/// An extension of each request that arrived over TLS.
#[derive(Clone)]
pub(crate) struct Encrypted;

struct Connection {
    task: AbortHandle,
    idle_since: IdleSince,
}

/// `None` while the connection is busy. An extension of each request.
#[derive(Clone, Default)]
struct IdleSince(Arc<Mutex<Option<Instant>>>);

impl IdleSince {
    fn get(&self) -> Option<Instant> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(&self, since: Option<Instant>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = since;
    }
}

/// Keeps the connection of an authorized request open until its response.
pub(crate) fn keep(head: &Parts) {
    if let Some(idle_since) = head.extensions.get::<IdleSince>() {
        idle_since.set(None);
    }
}

impl Connections {
    pub(crate) fn new(mut service: Router, tls: Option<Tls>, refused: Option<RefusedPosts>) -> Self {
        if tls.is_some() {
            service = service.layer(Extension(Encrypted));
        }
        Self { service, tls, refused, open: Vec::new(), tasks: JoinSet::new(), running: watch::Sender::new(()) }
    }

    /// Serves the connections of `listener` for ever.
    pub(crate) async fn accept(&mut self, listener: &TcpListener) -> Infallible {
        let mut is_failing = false;
        loop {
            match listener.accept().await {
                Ok((stream, peer)) => {
                    is_failing = false;
                    self.make_room().await;
                    self.serve(stream, peer);
                }
                // The client has disconnected already.
                Err(error) if matches!(error.kind(), ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset) => {}
                Err(error) => {
                    if !is_failing {
                        tracing::error!(error = &error as &dyn std::error::Error, "cannot accept HTTP connections");
                    }
                    is_failing = true;
                    self.close_idle();
                    sleep(ACCEPT_RETRY).await;
                }
            }
        }
    }

    /// Waits until there are fewer connections than the maximum.
    async fn make_room(&mut self) {
        while self.tasks.try_join_next().is_some() {}
        while self.tasks.len() >= MAX_CONNECTIONS {
            self.close_idle();
            // A busy connection can become idle without ending.
            let _ = timeout(ACCEPT_RETRY, self.tasks.join_next()).await;
        }
        self.open.retain(|connection| !connection.task.is_finished());
    }

    /// Closes the connection that has been idle for the longest time.
    fn close_idle(&self) {
        let open = self.open.iter().filter(|connection| !connection.task.is_finished());
        let idle = open.filter_map(|connection| Some((connection.idle_since.get()?, connection)));
        if let Some((_, connection)) = idle.min_by_key(|(since, _)| *since) {
            connection.task.abort();
        }
    }

    fn serve(&mut self, stream: TcpStream, peer: SocketAddr) {
        let idle_since = IdleSince::default();
        idle_since.set(Some(Instant::now()));
        let mut running = self.running.subscribe();
        let service = self.service.clone();
        let (tls, refused) = (self.tls.clone(), self.refused.clone());
        let (idle, owner) = (idle_since.clone(), Owner::new(stream.local_addr().ok()));
        let task = self.tasks.spawn(async move {
            let report = |cause: Option<RefusalCause>| {
                if let Some((refused, cause)) = refused.as_ref().zip(cause) {
                    refused.add(peer.ip(), cause);
                }
            };
            let stream = tokio::select! {
                biased;
                stream = open(stream, tls, report) => stream,
                _ = running.changed() => None,
            };
            if let Some(stream) = stream {
                serve(stream, (peer, owner), service, idle, running).await;
            }
        });
        self.open.push(Connection { task, idle_since });
    }

    /// Ends all connections: at once if they are idle, otherwise after their current request or `time_limit`.
    pub(crate) async fn stop(self, time_limit: Duration) {
        let Self { mut tasks, running, .. } = self;
        drop(running);
        let _ = timeout(time_limit, async { while tasks.join_next().await.is_some() {} }).await;
    }
}

/// A plain or encrypted connection. With a trait object, the HTTP server is compiled only once.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

/// Waits for the first bytes of a connection, and performs its handshake. `None`: it has failed.
async fn open(stream: TcpStream, tls: Option<Tls>, report: impl Fn(Option<RefusalCause>)) -> Option<Box<dyn Stream>> {
    if let Some(tls) = tls {
        return Some(Box::new(tls.accept(stream, report).await?));
    }
    report(timeout(IDLE_TIMEOUT, Opening::peek(&stream)).await.ok()?.ok()?.refusal_without_tls());
    Some(Box::new(stream))
}

async fn serve(
    stream: Box<dyn Stream>,
    (peer, owner): (SocketAddr, Owner),
    service: Router,
    idle_since: IdleSince,
    mut running: watch::Receiver<()>,
) {
    let service = TowerToHyperService::new(service);
    let stop = Stop(running.clone());
    let respond = service_fn(move |mut request: hyper::Request<Incoming>| {
        request.extensions_mut().insert(ConnectInfo(peer));
        request.extensions_mut().insert(owner.clone());
        request.extensions_mut().insert(stop.clone());
        request.extensions_mut().insert(idle_since.clone());
        // Without a body, the response does not depend on the client.
        idle_since.set((!request.body().is_end_stream()).then(Instant::now));
        let in_progress = InProgress(idle_since.clone());
        let response = service.call(request.map(Body::new));
        async move {
            let _in_progress = in_progress;
            Ok::<Response, Infallible>(response.await.unwrap_or_else(|never| match never {}))
        }
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
    let mut connection = pin!(http.serve_connection(TokioIo::new(stream), respond));
    // An error means that the client has sent an invalid request or disconnected.
    tokio::select! {
        _ = &mut connection => {}
        _ = running.changed() => {
            connection.as_mut().graceful_shutdown();
            let _ = connection.await;
        }
    }
}

/// Marks a connection as idle when it is dropped.
struct InProgress(IdleSince);

impl Drop for InProgress {
    fn drop(&mut self) {
        self.0.set(Some(Instant::now()));
    }
}
