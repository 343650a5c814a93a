//! Connects the SDK to the HTTP client that all sinks use.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use aws_smithy_runtime_api::client::connection::{CaptureSmithyConnection, ConnectionMetadata};
use aws_smithy_runtime_api::client::http::{
    HttpClient, HttpConnector, HttpConnectorFuture, HttpConnectorSettings, SharedHttpClient, SharedHttpConnector,
};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use aws_smithy_runtime_api::client::result::ConnectorError;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use aws_smithy_types::body::SdkBody;
use aws_smithy_types::byte_stream::ByteStream;
use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Tenancy;
use tidegate_http::internal::parse_date;
use tidegate_http::{
    CutBody, HttpTransport, OptionalBody, Transport as _, TransportError, TransportErrorKind, TransportReason,
};

use crate::config::TIMEOUT;
use crate::connection::SdkClock;

/// The largest response accepted, in bytes. Most have some hundred; a list of metrics has some hundred thousand.
const MAX_RESPONSE: usize = 4 * 1024 * 1024;
/// The header with the session token of temporary keys.
const TOKEN: &str = "x-amz-security-token";

/// The connect and the read timeout.
type Timeouts = (Option<Duration>, Option<Duration>);

/// An HTTP client with one connection pool per pair of timeouts: the SDK uses shorter ones for the metadata service.
#[derive(Debug)]
pub(crate) struct PooledClient {
    tenancy: Option<Tenancy>,
    pools: Mutex<Vec<(Timeouts, SharedHttpConnector)>>,
}

impl PooledClient {
    pub(crate) fn new(tenancy: Option<Tenancy>) -> Self {
        Self { tenancy, pools: Mutex::default() }
    }
}

impl HttpClient for PooledClient {
    fn http_connector(&self, settings: &HttpConnectorSettings, _: &RuntimeComponents) -> SharedHttpConnector {
        let timeouts = (settings.connect_timeout(), settings.read_timeout());
        let mut pools = self.pools.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, pool)) = pools.iter().find(|(of, _)| *of == timeouts) {
            return pool.clone();
        }
        let connect_timeout = settings.connect_timeout().unwrap_or(TIMEOUT);
        let read_timeout = settings.read_timeout().unwrap_or(TIMEOUT);
        let transport = HttpTransport::builder()
            .with_tenancy(self.tenancy.clone())
            .with_connect_timeout(connect_timeout)
            .with_timeout(connect_timeout.saturating_add(read_timeout))
            .with_answer_limit(MAX_RESPONSE)
            // Metadata services use plain HTTP. The settings check `endpoint`.
            .with_http_allowed()
            .build();
        let pool = SharedHttpConnector::new(Pool { transport, write_timeout: read_timeout / 20 * 19 });
        pools.push((timeouts, pool.clone()));
        pool
    }
}

#[derive(Debug)]
struct Pool {
    /// The SDK accepts no error before the first request.
    transport: Result<HttpTransport, TransportError>,
    /// Ends just before the SDK's time limit, which would discard the status of a response that stalls.
    write_timeout: Duration,
}

impl HttpConnector for Pool {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let transport = self.transport.clone();
        let write_timeout = self.write_timeout;
        // After a 5xx, the SDK tries to close the connection, and logs an error if it finds none. The pool closes broken ones
        // itself. `ReconnectMode` would not cover the clients of the metadata services.
        if let Some(capture) = request.extension::<CaptureSmithyConnection>() {
            capture.set_connection_retriever(|| {
                Some(ConnectionMetadata::builder().proxied(false).poison_fn(|| {}).build())
            });
        }
        HttpConnectorFuture::new(async move {
            let mut transport = transport.map_err(connector_error)?;
            let (head, body) =
                request.try_into_http1x().map_err(|error| ConnectorError::user(error.into()))?.into_parts();
            let body = ByteStream::new(body).collect().await.map_err(|error| ConnectorError::user(error.into()))?;
            let mut request = http::Request::from_parts(head, body.into_bytes());
            if is_write(&request) {
                request.extensions_mut().insert(OptionalBody);
                transport = transport.limited_to(write_timeout, MAX_RESPONSE);
            }
            let mut response = transport.send(request).await.map_err(connector_error)?;
            if response.status().is_success() && response.extensions().get::<CutBody>().is_some() {
                // The SDK accepts an empty body, but not a part of one.
                response.body_mut().clear();
                response.headers_mut().remove(http::header::CONTENT_LENGTH);
            }
            let response = response.map(SdkBody::from);
            HttpResponse::try_from(response).map_err(|error| ConnectorError::io(error.into()))
        })
    }
}

