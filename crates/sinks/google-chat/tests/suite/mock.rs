//! The webhook of a space with its limits.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_testkit::acceptance::Channel;
use tidegate_testkit::server;

pub(crate) const TOKEN: &str = "s3cret-t0ken-of-the-webhook";

pub(crate) fn channel() -> Channel {
    Channel::new(respond).without_edits()
}

pub(crate) fn error(status: u16, message: &str) -> Response<Bytes> {
    server::json(status, &json!({ "error": { "code": status, "message": message } }))
}

fn respond(channel: &Channel, request: &Request<Bytes>) -> Response<Bytes> {
    let options = request.uri().query().and_then(|query| query.strip_prefix(&format!("key=k&token={TOKEN}")));
    let Some(options) = options.filter(|_| !channel.is_revoked()) else {
        return error(403, "The caller does not have permission");
    };
    let body: Value = serde_json::from_slice(request.body()).expect("JSON");
    let Some(text) = body["text"].as_str() else { return error(400, "Message cannot be empty.") };
    channel.check(request.body().len() <= 32_000, "a message has at most 32,000 bytes");
    channel.check(!text.contains('<'), "the text has no mention and no link");
    let is_reply = options == "&messageReplyOption=REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD";
    channel.check(is_reply == body["thread"]["threadKey"].is_string(), "a thread has a key and the reply option");
    let widgets = body["cardsV2"][0]["card"]["sections"][0]["widgets"].as_array().expect("widgets");
    channel.check(widgets.len() <= 100, "a card has at most 100 widgets");
    channel.check(widgets.iter().all(|widget| widget["buttonList"]["buttons"] != json!([])), "a list has buttons");
    let mut lines = vec![text.to_owned()];
    for html in widgets.iter().filter_map(|widget| widget["textParagraph"]["text"].as_str()) {
        let line = ["<b>", "</b>", "<i>", "</i>", "<br>", "<code>", "</code>"]
            .iter()
            .fold(html.to_owned(), |html, tag| html.replace(tag, ""));
        channel.check(!line.contains('<'), "a paragraph has no other tags");
        lines.push(line);
    }
    let id = channel.post(&lines.join("\n"));
    server::json(200, &json!({ "name": format!("spaces/AAA/messages/{id}") }))
}
