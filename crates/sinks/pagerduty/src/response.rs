//! Interprets PagerDuty's responses.

use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Response, StatusCode};
use serde_json::Value;
use tidegate_http::{Verdict, excerpt, failure, is_web_page, rejection};
use tidegate_sink::{Reason, SinkError, SinkErrorKind};

/// The wait after a 429 without `Retry-After`, as recommended in PagerDuty's documentation of rate limits.
const DEFAULT_WAIT: Duration = Duration::from_secs(30);

/// The meaning of a response.
#[derive(Debug)]
pub(crate) enum Reply {
    Accepted,
    /// The request is too large for PagerDuty or a proxy.
    TooLarge(Reason),
    /// PagerDuty will never accept the event.
    Rejected(Reason),
    /// The request failed and may succeed later.
    Failed(SinkError),
}

/// The body of a response, as far as it is used.
struct Body {
    status: String,
    /// The message and the errors. PagerDuty has no error codes.
    messages: Vec<String>,
}

impl Body {
    fn parse(response: &Response<Bytes>) -> Self {
        let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let errors = match &body["errors"] {
            Value::Array(errors) => errors.as_slice(),
            error => std::slice::from_ref(error),
        };
        let messages = std::iter::once(&body["message"]).chain(errors).filter_map(Value::as_str);
        let messages = messages.filter(|message| !message.is_empty()).map(str::to_owned).collect();
        Self { status: body["status"].as_str().unwrap_or_default().to_owned(), messages }
    }

    fn is_about_routing_key(&self) -> bool {
        self.messages.iter().any(|message| {
            let message = message.to_ascii_lowercase();
            message.contains("routing_key") || message.contains("routing key")
        })
    }

    /// Returns a response with the messages alone, or `response` itself if there are none.
    fn readable(&self, response: &Response<Bytes>) -> Response<Bytes> {
        if self.messages.is_empty() { response.clone() } else { Response::new(self.messages.join("; ").into()) }
    }
}

/// Interprets the response to an event. A 202 needs no body, and another 2xx must not report a failure.
pub(crate) fn interpret_event(response: &Response<Bytes>, key: &str, now: DateTime<Utc>) -> Reply {
    let is_success = response.status().is_success() && !is_web_page(response);
    let is_queued = response.status() == StatusCode::ACCEPTED;
    if is_success && (is_queued || Body::parse(response).status.is_empty()) {
        return Reply::Accepted;
    }
    interpret(response, key, now)
}

/// Like [`interpret_event`], for an event that opens no incident. Only PagerDuty's own rejection of the key proves that new
/// incidents fail too; a proxy can refuse one request for its content.
pub(crate) fn interpret_edit(response: &Response<Bytes>, key: &str, now: DateTime<Utc>) -> Reply {
    match interpret_event(response, key, now) {
        Reply::Failed(error) if !error.kind().backs_off() && !Body::parse(response).is_about_routing_key() => {
            Reply::Failed(error.of_edit())
        }
        other => other,
    }
}

/// Interprets `response`, and accepts only PagerDuty's own confirmation. Masks the routing key in messages.
pub(crate) fn interpret(response: &Response<Bytes>, key: &str, now: DateTime<Utc>) -> Reply {
    let (status, body) = (response.status(), Body::parse(response));
    let failed = |kind| failure(kind, "PagerDuty", response, &[key], now);
    let rejected = || rejection(format!("PagerDuty rejected the event: {status}"), &body.readable(response), &[key]);
    match Verdict::of(status) {
        Verdict::Accepted if body.status == "success" => Reply::Accepted,
        Verdict::Accepted => {
            let service = "something other than PagerDuty";
            Reply::Failed(failure(SinkErrorKind::Unconfirmed, service, response, &[key], now))
        }
        Verdict::Rejected if status == StatusCode::PAYLOAD_TOO_LARGE => Reply::TooLarge(rejected()),
        Verdict::Rejected if !body.is_about_routing_key() => Reply::Rejected(rejected()),
        Verdict::Rejected | Verdict::Failed(SinkErrorKind::Unauthorized) => {
            let error = failed(SinkErrorKind::Unauthorized);
            Reply::Failed(if body.is_about_routing_key() {
                invalid_routing_key(&error, &excerpt(&body.readable(response), &[key]))
            } else {
                error.with_advice("check `routing_key` and the proxy")
            })
        }
        Verdict::Failed(SinkErrorKind::Throttled) => {
            let error = failed(SinkErrorKind::Throttled);
            let wait = error.retry_after().unwrap_or(DEFAULT_WAIT);
            Reply::Failed(error.with_retry_after(wait))
        }
        // PagerDuty never returns these itself: the address or a proxy is wrong.
        Verdict::Failed(SinkErrorKind::Misconfigured | SinkErrorKind::Gone) => Reply::Failed(
            failed(SinkErrorKind::Misconfigured).with_advice("check `region` or `endpoint`, and the proxy"),
        ),
        Verdict::Failed(kind) => Reply::Failed(failed(kind)),
    }
}

fn invalid_routing_key(error: &SinkError, messages: &str) -> SinkError {
    let message = format!(
        "PagerDuty rejected the routing key ({messages}); copy the integration key of the service's Events API v2 \
         integration into `routing_key` again, and check `region`"
    );
    error.retry_after().into_iter().fold(SinkError::new(error.kind(), message), SinkError::with_retry_after)
}
