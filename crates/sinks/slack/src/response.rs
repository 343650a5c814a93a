//! Interprets Slack's responses.

use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Response, StatusCode};
use serde::Deserialize;
use serde_json::Value;
use tidegate_http::{Verdict, excerpt, failure, is_web_page, masked, rejection, url_secrets};
use tidegate_sink::{Reason, SinkError, SinkErrorKind};

use crate::error_code::{Class, classify, webhook_advice};

/// The wait after `message_limit_exceeded`, a limit of the whole workspace, if Slack sends no `Retry-After`.
const WORKSPACE_LIMIT_WAIT: Duration = Duration::from_mins(1);

/// The longest list of scopes in a message, in characters.
const MAX_SCOPES: usize = 200;

/// A method of Slack's Web API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Method {
    Post,
    Update,
    History,
    AuthTest,
    Connect,
}

/// The meaning of a response.
#[derive(Debug)]
pub(crate) enum Reply {
    /// Slack applied the request.
    Ok(Box<Body>),
    /// The message can no longer be edited.
    NotEditable(Reason),
    /// Slack does not accept the layout, but may accept another.
    InvalidLayout(Reason),
    /// Slack will never accept the message.
    Rejected(Reason),
    /// The request failed and may succeed later.
    Failed(SinkError),
}

/// The body of a response, as far as it is used.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Body {
    ok: Option<bool>,
    error: Option<String>,
    needed: Option<String>,
    provided: Option<String>,
    pub(crate) channel: Option<String>,
    pub(crate) ts: Option<String>,
    pub(crate) messages: Vec<HistoryMessage>,
    pub(crate) response_metadata: Option<ResponseMetadata>,
    pub(crate) team: Option<String>,
    pub(crate) user: Option<String>,
    pub(crate) url: Option<String>,
}

/// A message in a channel's history.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct HistoryMessage {
    pub(crate) ts: String,
    pub(crate) metadata: Value,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ResponseMetadata {
    pub(crate) next_cursor: String,
}

impl Body {
    fn parse(response: &Response<Bytes>) -> Self {
        serde_json::from_slice(response.body()).unwrap_or_default()
    }
}

/// Interprets the response to `method`. Masks `token` in messages.
pub(crate) fn interpret(method: Method, response: &Response<Bytes>, token: &str, now: DateTime<Utc>) -> Reply {
    let status = response.status();
    let body = Body::parse(response);
    match (body.ok, &body.error) {
        (Some(true), _) if status.is_success() => return Reply::Ok(Box::new(body)),
        // An error code is more specific than a 4xx. For 429 and 5xx, the status decides.
        (Some(false), Some(code))
            if status.is_success() || (status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS) =>
        {
            return interpret_error(method, code, &body, response, token, now);
        }
        _ => {}
    }
    let failed = |kind, service| Reply::Failed(failure(kind, service, response, &[token], now));
    match Verdict::of(status) {
        Verdict::Accepted => failed(SinkErrorKind::Unconfirmed, "something other than Slack"),
        Verdict::Rejected => Reply::Rejected(rejection(format!("Slack returned {status}"), response, &[token])),
        // Slack never returns 410 itself: the address or a proxy is wrong.
        Verdict::Failed(SinkErrorKind::Gone) => failed(SinkErrorKind::Misconfigured, "Slack"),
        Verdict::Failed(kind) => failed(kind, "Slack"),
    }
}

fn interpret_error(
    method: Method,
    code: &str,
    body: &Body,
    response: &Response<Bytes>,
    token: &str,
    now: DateTime<Utc>,
) -> Reply {
    let is_code = code.len() <= 100 && code.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let shown = if is_code { masked(code, &[token]) } else { "an invalid error code".to_owned() };
    let rejected = || {
        let subject = match method {
            Method::Post => "the message",
            Method::Update => "the edit",
            Method::History => "the search of the channel",
            Method::AuthTest => "the token",
            Method::Connect => "the connection for the buttons",
        };
        rejection(format!("Slack rejected {subject}: {shown}"), response, &[token])
    };
    let (class, advice) = classify(method, code);
    let kind = match class {
        Class::Failed(kind) | Class::TokenRefused(kind) => kind,
        Class::NotEditable => return Reply::NotEditable(rejected()),
        Class::InvalidLayout => return Reply::InvalidLayout(rejected()),
        Class::Rejected => return Reply::Rejected(rejected()),
    };
    let mut error = SinkError::new(kind, format!("Slack returned {shown}"));
    if code == "missing_scope" {
        let scopes = |scopes: &Option<String>| quoted(scopes.as_deref(), MAX_SCOPES, token);
        let (needed, provided) = (scopes(&body.needed), scopes(&body.provided));
        error = error.with_advice(&format!("the token lacks the scope {needed} (it has {provided})"));
    }
    if !advice.is_empty() {
        error = error.with_advice(advice);
    }
    let default_wait = (code == "message_limit_exceeded").then_some(WORKSPACE_LIMIT_WAIT);
    Reply::Failed(match tidegate_http::retry_after(response, now).or(default_wait) {
        Some(wait) => error.with_retry_after(wait).with_advice(&format!("retry after {} s", wait.as_secs())),
        None => error,
    })
}

