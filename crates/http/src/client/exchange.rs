//! Sends one request on an idle or a new connection, and reads the response.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use bytes::{Bytes, BytesMut};
use futures_util::future::{Either, select};
use http::header::{CONTENT_LENGTH, HOST, TRANSFER_ENCODING, UPGRADE};
use http::uri::Scheme;
use http::{HeaderValue, Method, Request, Response, Uri};
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Body as _, Incoming};
use hyper::client::conn::http1::Connection;
use hyper_util::rt::TokioIo;
use tidegate_base::task::yield_once;
use tokio::time::timeout;

use super::HttpTransport;
use super::connector::{ConnectError, Stream};
use super::failure::Failure;
use crate::MayBeCut;
use crate::body::{CutBody, is_whole_json};

type Outgoing = Request<Full<Bytes>>;

/// The result of a request on one connection.
enum Attempt {
    Answered(Response<Bytes>),
    /// The server had closed the connection, so nothing was sent.
    Unsent(Outgoing, hyper::Error),
}

/// The progress of an exchange. It outlasts one that fails or times out.
#[derive(Default)]
pub(super) struct Progress {
    may_be_sent: bool,
    /// The part of the response that has arrived.
    response: Option<Response<BytesMut>>,
}

impl Progress {
    /// Returns the failure of an exchange that has run out of time.
    pub(super) fn timeout(&self) -> Failure {
        if self.may_be_sent { Failure::Timeout } else { ConnectError::TimedOut.into() }
    }

    /// Returns the response if it is usable in spite of `failure`.
    pub(super) fn recover(self, failure: Failure, is_body_optional: bool) -> Result<Response<Bytes>, Failure> {
        let Some(response) = self.response else { return Err(failure) };
        let mut response = response.map(BytesMut::freeze);
        let is_closed = matches!(failure, Failure::Http(_));
        if is_closed && is_whole_json(&response) {
            return Ok(response);
        }
        if is_body_optional && response.status().is_success() {
            response.extensions_mut().insert(CutBody);
            return Ok(response);
        }
        Err(failure)
    }
}

impl HttpTransport {
    /// Sends a request. Reads the response past the limit, so that the caller sees whether the body exceeds it.
    pub(super) async fn exchange(
        &self,
        address: &Uri,
        request: Request<Bytes>,
        progress: &mut Progress,
    ) -> Result<Response<Bytes>, Failure> {
        // In a burst, the other tasks encode their requests first, so that the writes follow each other. That halves the
        // delay of alerts in the benchmark `burst`.
        yield_once().await;
        let mut request = request.map(Full::new);
        if let Some(host) = host_header(address) {
            request.headers_mut().entry(HOST).or_insert(host);
        }
        let is_repeatable = matches!(*request.method(), Method::GET | Method::HEAD);
        loop {
            let (mut stream, is_new) = if progress.may_be_sent {
                // The other idle connections are probably closed too.
                (Box::pin(self.settings.connect(address)).await?, true)
            } else if let Some(stream) = self.pool.take(address) {
                (stream, false)
            } else {
                self.connect(address).await?
            };
            stream.traffic = Arc::default();
            let traffic = Arc::clone(&stream.traffic);
            let copy = (is_repeatable && !is_new).then(|| Box::new(request.clone()));
            progress.may_be_sent = true;
            request = match self.attempt(address, stream, request, progress).await {
                Ok(Attempt::Answered(mut response)) => {
                    if is_new {
                        self.settings.plain_servers.add(address);
                    }
                    let has_length =
                        [CONTENT_LENGTH, TRANSFER_ENCODING].iter().any(|name| response.headers().contains_key(name));
                    if !has_length && traffic.has_ended_abruptly.load(Ordering::Relaxed) {
                        response.extensions_mut().insert(MayBeCut);
                    }
                    return Ok(response);
                }
                Err(failure) if progress.response.is_some() => {
                    self.settings.plain_servers.add(address);
                    return Err(failure.into());
                }
                _ if traffic.is_http2.load(Ordering::Relaxed) => return Err(Failure::Http2),
                Ok(Attempt::Unsent(_, error)) if is_new => return Err(Failure::Unsent(error)),
                Ok(Attempt::Unsent(unsent, _)) => {
                    progress.may_be_sent = false;
                    unsent
                }
                // The server may have closed an idle connection just as the request arrived: RFC 9112, 9.3.1.
                Err(error) => *copy.filter(|_| !traffic.has_input.load(Ordering::Relaxed)).ok_or(error)?,
            };
        }
    }

