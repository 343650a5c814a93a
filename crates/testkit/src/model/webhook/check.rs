//! The requirements of the specification.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};
use hmac_sha256::HMAC;
use http::Request;
use serde_json::Value;

use super::WebhookMessage;
use crate::model::http::header;

/// The maximum age of a signature.
const TOLERANCE: TimeDelta = TimeDelta::minutes(5);
/// The largest batch that the sink sends with its defaults, in bytes. A single item may be larger.
const LARGE: usize = 512 * 1024;

/// A violation of the specification.
#[derive(Debug)]
pub(super) struct Invalid(pub(super) String);

fn invalid<T>(error: impl Into<String>) -> Result<T, Invalid> {
    Err(Invalid(error.into()))
}

/// A request with the required headers.
pub(super) struct SignedRequest<'a> {
    id: &'a str,
    timestamp: &'a str,
    signatures: &'a str,
    body: &'a [u8],
}

impl<'a> SignedRequest<'a> {
    pub(super) fn read(request: &'a Request<Bytes>) -> Result<Self, Invalid> {
        let required = |name: &str| match header(request, name) {
            "" => invalid(format!("the header {name} is missing")),
            value => Ok(value),
        };
        let content_type = required("content-type")?;
        if content_type != "application/json" {
            return invalid(format!("the content type is {content_type}"));
        }
        let (id, timestamp) = (required("webhook-id")?, required("webhook-timestamp")?);
        if id.contains('.') || id.len() > 255 {
            return invalid(format!("the id {id} contains a full stop or is longer than 255 bytes"));
        }
        if !timestamp.bytes().all(|byte| byte.is_ascii_digit()) {
            return invalid(format!("the timestamp {timestamp} is not in whole seconds"));
        }
        Ok(Self { id, timestamp, signatures: required("webhook-signature")?, body: request.body() })
    }

    pub(super) fn is_signed_by(&self, secrets: &[String]) -> bool {
        secrets.iter().any(|secret| {
            let key = secret.strip_prefix("whsec_").and_then(|encoded| STANDARD.decode(encoded).ok());
            let Some(key) = key else { return false };
            let content = [self.id.as_bytes(), self.timestamp.as_bytes(), self.body].join(&b'.');
            let expected = format!("v1,{}", STANDARD.encode(HMAC::mac(content, key)));
            self.signatures.split(' ').any(|signature| signature == expected)
        })
    }

    pub(super) fn check_age(&self, now: DateTime<Utc>) -> Result<(), Invalid> {
        let at = self.timestamp.parse().ok().and_then(|seconds| DateTime::from_timestamp(seconds, 0));
        match at {
            Some(at) if (now - at).abs() <= TOLERANCE => Ok(()),
            _ => invalid(format!("signed at {}, but the time is {}", self.timestamp, now.timestamp())),
        }
    }
}

pub(super) fn message(signed: &SignedRequest<'_>) -> Result<WebhookMessage, Invalid> {
    let Ok(body) = serde_json::from_slice::<Value>(signed.body) else { return invalid("the body is not JSON") };
    let text = |name: &str| body[name].as_str().unwrap_or_default().to_owned();
    let (kind, timestamp, data) = (text("type"), text("timestamp"), body["data"].clone());
    let is_name =
        |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !kind.split('.').all(is_name) {
        return invalid(format!("invalid type {kind:?}"));
    }
    if DateTime::parse_from_rfc3339(&timestamp).is_err() {
        return invalid(format!("invalid timestamp {timestamp:?}"));
    }
    if !data.is_object() {
        return invalid(format!("the data of {kind} is not an object"));
    }
    let is_closed = data["state"] == "closed";
    if kind.starts_with("issue.") && is_closed != (kind == "issue.closed") {
        return invalid(format!("{kind} with another state: {data}"));
    }
    let items = items(&data);
    if signed.body.len() > LARGE && items.len() > 1 {
        return invalid(format!("{} bytes in a batch of {}", signed.body.len(), items.len()));
    }
    if items.iter().any(|item| item["id"].as_str().is_none_or(str::is_empty)) {
        return invalid(format!("an item of {kind} has no id"));
    }
    Ok(WebhookMessage { id: signed.id.to_owned(), r#type: kind, timestamp, data })
}

/// Returns the items of a batch of logs or metrics.
pub(super) fn items(data: &Value) -> Vec<&Value> {
    ["logs", "metrics"].iter().filter_map(|name| data[name].as_array()).flatten().collect()
}
