//! One WebSocket of Socket Mode: its handshake, frames and time limits.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, SinkExt as _, StreamExt as _};
use http::HeaderValue;
use http::header::{SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_VERSION};
use serde_json::{Value, json};
use tidegate_chat::escape_html;
use tidegate_event::text;
use tidegate_http::{Call, HttpTransport, Transport};
use tidegate_sink::{Responder, SinkError, SinkErrorKind};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep_until, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::client::generate_key;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::buttons;

/// The longest wait for the router before an envelope is answered. After 3 s, Slack shows an error to the user.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);
const PING_INTERVAL: Duration = Duration::from_secs(5);
/// The time without a frame after which the connection counts as lost. Clicks are lost until then.
const SILENCE_LIMIT: Duration = Duration::from_secs(20);
/// The time for which a connection stays open after Slack has announced its end, about 10 s in advance.
const OVERLAP: Duration = Duration::from_secs(15);
/// The longest wait for unfinished clicks after the end of a connection.
const FINISH_LIMIT: Duration = Duration::from_secs(10);
/// The largest frame in bytes. A click includes its message.
const FRAME_LIMIT: usize = 1024 * 1024;
/// The longest reply to a click, in characters.
const REPLY_LIMIT: usize = 3_000;

const UNKNOWN_BUTTON: &str = "Nothing has changed: this version of tidegate does not support this button.";

/// Connects to `address`, which begins with `wss://`.
pub(crate) async fn open(
    transport: &HttpTransport,
    address: &str,
) -> Result<WebSocketStream<impl AsyncRead + AsyncWrite + Send + Unpin + use<>>, SinkError> {
    let rest = address.strip_prefix("ws").ok_or_else(|| lost("Slack returned an invalid address for Socket Mode"))?;
    let key = generate_key();
    let call = Call::get(&format!("http{rest}"), "");
    let call = call.with_header(SEC_WEBSOCKET_KEY, &key).with_header(SEC_WEBSOCKET_VERSION, "13");
    let response = transport.upgrade(call.build()?, HeaderValue::from_static("websocket")).await?;
    let expected = derive_accept_key(key.as_bytes());
    if response.headers().get(SEC_WEBSOCKET_ACCEPT).is_none_or(|accept| *accept != expected) {
        return Err(lost("the WebSocket handshake with Slack failed; check that the proxy supports WebSockets"));
    }
    let config = WebSocketConfig::default().max_message_size(Some(FRAME_LIMIT)).max_frame_size(Some(FRAME_LIMIT));
    Ok(WebSocketStream::from_raw_socket(response.into_body(), Role::Client, Some(config)).await)
}

/// The handler of a connection.
pub(crate) struct Connection<'a> {
    pub(crate) responder: &'a dyn Responder,
    /// Sends the replies to users.
    pub(crate) transport: &'a dyn Transport,
    /// Notified once, when Slack announces the end of the connection.
    pub(crate) renew: &'a Notify,
    /// Whether the connection has no predecessor that is still open.
    pub(crate) is_first: bool,
}

#[derive(Default)]
struct State<'a> {
    clicks: FuturesUnordered<BoxFuture<'a, ()>>,
    /// Whether Slack has announced the end of the connection.
    is_ending: bool,
}

