//! Reads the responses to export requests: <https://opentelemetry.io/docs/specs/otlp/#otlphttp-response>.

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::header::CONTENT_TYPE;
use http::{Response, StatusCode};
use tidegate_http::{TransportError, TransportReason, Verdict, excerpt, failure, is_web_page, rejection};
use tidegate_sink::{Reason, SinkError, SinkErrorKind};

use crate::payload::Signal;
use crate::protobuf::{read_bytes, read_number};

pub(crate) const PROTOBUF: &str = "application/x-protobuf";
const SERVICE: &str = "the OTLP endpoint";
const USE_HTTP_PORT: &str = "use the port for HTTP, not for gRPC: usually 4318 instead of 4317";
/// The status with which Loki discards a request while the ingestion of a tenant is blocked.
const BLOCKED: u16 = 260;

/// The meaning of a response.
#[derive(Debug)]
pub(crate) enum Reply {
    Accepted,
    /// A partial success, which does not name the rejected items. Without any, the message is a warning.
    Partial {
        rejected: u64,
        message: String,
    },
    TooLarge(Reason),
    Rejected(Reason),
    /// The status 400, with which Prometheus also answers samples that it already has.
    BadRequest(Reason),
    /// The path of the signal does not exist, or is closed to this client.
    Refused(StatusCode, SinkError),
    Failed(SinkError),
}

impl Reply {
    pub(crate) fn read(mut response: Response<Bytes>, signal: Signal, secrets: &[&str], now: DateTime<Utc>) -> Self {
        let status = response.status();
        let content_type = response.headers().get(CONTENT_TYPE);
        let is_protobuf = content_type.is_some_and(|value| value.as_bytes().starts_with(PROTOBUF.as_bytes()));
        let is_blocked = status == BLOCKED;
        let mut rejected = 0;
        if is_protobuf {
            let mut body: &[u8] = response.body();
            if status.is_success() && !is_blocked {
                body = read_bytes(body, 1).unwrap_or_default();
                rejected = read_number(body, 1).unwrap_or(0);
            }
            // A partial success and a `google.rpc.Status` have their message in the same field.
            *response.body_mut() = Bytes::copy_from_slice(read_bytes(body, 2).unwrap_or_default());
        }
        let reason = || {
            let message = format!("{SERVICE} returned {status} for a request with this event");
            rejection(message, &response, secrets)
        };
        let error = |kind| failure(kind, SERVICE, &response, secrets, now);
        match Verdict::of(status) {
            Verdict::Accepted if is_blocked => Self::Failed(
                error(SinkErrorKind::Misconfigured).with_advice("Loki blocks the ingestion of this tenant"),
            ),
            Verdict::Accepted if is_protobuf && (rejected > 0 || !response.body().is_empty()) => {
                Self::Partial { rejected, message: excerpt(&response, secrets) }
            }
            Verdict::Accepted if is_web_page(&response) => {
                let context = format!("{SERVICE} returned a web page; check `endpoint`");
                Self::Failed(SinkError::new(SinkErrorKind::Unconfirmed, context))
            }
            Verdict::Accepted => Self::Accepted,
            Verdict::Rejected if status == StatusCode::PAYLOAD_TOO_LARGE => Self::TooLarge(reason()),
            Verdict::Rejected if status == StatusCode::BAD_REQUEST => Self::BadRequest(reason()),
            // Loki may have stored the valid events of a rejected request, so it can receive them twice.
            Verdict::Failed(SinkErrorKind::Unavailable) if is_protobuf && is_final(status) => Self::Rejected(reason()),
            Verdict::Rejected if status != StatusCode::UNSUPPORTED_MEDIA_TYPE => Self::Rejected(reason()),
            Verdict::Rejected => Self::Failed(error(SinkErrorKind::Misconfigured).with_advice(USE_HTTP_PORT)),
            Verdict::Failed(kind) if status == StatusCode::NOT_FOUND => {
                let advice = format!("check `endpoint`, or {}", without(signal));
                Self::Refused(status, error(kind).with_advice(&advice))
            }
            Verdict::Failed(kind @ SinkErrorKind::Unauthorized) => {
                Self::Refused(status, error(kind).with_advice("check `headers`, or `username` and `password`"))
            }
            Verdict::Failed(kind) if status == StatusCode::METHOD_NOT_ALLOWED => Self::Refused(status, error(kind)),
            // The proxy has passed the request on.
            Verdict::Failed(_) if status == StatusCode::GATEWAY_TIMEOUT => {
                Self::Failed(error(SinkErrorKind::Unconfirmed))
            }
            Verdict::Failed(kind) => Self::Failed(error(kind)),
        }
    }
}

/// Returns the rejection of an event by an endpoint that supports only the other signal.
pub(crate) fn unsupported(signal: Signal, status: StatusCode) -> Reply {
    let is_denied = matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN);
    let grant =
        if is_denied { format!("allow the credentials to write {}, or ", signal.name()) } else { String::new() };
    Reply::Rejected(Reason::new(format!(
        "{SERVICE} returns {status} for {}; {grant}{}",
        signal.path(),
        without(signal)
    )))
}

/// Returns the setting that stops the requests for a signal.
fn without(signal: Signal) -> &'static str {
    match signal {
        Signal::Logs => "set `source = [\"metrics\"]`, because issues and notifications are sent as logs too",
        Signal::Metrics => "remove \"metrics\" from `source`",
    }
}

/// Converts the error of a request without a response.
pub(crate) fn no_response(error: TransportError) -> SinkError {
    if error.reason() != Some(TransportReason::Http2) {
        return error.into();
    }
    SinkError::new(SinkErrorKind::Misconfigured, format!("{SERVICE} accepts only HTTP/2")).with_advice(USE_HTTP_PORT)
}

/// Returns whether OTLP forbids a retry. This applies to the errors of the server itself, not to those of a proxy.
fn is_final(status: StatusCode) -> bool {
    status.is_server_error() && !matches!(status.as_u16(), 502..=504)
}
