//! The webhook of a workflow with its limits. It accepts any card; an invalid one is a violation.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_testkit::acceptance::Channel;
use tidegate_testkit::server;

pub(crate) const TOKEN: &str = "s3cret-signature-of-the-workflow";

pub(crate) fn channel() -> Channel {
    Channel::new(respond).without_edits()
}

pub(crate) fn error(status: u16, code: &str) -> Response<Bytes> {
    server::json(status, &json!({ "error": { "code": code, "message": "An error" } }))
}

fn respond(channel: &Channel, request: &Request<Bytes>) -> Response<Bytes> {
    if channel.is_revoked() || request.uri().query() != Some(&format!("api-version=1&sig={TOKEN}")) {
        return error(401, "AuthorizationFailed");
    }
    if request.method() != "POST" {
        return error(400, "TriggerRequestMethodNotValid");
    }
    channel.check(!request.headers().contains_key("authorization"), "the signature is the only credential");
    channel.check(request.body().len() <= 28_000, "a message has at most 28 KB");
    let body: Value = serde_json::from_slice(request.body()).expect("JSON");
    let attachment = &body["attachments"][0];
    let is_attached =
        body["type"] == "message" && attachment["contentType"] == "application/vnd.microsoft.card.adaptive";
    channel.check(is_attached, "the card is an attachment of a message");
    channel.post(&read(channel, &attachment["content"]));
    server::text(202, "")
}

/// Checks a card, and returns its text.
fn read(channel: &Channel, card: &Value) -> String {
    channel.check(card["type"] == "AdaptiveCard" && card["version"] == "1.2", "the card has a type and a version");
    channel.check(card["msteams"]["entities"].is_null(), "the card mentions nobody");
    let mut text = String::new();
    for block in card["body"].as_array().expect("a body") {
        channel.check(block["type"] == "RichTextBlock", "no element renders Markdown");
        for run in block["inlines"].as_array().expect("text runs") {
            channel.check(run["type"] == "TextRun" && run["text"] != "", "a text run has a text");
            text.push_str(run["text"].as_str().expect("a text"));
        }
        text.push('\n');
    }
    text
}