/// Returns whether a request writes logs or metrics. The status and the request ID are sufficient to confirm it.
fn is_write<B>(request: &http::Request<B>) -> bool {
    let target = request.headers().get("x-amz-target").and_then(|target| target.to_str().ok());
    let operation = target.unwrap_or(request.uri().path());
    operation.ends_with("PutLogEvents") || operation.ends_with("PutMetricData")
}

fn connector_error(error: TransportError) -> ConnectorError {
    match (error.kind(), error.reason()) {
        (TransportErrorKind::TimedOut, _) | (_, Some(TransportReason::ConnectTimeout)) => {
            ConnectorError::timeout(error.into())
        }
        (TransportErrorKind::Invalid, _) => ConnectorError::user(error.into()),
        _ => ConnectorError::io(error.into()),
    }
}

/// How far the service's clock was ahead of this machine's in the last response, in milliseconds.
#[derive(Debug, Clone, Default)]
pub(crate) struct Skew(Arc<AtomicI64>);

impl Skew {
    pub(crate) fn get(&self) -> TimeDelta {
        TimeDelta::milliseconds(self.0.load(Ordering::Relaxed))
    }

    fn update(&self, response: &HttpResponse, now: DateTime<Utc>) {
        let has = |name| response.headers().get(name).is_some();
        // Responses of proxies and caches do not hold the time of AWS.
        let is_aws = has("x-amzn-requestid") || has("x-amz-request-id");
        if let Some(date) = date(response).filter(|_| is_aws && !has("age")) {
            self.0.store((date - now).num_milliseconds(), Ordering::Relaxed);
        }
    }
}

/// Returns the time of the `date` header.
pub(crate) fn date(response: &HttpResponse) -> Option<DateTime<Utc>> {
    parse_date(response.headers().get("date")?.trim())
}

/// Wraps an HTTP client: records the service's clock, limits the size of responses, and removes the session token from
/// them. AWS repeats it in errors about signatures, and the SDK would log it.
#[derive(Debug)]
pub(crate) struct GuardedClient {
    pub(crate) client: SharedHttpClient,
    pub(crate) clock: SdkClock,
    pub(crate) skew: Skew,
}

impl HttpClient for GuardedClient {
    fn http_connector(&self, settings: &HttpConnectorSettings, components: &RuntimeComponents) -> SharedHttpConnector {
        let inner = self.client.http_connector(settings, components);
        SharedHttpConnector::new(GuardedConnector { inner, clock: self.clock.clone(), skew: self.skew.clone() })
    }
}

#[derive(Debug)]
struct GuardedConnector {
    inner: SharedHttpConnector,
    clock: SdkClock,
    skew: Skew,
}

impl HttpConnector for GuardedConnector {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let token = request.headers().get(TOKEN).map(str::to_owned);
        let response = self.inner.call(request);
        let (clock, skew) = (self.clock.clone(), self.skew.clone());
        HttpConnectorFuture::new(async move {
            let mut response = response.await?;
            skew.update(&response, clock.0.system_time());
            let body = read(std::mem::replace(response.body_mut(), SdkBody::taken())).await?;
            *response.body_mut() = SdkBody::from(match token {
                Some(token) if !response.status().is_success() => masked(body, &token),
                _ => body,
            });
            Ok(response)
        })
    }
}

async fn read(body: SdkBody) -> Result<Vec<u8>, ConnectorError> {
    let mut stream = ByteStream::new(body);
    let mut bytes = Vec::new();
    while let Some(chunk) = stream.next().await {
        bytes.extend_from_slice(&chunk.map_err(|error| ConnectorError::io(error.into()))?);
        if bytes.len() > MAX_RESPONSE {
            return Err(ConnectorError::io(format!("the response has more than {MAX_RESPONSE} bytes").into()));
        }
    }
    Ok(bytes)
}

/// Replaces `secret` by as many asterisks: in CBOR, the length of a text precedes it.
fn masked(mut body: Vec<u8>, secret: &str) -> Vec<u8> {
    let secret = secret.as_bytes();
    let mut start = 0;
    while let Some(window) = body.get_mut(start..start + secret.len()).filter(|_| !secret.is_empty()) {
        if window == secret {
            window.fill(b'*');
            start += secret.len();
        } else {
            start += 1;
        }
    }
    body
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masks_every_copy_of_a_token_without_changing_the_length() {
        for (body, expected) in [
            (&b"\xa1gmessagefs3cret\xff"[..], &b"\xa1gmessagef******\xff"[..]),
            (b"s3crets3cret s3cre", b"************ s3cre"),
            (b"ss3cret", b"s******"),
            (b"", b""),
        ] {
            assert_eq!(masked(body.to_vec(), "s3cret"), expected);
        }
        assert_eq!(masked(b"abc".to_vec(), ""), b"abc");
    }
}
