//! Signature Version 4, errors and headers of AWS, for the mocks of its services.

use std::fmt::Write as _;

use bytes::Bytes;
use chrono::{DateTime, NaiveDateTime, TimeDelta, Utc};
use hmac_sha256::{HMAC, Hash};
use http::{Request, Response};

use super::http::{header, with_header};

/// The accepted difference between the clocks of client and service. AWS documents it for most services.
const TOLERANCE: TimeDelta = TimeDelta::minutes(5);

/// An error of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Failure {
    pub(super) code: &'static str,
    pub(super) message: String,
}

impl Failure {
    pub(super) fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

pub(super) fn fail<T>(code: &'static str, message: impl Into<String>) -> Result<T, Failure> {
    Err(Failure::new(code, message))
}

/// Creates a response with the headers that all services set.
pub(super) fn response(status: u16, content_type: &str, body: impl Into<Bytes>) -> Response<Bytes> {
    let response = with_header(crate::server::text(status, body), "content-type", content_type);
    with_header(response, "x-amzn-requestid", "6a0f1c52-7b3d-4e19-8c44-5f2a9d0b1e37")
}

/// Adds the time to wait after a throttled request, in milliseconds.
pub(super) fn with_retry_after(response: Response<Bytes>, wait: Option<u64>) -> Response<Bytes> {
    match wait {
        Some(wait) => with_header(response, "x-amz-retry-after", &wait.to_string()),
        None => response,
    }
}

/// The parts of an `authorization` header.
struct Authorization<'a> {
    key_id: &'a str,
    /// Date, region, service and `aws4_request`.
    scope: &'a str,
    headers: &'a str,
    signature: &'a str,
}

impl<'a> Authorization<'a> {
    fn parse(header: &'a str) -> Option<Self> {
        let mut parts = header.strip_prefix("AWS4-HMAC-SHA256 ")?.split(',').map(str::trim);
        let (key_id, scope) = parts.next()?.strip_prefix("Credential=")?.split_once('/')?;
        let headers = parts.next()?.strip_prefix("SignedHeaders=")?;
        Some(Self { key_id, scope, headers, signature: parts.next()?.strip_prefix("Signature=")? })
    }
}

/// Checks that `request` is signed for `service` with the key `key_id` and its `secret`, at about `now`.
pub(super) fn check_signature(
    request: &Request<Bytes>,
    (key_id, secret): (&str, &str),
    service: &str,
    now: DateTime<Utc>,
) -> Result<(), Failure> {
    let Some(authorization) = Authorization::parse(header(request, "authorization")) else {
        return fail("MissingAuthenticationToken", "Missing Authentication Token");
    };
    if authorization.key_id != key_id {
        return fail("InvalidClientTokenId", "The security token included in the request is invalid.");
    }
    let date = header(request, "x-amz-date");
    let Ok(at) = NaiveDateTime::parse_from_str(date, "%Y%m%dT%H%M%SZ") else {
        return fail("IncompleteSignature", format!("Date must be in ISO-8601 'basic format'. Got '{date}'."));
    };
    if (at.and_utc() - now).abs() > TOLERANCE {
        let error = if at.and_utc() < now { "expired" } else { "not yet current" };
        let now = now.format("%Y%m%dT%H%M%SZ");
        return fail("SignatureDoesNotMatch", format!("Signature {error}: {date} is too far from {now} (5 min.)"));
    }
    let scope: Vec<&str> = authorization.scope.split('/').collect();
    let [day, region, scoped_service, "aws4_request"] = scope[..] else {
        return fail("IncompleteSignature", "Credential should be scoped to a valid service.");
    };
    if scoped_service != service {
        let message = format!("Credential should be scoped to correct service: '{service}'.");
        return fail("SignatureDoesNotMatch", message);
    }
    let canonical = hex::encode(canonical_hash(request, &authorization));
    let text = format!("AWS4-HMAC-SHA256\n{date}\n{}\n{canonical}", authorization.scope);
    if sign(&text, secret, [day, region, service]) != authorization.signature {
        let message = "The request signature we calculated does not match the signature you provided.";
        return fail("SignatureDoesNotMatch", message);
    }
    Ok(())
}

/// Signs `text` with a key derived for a scope: day, region and service.
fn sign(text: &str, secret: &str, [day, region, service]: [&str; 3]) -> String {
    let key = HMAC::mac(day, format!("AWS4{secret}"));
    let key = [region, service, "aws4_request"].iter().fold(key, |key, part| HMAC::mac(part, key));
    hex::encode(HMAC::mac(text, key))
}

fn canonical_hash(request: &Request<Bytes>, authorization: &Authorization<'_>) -> [u8; 32] {
    let uri = request.uri();
    let mut text = format!("{}\n{}\n{}\n", request.method(), uri.path(), uri.query().unwrap_or_default());
    for name in authorization.headers.split(';') {
        let values: Vec<&str> =
            request.headers().get_all(name).iter().filter_map(|value| value.to_str().ok()).collect();
        // A request that was not sent over a connection has no `host` header yet.
        let value = match uri.authority() {
            Some(authority) if name == "host" && values.is_empty() => authority.to_string(),
            _ => values.join(",").trim().to_owned(),
        };
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{name}:{value}");
    }
    let _ = write!(text, "\n{}\n{}", authorization.headers, hex::encode(Hash::hash(request.body())));
    Hash::hash(text.as_bytes())
}