impl Connection<'_> {
    /// Handles frames until the connection ends. An end that Slack has announced is no error.
    pub(crate) async fn serve(
        &self,
        socket: WebSocketStream<impl AsyncRead + AsyncWrite + Unpin>,
    ) -> Result<(), SinkError> {
        let mut state = State::default();
        let Err(error) = self.exchange(socket, &mut state).await;
        // The router may still save these clicks, and the users then get their replies.
        let _ = timeout(FINISH_LIMIT, state.clicks.count()).await;
        if state.is_ending { Ok(()) } else { Err(error) }
    }

    async fn exchange<'a>(
        &'a self,
        mut socket: WebSocketStream<impl AsyncRead + AsyncWrite + Unpin>,
        State { clicks, is_ending }: &mut State<'a>,
    ) -> Result<Infallible, SinkError> {
        let (answer, mut answers) = mpsc::unbounded_channel();
        let mut pings = interval_at(Instant::now() + PING_INTERVAL, PING_INTERVAL);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut deadline = Instant::now() + SILENCE_LIMIT;
        loop {
            let message = tokio::select! {
                biased;
                Some(envelope) = answers.recv() => {
                    let frame = json!({ "envelope_id": envelope });
                    socket.send(Message::text(frame.to_string())).await.map_err(failed)?;
                    continue;
                }
                Some(()) = clicks.next() => continue,
                message = socket.next() => message.transpose().map_err(failed)?,
                () = sleep_until(deadline) => {
                    return Err(lost(format!("Slack has sent nothing on the WebSocket for {} s", SILENCE_LIMIT.as_secs())));
                }
                _ = pings.tick() => {
                    socket.send(Message::Ping("tidegate".into())).await.map_err(failed)?;
                    continue;
                }
            };
            if !*is_ending {
                deadline = Instant::now() + SILENCE_LIMIT;
            }
            let frame: Value = match message {
                Some(Message::Text(frame)) => serde_json::from_str(&frame).unwrap_or_default(),
                // Slack leaves TCP open after a close frame.
                Some(Message::Close(_)) | None => return Err(lost("Slack has closed the WebSocket")),
                Some(_) => continue,
            };
            match frame["type"].as_str() {
                Some("hello") => self.handle_hello(&frame),
                Some("disconnect") if !*is_ending => {
                    check_disconnect(&frame)?;
                    *is_ending = true;
                    deadline = Instant::now() + OVERLAP;
                    self.renew.notify_one();
                }
                _ if frame["envelope_id"].is_string() => {
                    clicks.push(self.handle_envelope(frame, answer.clone()).boxed());
                }
                _ => {}
            }
        }
    }

    fn handle_hello(&self, frame: &Value) {
        self.responder.connected();
        let connections = frame["num_connections"].as_u64().unwrap_or(1);
        if self.is_first && connections > 1 {
            tracing::warn!(
                connections,
                "the Slack app has other connections, which receive some of the clicks; if another agent uses the app, \
                 create one app for each agent"
            );
        }
    }

    /// Passes a click to the router, and sends the ID of its envelope to `answer`. Other envelopes are only answered.
    async fn handle_envelope(&self, envelope: Value, answer: mpsc::UnboundedSender<Value>) {
        let payload = &envelope["payload"];
        let respond = async {
            if payload["type"] != "block_actions" {
                return None;
            }
            let Some(response) = buttons::response(payload) else { return Some(UNKNOWN_BUTTON.to_owned()) };
            Some(self.responder.respond(response).await.text().to_owned())
        };
        let mut respond = std::pin::pin!(respond);
        let in_time = timeout(ANSWER_LIMIT, &mut respond).await;
        // Fails only if the connection has ended.
        let _ = answer.send(envelope["envelope_id"].clone());
        let text = match in_time {
            Ok(text) => text,
            Err(_) => respond.await,
        };
        if let (Some(text), Some(url)) = (text, payload["response_url"].as_str())
            && let Err(error) = self.reply(url, &text).await
        {
            tracing::warn!(error = %error.words(), "cannot show the result of a click to the user in Slack");
        }
    }

    /// Shows `text` only to the user who clicked. `url` is secret.
    async fn reply(&self, url: &str, text: &str) -> Result<(), SinkError> {
        let text = text::cut_escaped(text, REPLY_LIMIT, escape_html);
        let body = json!({ "response_type": "ephemeral", "replace_original": false, "text": text });
        let status = self.transport.send(Call::post(url, "").with_json(&body).build()?).await?.status();
        if status.is_success() {
            return Ok(());
        }
        Err(SinkError::new(SinkErrorKind::Unavailable, format!("Slack returned {status}")))
    }
}

/// Returns an error if a new connection would not help.
fn check_disconnect(frame: &Value) -> Result<(), SinkError> {
    let message = match frame["reason"].as_str() {
        Some("link_disabled") => "Socket Mode is switched off; switch it on in the settings of the Slack app",
        Some("too_many_websockets") => "the Slack app has too many connections; create one app for each agent",
        _ => return Ok(()),
    };
    Err(SinkError::new(SinkErrorKind::Misconfigured, message))
}

fn lost(message: impl Into<String>) -> SinkError {
    SinkError::new(SinkErrorKind::Unreachable, message)
}

fn failed(error: Error) -> SinkError {
    lost("the WebSocket to Slack has failed").with_source(error)
}

#[cfg(test)]
mod tests;
