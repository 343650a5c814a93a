//! Socket Mode: the WebSocket connections on which an app receives clicks.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use futures::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};
use tokio_tungstenite::tungstenite::{Error, Message};

use super::{RESPONSES, Refusal, SlackClick, SlackMessage, SlackService};
use crate::shared::Shared;

const APP_ID: &str = "A0TIDE00001";
const TEAM_ID: &str = "T0TIDE00001";
/// Slack's client for Node gives up after 30 s without a ping.
const PING_INTERVAL: Duration = Duration::from_secs(10);

/// The WebSocket server of a [`SlackService`], on a free port of 127.0.0.1. Dropping it closes all connections.
///
/// Each address from `apps.connections.open` is valid once. A connection begins with `hello`, and each click goes to the
/// newest connection.
pub struct SlackSocketMode {
    app: Shared<App>,
    accepting: JoinHandle<()>,
}

/// The state of the app.
pub(super) struct App {
    token: String,
    channel: String,
    address: SocketAddr,
    /// The host and port of the Web API, as the client has addressed it.
    api: String,
    /// The number of the last ticket.
    issued: u64,
    unused_tickets: BTreeSet<u64>,
    /// The outgoing frames of each open connection, by ticket.
    connections: BTreeMap<u64, mpsc::UnboundedSender<Value>>,
    /// The number of connections so far.
    opened: watch::Sender<usize>,
    /// The clicks by the ID of their envelope.
    clicks: BTreeMap<String, SlackClick>,
}

impl SlackService {
    /// Switches Socket Mode on, for the app-level token `app_token`.
    ///
    /// # Panics
    /// If no port is free.
    #[expect(clippy::expect_used, reason = "a test cannot continue without its server")]
    pub async fn start_socket_mode(&self, app_token: &str) -> SlackSocketMode {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a free port");
        let mut mock = self.0.lock();
        let app = Shared::new(App {
            token: app_token.to_owned(),
            channel: mock.service.channel.id.clone(),
            address: listener.local_addr().expect("the address of a bound port"),
            api: String::new(),
            issued: 0,
            unused_tickets: BTreeSet::new(),
            connections: BTreeMap::new(),
            opened: watch::Sender::new(0),
            clicks: BTreeMap::new(),
        });
        mock.service.app = Some(app.clone());
        SlackSocketMode { accepting: tokio::spawn(accept(listener, app.clone())), app }
    }
}

impl SlackSocketMode {
    /// Returns the number of open connections.
    pub fn open_connections(&self) -> usize {
        self.app.lock().connections.len()
    }

    /// Returns the number of connections so far.
    pub fn connections(&self) -> usize {
        *self.app.lock().opened.borrow()
    }

    /// Waits for a total of `count` connections.
    pub async fn wait_for(&self, count: usize) {
        let mut opened = self.app.lock().opened.subscribe();
        // Fails only without a sender, which is in `self`.
        let _ = opened.wait_for(|opened| *opened >= count).await;
    }

    /// Clicks on one of the [buttons](SlackMessage::buttons) of `message`, which may be outdated. `user` is the ID of the
    /// user, and `name` the user name.
    ///
    /// Returns `None` if the message has no button with this label, or if no connection is open.
    pub fn click(&self, message: &SlackMessage, label: &str, user: &str, name: &str) -> Option<SlackClick> {
        let (_, action) = message.actions().into_iter().find(|(other, _)| other == label)?;
        let mut app = self.app.lock();
        let id = format!("envelope-{}", app.clicks.len() + 1);
        let mut content = message.body().clone();
        content["type"] = "message".into();
        content["ts"] = message.ts.as_str().into();
        let payload = json!({
            "type": "block_actions",
            "api_app_id": APP_ID,
            "team": { "id": TEAM_ID, "domain": "example" },
            "user": { "id": user, "username": name, "name": name, "team_id": TEAM_ID },
            "channel": { "id": app.channel, "name": "ops" },
            "container": { "type": "message", "message_ts": message.ts, "channel_id": app.channel, "is_ephemeral": false },
            "message": content,
            "response_url": format!("http://{}{RESPONSES}{id}", app.api),
            "actions": [action],
        });
        let envelope =
            json!({ "type": "interactive", "envelope_id": id, "accepts_response_payload": false, "payload": payload });
        app.connections.values().next_back()?.send(envelope).ok()?;
        Some(app.clicks.entry(id).or_default().clone())
    }