/// Returns a text of Slack's response for a message: at most `limit` characters, with `token` masked and without control
/// characters. `?` if there is none.
pub(crate) fn quoted(text: Option<&str>, limit: usize, token: &str) -> String {
    let text: String = text.unwrap_or("?").chars().filter(|letter| !letter.is_control()).collect();
    // Masked before it is cut, so that no part of the token is left at the end.
    masked(&text, &[token]).chars().take(limit).collect()
}

/// Returns whether Slack refuses every request with the token. The error is then unrelated to the method.
pub(crate) fn refuses_token(response: &Response<Bytes>) -> bool {
    let code = Body::parse(response).error.unwrap_or_default();
    matches!(classify(Method::AuthTest, &code).0, Class::TokenRefused(_))
}

/// Returns whether the token can read the metadata of messages. Without it, a search without result proves nothing.
pub(crate) fn shows_metadata(response: &Response<Bytes>) -> bool {
    scopes(response).is_none_or(|mut scopes| scopes.any(|scope| scope == "metadata.message:read"))
}

/// Returns the scopes of the token, if Slack lists them.
pub(crate) fn scopes(response: &Response<Bytes>) -> Option<impl Iterator<Item = &str>> {
    let scopes = response.headers().get("x-oauth-scopes")?.to_str().ok()?;
    Some(scopes.split(',').map(str::trim))
}

/// Returns whether the cursor of a search is not, or no longer, valid.
pub(crate) fn has_invalid_cursor(response: &Response<Bytes>) -> bool {
    Body::parse(response).error.as_deref() == Some("invalid_cursor")
}

/// Interprets the response of an incoming webhook: a status and a plain-text code.
pub(crate) fn interpret_webhook(response: &Response<Bytes>, url: &str, now: DateTime<Utc>) -> Reply {
    let service = "Slack's webhook";
    let secrets = url_secrets(url);
    let secrets: Vec<&str> = secrets.iter().map(String::as_str).collect();
    let failed = |kind| failure(kind, service, response, &secrets, now);
    if let Some(advice) = webhook_advice(response) {
        // Without the `Retry-After` time: a retry does not help.
        let context = format!("{service} returned {}; {advice}", describe(response, url));
        return Reply::Failed(SinkError::new(SinkErrorKind::Misconfigured, context));
    }
    match Verdict::of(response.status()) {
        // The address may be that of the Web API, which reports errors with the status 200.
        Verdict::Accepted if is_web_page(response) || Body::parse(response).ok == Some(false) => {
            Reply::Failed(failed(SinkErrorKind::Unconfirmed))
        }
        Verdict::Accepted => Reply::Ok(Box::default()),
        Verdict::Failed(kind) => Reply::Failed(failed(kind)),
        Verdict::Rejected => {
            let reason = rejection(format!("{service} returned {}", response.status()), response, &secrets);
            match response.body().trim_ascii() {
                b"invalid_payload" | b"too_many_attachments" | b"invalid_blocks" | b"invalid_attachments" => {
                    Reply::InvalidLayout(reason)
                }
                _ => Reply::Rejected(reason),
            }
        }
    }
}

/// Returns the status and body of a webhook's response for messages.
pub(crate) fn describe(response: &Response<Bytes>, url: &str) -> String {
    let secrets = url_secrets(url);
    let secrets: Vec<&str> = secrets.iter().map(String::as_str).collect();
    match excerpt(response, &secrets) {
        excerpt if excerpt.is_empty() => response.status().to_string(),
        excerpt => format!("{} ({excerpt})", response.status()),
    }
}