    /// Returns a new connection, or one that becomes idle first, and whether it is new. A server may accept no further one.
    async fn connect(&self, address: &Uri) -> Result<(Stream, bool), ConnectError> {
        let (settings, target) = (Arc::clone(&self.settings), address.clone());
        let new = Box::pin(async move { settings.connect(&target).await });
        let (idle, abandoned) = self.pool.wait(address);
        match select(new, idle).await {
            Either::Left((new, mut idle)) => {
                idle.close();
                match (new, idle.try_recv()) {
                    (Ok(new), Ok(idle)) => {
                        self.pool.put(address, idle);
                        Ok((new, true))
                    }
                    (Err(_), Ok(idle)) => Ok((idle, false)),
                    (new, Err(_)) => Ok((new?, true)),
                }
            }
            Either::Right((Ok(idle), new)) => {
                // Otherwise the number of connections would never grow while responses are faster than handshakes.
                if let Ok(permit) = abandoned.try_acquire_owned() {
                    let (pool, address) = (Arc::clone(&self.pool), address.clone());
                    tokio::spawn(async move {
                        if let Ok(stream) = new.await {
                            pool.put(&address, stream);
                        }
                        drop(permit);
                    });
                }
                Ok((idle, false))
            }
            Either::Right((Err(_), new)) => Ok((new.await?, true)),
        }
    }

    async fn attempt(
        &self,
        address: &Uri,
        stream: Stream,
        mut request: Outgoing,
        progress: &mut Progress,
    ) -> hyper::Result<Attempt> {
        if !stream.is_forwarded {
            *request.uri_mut() = address.path_and_query().cloned().map(Uri::from).unwrap_or_default();
        }
        let is_upgrade = request.headers().contains_key(UPGRADE);
        let traffic = Arc::clone(&stream.traffic);
        let mut protocol = self.settings.protocol.clone();
        // Some embedded servers recognise only `Host`, not `host`. Receivers of webhooks may depend on lower case.
        protocol.title_case_headers(request.method() == Method::GET && !is_upgrade);
        let (mut sender, connection) = protocol.handshake(TokioIo::new(stream)).await?;
        let response = sender.try_send_request(request);
        let needs_data = AtomicBool::new(false);
        let attempt = async {
            match response.await {
                Ok(response) => self.read(response, &needs_data, progress).await.map(Attempt::Answered),
                Err(mut error) => match error.take_message() {
                    Some(unsent) => Ok(Attempt::Unsent(unsent, error.into_error())),
                    None => Err(error.into_error()),
                },
            }
        };
        if is_upgrade {
            tokio::spawn(connection.with_upgrades());
            return attempt.await;
        }
        let (attempt, connection) = drive(connection, attempt, &needs_data).await;
        match connection {
            Some(connection) if sender.is_ready() && traffic.is_flushed.load(Ordering::Relaxed) => {
                self.pool.put(address, connection.into_parts().io.into_inner());
            }
            // A server can respond before it has read the body, and still needs the rest.
            Some(connection) => drop(tokio::spawn(timeout(self.timeout, connection))),
            None => {}
        }
        attempt
    }

    /// Reads the body. Sets `needs_data` each time that it begins to wait for the next part.
    async fn read(
        &self,
        response: Response<Incoming>,
        needs_data: &AtomicBool,
        progress: &mut Progress,
    ) -> hyper::Result<Response<Bytes>> {
        let (head, mut incoming) = response.into_parts();
        let announced = usize::try_from(incoming.size_hint().lower()).unwrap_or(usize::MAX);
        let body = BytesMut::with_capacity(announced.min(self.answer_limit));
        let response = progress.response.insert(Response::from_parts(head, body));
        while response.body().len() <= self.answer_limit {
            needs_data.store(true, Ordering::Relaxed);
            let Some(frame) = incoming.frame().await else { break };
            response.body_mut().extend_from_slice(&frame?.into_data().unwrap_or_default());
        }
        Ok(std::mem::take(response).map(BytesMut::freeze))
    }
}

/// Runs the input and output of `connection` until `work` is done. Returns the connection too, if it is still open.
///
/// It reads all parts of a body that have arrived. If it yielded after each, the bodies of all requests would be in memory at once.
async fn drive<T>(
    connection: Connection<TokioIo<Stream>, Full<Bytes>>,
    work: impl Future<Output = T>,
    needs_data: &AtomicBool,
) -> (T, Option<Connection<TokioIo<Stream>, Full<Bytes>>>) {
    let mut connection = Some(connection);
    let mut work = pin!(work);
    let mut result = None;
    poll_fn(|context| {
        loop {
            // An error of the connection also fails the response.
            connection.take_if(|connection| Pin::new(connection).poll(context).is_ready());
            if let Some(result) = result.take() {
                return Poll::Ready((result, connection.take()));
            }
            match work.as_mut().poll(context) {
                // The connection runs once more, to get ready for the next request.
                Poll::Ready(done) => result = Some(done),
                Poll::Pending if needs_data.swap(false, Ordering::Relaxed) => {}
                Poll::Pending => return Poll::Pending,
            }
        }
    })
    .await
}

/// Returns the host, with the port unless that is the default.
fn host_header(address: &Uri) -> Option<HeaderValue> {
    let default = if address.scheme() == Some(&Scheme::HTTP) { 80 } else { 443 };
    let host = address.host()?;
    match address.port_u16().filter(|port| *port != default) {
        Some(port) => HeaderValue::try_from(format!("{host}:{port}")).ok(),
        None => HeaderValue::from_str(host).ok(),
    }
}