    /// Sends `disconnect` with a reason such as `refresh_requested` or `link_disabled`. The connections stay open.
    pub fn disconnect(&self, reason: &str) {
        for connection in self.app.lock().connections.values() {
            // Fails only if the connection has just ended.
            let _ =
                connection.send(json!({ "type": "disconnect", "reason": reason, "debug_info": { "host": "mock" } }));
        }
    }

    /// Closes all connections without a warning.
    pub fn close_connections(&self) {
        self.app.lock().connections.clear();
    }
}

impl Drop for SlackSocketMode {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

impl fmt::Debug for SlackSocketMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SlackSocketMode({} open connections)", self.open_connections())
    }
}

impl App {
    /// Handles `apps.connections.open`, which was sent to the host `api`.
    pub(super) fn open(&mut self, token: Option<&str>, api: &str) -> Result<Value, Refusal> {
        if token != Some(&self.token) {
            return Err(Refusal::new("invalid_auth"));
        }
        api.clone_into(&mut self.api);
        self.issued += 1;
        self.unused_tickets.insert(self.issued);
        Ok(json!({ "ok": true, "url": format!("ws://{}/link/?ticket={}&app_id={APP_ID}", self.address, self.issued) }))
    }

    pub(super) fn click(&self, envelope: &str) -> Option<SlackClick> {
        self.clicks.get(envelope).cloned()
    }

    /// Returns the ticket of a handshake if it is valid, and invalidates it.
    fn redeem(&mut self, request: &Request) -> Option<u64> {
        let ticket = request.uri().query()?.split('&').find_map(|field| field.strip_prefix("ticket="))?;
        self.unused_tickets.take(&ticket.parse().ok()?)
    }

    /// Adds a connection, and returns its outgoing frames.
    fn connect(&mut self, ticket: u64) -> mpsc::UnboundedReceiver<Value> {
        let (sender, frames) = mpsc::unbounded_channel();
        let count = self.connections.len() + 1;
        // The receiver is alive.
        let _ =
            sender.send(json!({ "type": "hello", "num_connections": count, "connection_info": { "app_id": APP_ID } }));
        self.connections.insert(ticket, sender);
        self.opened.send_modify(|opened| *opened += 1);
        frames
    }

    fn receive(&self, frame: &str) {
        let frame: Value = serde_json::from_str(frame).unwrap_or_default();
        if let Some(click) = frame["envelope_id"].as_str().and_then(|id| self.click(id)) {
            click.set_answered();
        }
    }
}

/// Accepts connections. They end when this task is aborted.
async fn accept(listener: TcpListener, app: Shared<App>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else { continue };
                connections.spawn(serve(stream, app.clone()));
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

#[allow(clippy::result_large_err, reason = "the library defines the error of a handshake")]
async fn serve(stream: TcpStream, app: Shared<App>) {
    let _ = stream.set_nodelay(true);
    let mut ticket = None;
    let check = |request: &Request, response: Response| {
        ticket = app.lock().redeem(request);
        let mut refusal = ErrorResponse::new(None);
        *refusal.status_mut() = http::StatusCode::UNAUTHORIZED;
        ticket.map(|_| response).ok_or(refusal)
    };
    let Ok(socket) = tokio_tungstenite::accept_hdr_async(stream, check).await else { return };
    let Some(ticket) = ticket else { return };
    let frames = app.lock().connect(ticket);
    // A client may be killed at any time.
    let _ = exchange(socket, frames, &app).await;
    app.lock().connections.remove(&ticket);
}

async fn exchange(
    mut socket: WebSocketStream<TcpStream>,
    mut frames: mpsc::UnboundedReceiver<Value>,
    app: &Shared<App>,
) -> Result<(), Error> {
    let mut pings = tokio::time::interval_at(tokio::time::Instant::now() + PING_INTERVAL, PING_INTERVAL);
    loop {
        tokio::select! {
            frame = frames.recv() => match frame {
                Some(frame) => socket.send(Message::text(frame.to_string())).await?,
                None => return Ok(()),
            },
            message = socket.next() => match message.transpose()? {
                Some(Message::Text(frame)) => app.lock().receive(&frame),
                Some(_) => {}
                None => return Ok(()),
            },
            _ = pings.tick() => socket.send(Message::Ping("ping".into())).await?,
        }
    }
}
