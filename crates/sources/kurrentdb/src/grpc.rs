//! A client for the `Read` call of KurrentDB's gRPC API.

mod framing;
mod request;
mod response;
#[cfg(test)]
mod tests;

use std::pin::pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use h2::RecvStream;
use h2::client::SendRequest;
use http::header::{AUTHORIZATION, CONTENT_TYPE, DATE, TE};
use http::{HeaderMap, HeaderValue, Request, StatusCode, Uri};
use tidegate_base::error::describe;
use tidegate_event::Name;
use tidegate_http::internal::{TimeLimit, connect_http2, parse_date};
use tokio::task::JoinSet;

pub(crate) use self::framing::Frames;
pub(crate) use self::request::{Filter, Read};
pub(crate) use self::response::{Item, Position, Record};
use crate::client::authorization;
use crate::node::Node;
use crate::node_client::NodeClient;

/// The number of calls that run at the same time.
pub(crate) const CONCURRENCY: usize = 16;
const TIMEOUT: Duration = Duration::from_secs(5);
/// The client always cancels first, because the server's count of passed deadlines opens `calls-failing`.
const SERVER_TIMEOUT: &str = "60S";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("access is denied")]
    Denied,
    #[error("the node rejects the credentials")]
    Unauthenticated,
    #[error("the stream was deleted")]
    Deleted,
    #[error("no event starts at this position")]
    InvalidPosition,
    /// The node refuses this request with this status, but may accept others.
    #[error("the node refuses the request with the gRPC status {0}")]
    Refused(String),
    /// A failure that another node may not have.
    #[error("{0}")]
    Node(String),
}

/// A connection to a node. Dropping it cancels its calls.
pub(crate) struct Connection {
    pub(crate) node: Name,
    sender: SendRequest<Bytes>,
    address: Uri,
    authorization: Option<HeaderValue>,
    calls: AtomicU32,
    failures: AtomicU32,
    refusals: AtomicU32,
    _task: JoinSet<Result<(), h2::Error>>,
}

/// The response to a read. Dropping it cancels the call.
pub(crate) struct Call<'a> {
    connection: &'a Connection,
    /// `None` after the status.
    body: Option<RecvStream>,
    frames: Frames,
    time_limit: TimeLimit,
    /// The node's clock.
    pub(crate) date: Option<DateTime<Utc>>,
}

impl Connection {
    pub(crate) async fn open(client: &NodeClient, node: &Node) -> Result<Self, ReadError> {
        let address: Uri = node.url("/event_store.client.streams.Streams/Read").parse().map_err(ReadError::node)?;
        let authorization = client.credentials_for(node).map(authorization).transpose().map_err(ReadError::node)?;
        let stream =
            connect_http2(&client.client.http, &address).await.map_err(|error| ReadError::node(describe(&error)))?;
        let mut protocol = h2::client::Builder::new();
        // Frames of cancelled subscriptions are normal here.
        protocol.initial_connection_window_size(4 << 20).max_local_error_reset_streams(None);
        let (sender, connection) = protocol.handshake(stream).await?;
        let mut task = JoinSet::new();
        task.spawn(connection);
        Ok(Self {
            node: node.name.clone(),
            sender,
            address,
            authorization,
            calls: 0.into(),
            failures: 0.into(),
            refusals: 0.into(),
            _task: task,
        })
    }

    pub(crate) fn calls(&self) -> u32 {
        self.calls.load(Ordering::Relaxed)
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.failures.load(Ordering::Relaxed) > 0 || self.refusals.load(Ordering::Relaxed) > 0
    }

