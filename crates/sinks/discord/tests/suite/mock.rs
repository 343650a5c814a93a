//! Discord's webhooks with their limits: <https://discord.com/developers/docs/resources/webhook>.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_testkit::acceptance::Channel;
use tidegate_testkit::server;

pub(crate) const TOKEN: &str = "s3cret-t0ken-of-the-webhook";

pub(crate) fn discord() -> Channel {
    Channel::new(respond)
}

pub(crate) fn error(status: u16, code: u32) -> Response<Bytes> {
    server::json(status, &json!({ "code": code, "message": "An error" }))
}

fn respond(channel: &Channel, request: &Request<Bytes>) -> Response<Bytes> {
    let client = request.headers()["user-agent"].as_bytes();
    channel.check(client.starts_with(b"DiscordBot ("), "the user agent is `DiscordBot (url, version)`");
    let path = request.uri().path().strip_prefix(&format!("/api/v10/webhooks/42/{TOKEN}"));
    let Some(path) = path.filter(|_| !channel.is_revoked()) else { return error(401, 50_027) };
    let waits = request.uri().query().is_some_and(|query| query.split('&').any(|pair| pair == "wait=true"));
    let id = match (request.method().as_str(), path.strip_prefix("/messages/").map(str::parse)) {
        ("GET", None) => 42,
        ("POST", None) if waits => channel.post(&read(channel, request)),
        ("PATCH", Some(Ok(id))) if channel.edit(id, &read(channel, request)) => id,
        ("PATCH", Some(_)) => return error(404, 10_008),
        _ => return error(405, 0),
    };
    server::json(200, &json!({ "id": id.to_string() }))
}

/// Checks the limits of a message, and returns its text.
fn read(channel: &Channel, request: &Request<Bytes>) -> String {
    let body: Value = serde_json::from_slice(request.body()).expect("JSON");
    channel.check(body["allowed_mentions"] == json!({ "parse": [] }), "each post and edit disables mentions");
    let embed = &body["embeds"][0];
    let fields = embed["fields"].as_array().expect("fields");
    channel.check(fields.len() <= 25, "an embed has at most 25 fields");
    let mut parts = vec![("the description", text(&embed["description"]), 4_096)];
    for field in fields {
        let is_blank = [&field["name"], &field["value"]].into_iter().any(|part| text(part).trim().is_empty());
        channel.check(!is_blank, "a field has a name and a value");
        parts.push(("the name of a field", text(&field["name"]), 256));
        parts.push(("the value of a field", text(&field["value"]), 1_024));
    }
    parts.push(("the footer", text(&embed["footer"]["text"]), 2_048));
    let total: usize = parts.iter().map(|(name, text, limit)| channel.check_length(name, text, *limit)).sum();
    channel.check(total <= 6_000, "an embed has at most 6,000 characters");
    let content = text(&body["content"]);
    channel.check_length("the content", content, 2_000);
    parts.iter().fold(content.to_owned(), |all, (_, text, _)| format!("{all}\n{text}"))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
