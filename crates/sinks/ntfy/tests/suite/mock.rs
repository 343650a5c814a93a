//! An ntfy server with its default limits: <https://docs.ntfy.sh/publish/#limitations>.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_testkit::acceptance::Channel;
use tidegate_testkit::server;

pub(crate) const TOKEN: &str = "tk_s3cret-t0ken-of-the-user";
pub(crate) const TOPIC: &str = "alerts-x7Kq2";

pub(crate) fn channel() -> Channel {
    Channel::new(respond).without_edits()
}

/// Returns an error. Its code begins with the status.
pub(crate) fn error(code: u16) -> Response<Bytes> {
    server::json(code / 100, &json!({ "code": code, "http": code / 100, "error": "an error" }))
}

fn respond(channel: &Channel, request: &Request<Bytes>) -> Response<Bytes> {
    let body: Value = serde_json::from_slice(request.body()).expect("JSON");
    if channel.is_revoked() || request.headers()["authorization"] != format!("Bearer {TOKEN}") {
        return error(40_101);
    }
    if body["topic"] != TOPIC {
        return error(40_301);
    }
    if !matches!(body["priority"].as_u64(), Some(1..=5)) {
        return error(40_007);
    }
    let text = |key: &str| body[key].as_str().expect("a text");
    channel.check(request.uri().path() == "/", "JSON is posted to the root");
    channel.check(request.body().len() <= 8_192, "a request has at most 8,192 bytes");
    channel.check(text("message").len() <= 4_095, "a message has at most 4,095 bytes");
    channel.check(body["markdown"].is_null(), "the text has no markup");
    channel.check(body["actions"].as_array().expect("actions").len() <= 3, "a message has at most 3 actions");
    channel.check_length("the sequence ID", text("sequence_id"), 64);
    channel.check(!text("sequence_id").contains('.'), "the sequence ID has no dot");
    let id = channel.post(&format!("{}\n{}", text("title"), text("message")));
    server::json(200, &json!({ "id": id.to_string(), "event": "message" }))
}