    pub(crate) async fn read(&self, read: &Read<'_>) -> Result<Call<'_>, ReadError> {
        // Otherwise each of many consumers would wait for a node that hangs.
        if self.failures.load(Ordering::Relaxed) as usize >= CONCURRENCY {
            return Err(ReadError::node("too many reads have failed"));
        }
        let mut time_limit = TimeLimit::new(TIMEOUT);
        let call = self.limit(&mut time_limit, pin!(self.send(read))).await?;
        Ok(Call { time_limit, ..call })
    }

    async fn send(&self, read: &Read<'_>) -> Result<Call<'_>, ReadError> {
        let request = Request::post(&self.address).header(CONTENT_TYPE, "application/grpc").header(TE, "trailers");
        let mut request = request.header("grpc-timeout", SERVER_TIMEOUT).body(()).map_err(ReadError::node)?;
        request.headers_mut().extend(self.authorization.clone().map(|value| (AUTHORIZATION, value)));
        let (response, mut body) = self.sender.clone().ready().await?.send_request(request, false)?;
        self.calls.fetch_add(1, Ordering::Relaxed);
        body.send_data(read.encode(), true)?;
        let (head, body) = response.await?.into_parts();
        let has_ended = head.headers.contains_key("grpc-status");
        if has_ended {
            check_status(&head.headers)?;
        } else if head.status != StatusCode::OK {
            return Err(ReadError::node(format!("the response has the status {}", head.status)));
        }
        let date = parse_date(text(&head.headers, DATE.as_str()));
        Ok(Call {
            connection: self,
            body: (!has_ended).then_some(body),
            frames: Frames::default(),
            time_limit: TimeLimit::new(TIMEOUT),
            date,
        })
    }

    async fn limit<T>(
        &self,
        time_limit: &mut TimeLimit,
        step: impl Future<Output = Result<T, ReadError>> + Unpin,
    ) -> Result<T, ReadError> {
        let late = |_| Err(ReadError::node(format!("no complete response within {} s", TIMEOUT.as_secs())));
        let result = time_limit.run(step).await.unwrap_or_else(late);
        self.failures.fetch_add(matches!(result, Err(ReadError::Node(_))).into(), Ordering::Relaxed);
        self.refusals.fetch_add(matches!(result, Err(ReadError::Refused(_))).into(), Ordering::Relaxed);
        result
    }
}

impl Call<'_> {
    /// Returns the next message; `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Item>, ReadError> {
        let (connection, mut time_limit) = (self.connection, self.time_limit);
        let item = connection.limit(&mut time_limit, pin!(self.receive())).await;
        self.time_limit = time_limit;
        item
    }

    async fn receive(&mut self) -> Result<Option<Item>, ReadError> {
        loop {
            if let Some(item) = self.frames.next()? {
                return Ok(Some(item));
            }
            let Some(body) = &mut self.body else { return Ok(None) };
            if let Some(bytes) = body.data().await.transpose()? {
                body.flow_control().release_capacity(bytes.len())?;
                self.frames.push(&bytes);
            } else {
                check_status(&body.trailers().await?.unwrap_or_default())?;
                self.body = None;
            }
        }
    }

    /// Returns the only event of a read. It waits for the status, because the server counts a cancelled call as failed.
    pub(crate) async fn single(mut self) -> Result<Option<Record>, ReadError> {
        let mut found = None;
        while let Some(item) = self.next().await? {
            if let Item::Event { event, .. } = item {
                found = event;
            }
            if found.as_ref().is_some_and(Record::is_cut) {
                break;
            }
        }
        Ok(found)
    }
}

fn check_status(headers: &HeaderMap) -> Result<(), ReadError> {
    Err(match text(headers, "grpc-status") {
        "0" => return Ok(()),
        "2" if text(headers, "grpc-message").contains("InvalidPosition") => ReadError::InvalidPosition,
        // A subscription reports this differently from a read.
        "3" if text(headers, "grpc-message").contains("invalid position") => ReadError::InvalidPosition,
        "7" => ReadError::Denied,
        "9" if text(headers, "exception") == "stream-deleted" => ReadError::Deleted,
        status @ ("2" | "3" | "5" | "9" | "11") => ReadError::Refused(status.to_owned()),
        "14" => ReadError::node("the node is busy or not ready"),
        "16" => ReadError::Unauthenticated,
        "" => ReadError::node("the response has no gRPC status"),
        other => ReadError::node(format!("the response has the gRPC status {other}")),
    })
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

impl ReadError {
    pub(crate) fn node(reason: impl std::fmt::Display) -> Self {
        Self::Node(format!("{reason}"))
    }
}

impl From<h2::Error> for ReadError {
    fn from(error: h2::Error) -> Self {
        Self::node(format!("HTTP/2 failed: {error}"))
    }
}
