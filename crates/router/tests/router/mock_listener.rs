//! A chat service with a listener, through which a test responds to alerts.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use tidegate_base::Secret;
use tidegate_event::EpisodeId;
use tidegate_sink::{
    Delivery, Listener, OpenAlert, Outcome, Probe, Profile, Reply, Responder, Response, ResponseAction, Sink,
    SinkError, SinkErrorKind,
};
use tokio::sync::{Mutex, mpsc, oneshot, watch};

use crate::alerts::last;
use crate::mock_sink::MockSink;
use crate::world::{settle, wait};

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Mode {
    Works,
    Refuses,
    /// Connects, and fails a second later.
    Drops,
    Hangs,
    Panics,
}

enum Request {
    Respond(Response, oneshot::Sender<Reply>),
    List(oneshot::Sender<Vec<OpenAlert>>),
    Disconnect,
}

/// A chat service with one connection.
pub(crate) struct Service {
    pub(crate) mode: watch::Sender<Mode>,
    requests: mpsc::Sender<Request>,
    /// Locked while a listener is connected.
    inbox: Mutex<mpsc::Receiver<Request>>,
    attempts: AtomicUsize,
}

impl Service {
    pub(crate) fn new(mode: Mode) -> Arc<Self> {
        let (requests, inbox) = mpsc::channel(1);
        Arc::new(Self {
            mode: watch::channel(mode).0,
            requests,
            inbox: Mutex::new(inbox),
            attempts: AtomicUsize::new(0),
        })
    }

    /// Sets the mode, and ends a connection that it does not allow.
    pub(crate) fn set_mode(&self, mode: Mode) {
        self.mode.send_replace(mode);
        if mode != Mode::Works && self.is_connected() {
            // A full queue has this request already.
            _ = self.requests.try_send(Request::Disconnect);
        }
    }

    pub(crate) fn attempts(&self) -> usize {
        self.attempts.load(Ordering::Relaxed)
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.inbox.try_lock().is_err()
    }

    pub(crate) async fn click(
        &self,
        destination: &str,
        episode: EpisodeId,
        action: ResponseAction,
        user: &str,
    ) -> Reply {
        self.respond(Response::new(destination.into(), episode, action, user)).await
    }

    pub(crate) async fn respond(&self, response: Response) -> Reply {
        let (reply, replied) = oneshot::channel();
        assert!(self.requests.send(Request::Respond(response, reply)).await.is_ok());
        let reply = replied.await.expect("a reply");
        settle().await;
        reply
    }

    pub(crate) async fn open_alerts(&self) -> Vec<OpenAlert> {
        let (reply, replied) = oneshot::channel();
        assert!(self.requests.send(Request::List(reply)).await.is_ok());
        replied.await.expect("a reply")
    }
}

/// A channel of a [`Service`], in which one user may respond.
#[derive(Clone)]
pub(crate) struct Channel {
    pub(crate) sink: MockSink,
    pub(crate) service: Arc<Service>,
    user: &'static str,
    pub(crate) token: Option<Secret>,
    pub(crate) connection: &'static str,
}

impl Channel {
    pub(crate) fn new(destination: &str, service: &Arc<Service>, user: &'static str) -> Self {
        Self {
            sink: MockSink::new(destination),
            service: Arc::clone(service),
            user,
            token: None,
            connection: "service",
        }
    }

    pub(crate) fn episode(&self) -> EpisodeId {
        last(&self.sink).episode
    }

    /// Responds as the user of the channel.
    pub(crate) async fn click(&self, episode: EpisodeId, action: ResponseAction) -> Reply {
        self.service.click(self.profile().destination(), episode, action, self.user).await
    }
}

#[async_trait]
impl Sink for Channel {
    fn profile(&self) -> &Profile {
        self.sink.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.sink.deliver(batch).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        Some(Arc::new(self.clone()))
    }
}

#[async_trait]
impl Listener for Channel {
    fn connection(&self) -> &'static str {
        self.connection
    }

    fn tokens(&self) -> Vec<&Secret> {
        self.token.iter().collect()
    }

    fn allows(&self, user: &str) -> bool {
        user == self.user
    }

    async fn listen(&self, responder: &dyn Responder) -> SinkError {
        self.service.attempts.fetch_add(1, Ordering::Relaxed);
        let mode = *self.service.mode.borrow();
        match mode {
            Mode::Refuses => return SinkError::new(SinkErrorKind::Unauthorized, "the token is invalid"),
            Mode::Hangs => return std::future::pending().await,
            Mode::Panics => panic!("a scripted panic"),
            Mode::Works | Mode::Drops => responder.connected(),
        }
        if mode == Mode::Works {
            let mut inbox = self.service.inbox.lock().await;
            while let Some(request) = inbox.recv().await {
                match request {
                    Request::Respond(response, reply) => drop(reply.send(responder.respond(response).await)),
                    Request::List(reply) => drop(reply.send(responder.open_alerts().await)),
                    Request::Disconnect => break,
                }
            }
        }
        wait(1).await;
        SinkError::new(SinkErrorKind::Unreachable, "the connection was closed")
    }
}
