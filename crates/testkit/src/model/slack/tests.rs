use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};

use super::SlackService;
use crate::ManualClock;

const CHANNEL: &str = "C0TIDE00001";
const JSON: &str = "application/json; charset=utf-8";
const FORM: &str = "application/x-www-form-urlencoded";

fn slack() -> (SlackService, ManualClock) {
    let clock = ManualClock::new();
    (SlackService::new(CHANNEL, "xoxb-1").with_clock(clock.clone()), clock)
}

/// Calls a method as documented: with JSON where Slack accepts it.
fn call(slack: &SlackService, path: &str, body: &Value) -> (u16, Value, Response<Bytes>) {
    if path.contains("chat.") || path.contains("/services/") {
        return send(slack, path, JSON, &body.to_string());
    }
    send(slack, path, FORM, &form(body))
}

fn form(body: &Value) -> String {
    let fields = body.as_object().expect("an object").iter().map(|(name, value)| {
        let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let encoded: Vec<String> = value.bytes().map(|byte| format!("%{byte:02x}")).collect();
        format!("{name}={}", encoded.concat())
    });
    fields.collect::<Vec<_>>().join("&")
}

fn send(slack: &SlackService, path: &str, content_type: &str, body: &str) -> (u16, Value, Response<Bytes>) {
    let request = Request::post(format!("https://slack.example{path}"))
        .header("authorization", "Bearer xoxb-1")
        .header("content-type", content_type)
        .body(Bytes::from(body.to_owned()))
        .expect("a request");
    let response = slack.answer(&request);
    let body = serde_json::from_slice(response.body()).unwrap_or(Value::Null);
    (response.status().as_u16(), body, response)
}

fn message(text: &str, id: &str, colour: &str) -> Value {
    json!({
        "channel": CHANNEL, "text": text, "blocks": [], "attachments": [{ "color": colour }],
        "metadata": { "event_type": "x", "event_payload": { "id": id } },
    })
}

fn post(slack: &SlackService, id: &str) -> String {
    let response = call(slack, "/api/chat.postMessage", &message("Warning", id, "#daa038")).1;
    assert_eq!((&response["ok"], &response["channel"]), (&json!(true), &json!(CHANNEL)));
    response["ts"].as_str().expect("a ts").to_owned()
}

fn history(slack: &SlackService, arguments: &Value) -> Value {
    let mut body = json!({ "channel": CHANNEL, "include_all_metadata": true });
    body.as_object_mut().expect("an object").extend(arguments.as_object().expect("an object").clone());
    call(slack, "/conversations.history", &body).1
}

fn ids(page: &Value) -> Vec<&str> {
    let messages = page["messages"].as_array().expect("messages");
    messages.iter().map(|message| message["metadata"]["event_payload"]["id"].as_str().unwrap_or("?")).collect()
}

#[test]
fn posts_edits_and_deletes_messages() {
    let (slack, _) = slack();
    let (first, second) = (post(&slack, "a"), post(&slack, "b"));
    assert_ne!(first, second, "posted at the same time");
    let mut edit = message("Closed", "a", "good");
    edit["ts"] = first.as_str().into();
    assert_eq!(call(&slack, "/chat.update", &edit).1["ts"], first.as_str());
    let about = slack.about("a");
    assert_eq!((about.len(), about[0].text(), about[0].edits()), (1, "Closed", 1));
    assert!(about[0].is_green() && !about[0].is_open() && slack.about("b")[0].is_open());
    assert!(slack.delete(&first) && !slack.delete(&first));
    assert_eq!(call(&slack, "/chat.update", &edit).1["error"], "message_not_found");
    assert_eq!((slack.messages().len(), slack.all().len()), (1, 2));
    let last = &slack.requests()[3];
    assert_eq!((last.method.as_str(), last.error.as_deref()), ("chat.update", Some("message_not_found")));
}

#[test]
fn checks_the_content_type_of_each_method() {
    let (slack, _) = slack();
    let body = message("1 + 1 = 2 & é", "a", "good");
    for content_type in [JSON, FORM, "application/x-www-form-urlencoded; charset=utf-8"] {
        let body = if content_type == JSON { body.to_string() } else { form(&body) };
        assert_eq!(send(&slack, "/chat.postMessage", content_type, &body).1["ok"], true, "{content_type}");
    }
    let bodies: Vec<Value> = slack.messages().into_iter().map(|message| message.body().clone()).collect();
    assert_eq!((bodies.len(), &bodies[0]), (3, &bodies[1]));
    assert_eq!(send(&slack, "/conversations.history", FORM, "channel=C0TIDE00001&limit=1").1["has_more"], true);
    assert_eq!(send(&slack, "/auth.test", FORM, "").1["ok"], true);
    assert_eq!(slack.complaints(), [""; 0]);

    for (path, content_type, body, code) in [
        ("/conversations.history", JSON, "{}", "invalid_post_type"),
        ("/auth.test", JSON, "", "invalid_post_type"),
        ("/chat.postMessage", "text/xml", "<a/>", "invalid_post_type"),
        ("/chat.postMessage", "", "{}", "missing_post_type"),
        ("/chat.postMessage", "application/json; charset=latin1", "{}", "invalid_charset"),
    ] {
        let before = slack.complaints().len();
        assert_eq!(send(&slack, path, content_type, body).1["error"], code, "{path} {content_type} {body}");
        assert_eq!(slack.complaints().len(), before + 1, "{path} {content_type} {body}");
    }
    let before = slack.complaints().len();
    assert_eq!(send(&slack, "/chat.postMessage", "application/json", &body.to_string()).1["ok"], true);
    assert_eq!(slack.complaints().len(), before + 1, "no charset");
}

#[test]
fn edits_keep_attachments_and_remove_blocks() {
    let (slack, _) = slack();
    let mut body = message("Warning", "a", "#daa038");
    body["blocks"] = json!([{ "type": "divider" }]);
    let ts = call(&slack, "/chat.postMessage", &body).1["ts"].clone();
    call(&slack, "/chat.update", &json!({ "channel": CHANNEL, "ts": ts, "text": "Closed" }));
    let about = slack.about("a");
    assert_eq!((about[0].colour(), about[0].body().get("blocks")), (Some("#daa038"), None));
}

#[test]
fn pages_the_history_from_the_newest_message() {
    let (slack, clock) = slack();
    for id in ["a", "b", "c", "d"] {
        post(&slack, id);
        clock.advance(Duration::from_mins(1));
    }
    let first = history(&slack, &json!({ "limit": 2 }));
    assert_eq!(ids(&first), ["d", "c"]);
    post(&slack, "e");
    let cursor = &first["response_metadata"]["next_cursor"];
    let second = history(&slack, &json!({ "limit": 2, "cursor": cursor }));
    assert_eq!((ids(&second), &second["response_metadata"]["next_cursor"]), (vec!["b", "a"], &json!("")));
    let oldest = slack.about("c")[0].ts.clone();
    assert_eq!(ids(&history(&slack, &json!({ "oldest": oldest }))), ["e", "d"]);
    slack.delete(&slack.about("d")[0].ts);
    assert_eq!(ids(&history(&slack.clone().with_page(1), &json!({}))), ["e"]);
    assert_eq!(ids(&history(&slack, &json!({ "include_all_metadata": false }))), ["?"]);
}

#[test]
fn enforces_scopes_and_revoked_tokens() {
    let (slack, _) = slack();
    post(&slack, "a");
    slack.set_scopes(["chat:write", "channels:history"]);
    assert_eq!(ids(&history(&slack, &json!({}))), ["?"]);
    slack.set_scopes(["chat:write"]);
    let refused = history(&slack, &json!({}));
    assert_eq!((&refused["error"], &refused["needed"]), (&json!("missing_scope"), &json!("channels:history")));
    let (_, body, response) = call(&slack, "/auth.test", &json!({}));
    assert_eq!((&body["ok"], response.headers()["x-oauth-scopes"].as_bytes()), (&json!(true), &b"chat:write"[..]));
    slack.set_token_good(false);
    assert_eq!(call(&slack, "/auth.test", &json!({})).1["error"], "invalid_auth");
    assert_eq!(call(&slack, "/services/T/B/x", &json!({ "text": "x" })).0, 403);
    slack.set_token_good(true);
    post(&slack, "b");
    assert_eq!(slack.complaints(), [""; 0]);
}

#[test]
fn webhooks_post_a_new_message_every_time() {
    let (slack, _) = slack();
    for _ in 0..2 {
        let (status, _, response) = call(&slack, "/services/T/B/x", &json!({ "text": "Warning" }));
        assert_eq!((status, &response.body()[..]), (200, &b"ok"[..]));
    }
    assert_eq!(slack.messages().len(), 2);
    assert_eq!(call(&slack, "/services/T/B/x", &json!({})).0, 400, "the request of a probe");
    assert_eq!(slack.complaints(), [""; 0]);
}

#[test]
fn rejects_messages_over_a_limit() {
    let (slack, _) = slack();
    let section = |length| json!([{ "type": "section", "text": { "type": "mrkdwn", "text": "x".repeat(length) } }]);
    let with = |part: &str, value: Value| {
        let mut body = message("Warning", "a", "good");
        body[part] = value;
        body
    };
    for (body, code) in [
        (with("text", " ".into()), "no_text"),
        (with("text", "🦀".repeat(2_001).into()), "msg_too_long"),
        (with("blocks", section(3_001)), "invalid_blocks"),
        (with("blocks", section(0)), "invalid_blocks"),
        (with("blocks", Value::Array(vec![section(2_900)[0].clone(); 5])), "msg_blocks_too_long"),
        (with("blocks", Value::Array(vec![section(1)[0].clone(); 51])), "invalid_blocks"),
        (with("attachments", Value::Array(vec![json!({}); 101])), "too_many_attachments"),
        (with("metadata", json!({ "event_payload": { "id": "x".repeat(9_000) } })), "metadata_too_large"),
    ] {
        let before = slack.complaints().len();
        assert_eq!(call(&slack, "/chat.postMessage", &body).1["error"], code);
        assert_eq!(slack.complaints().len(), before + 1, "{code}");
    }
    call(&slack, "/chat.postMessage", &with("text", "🦀".repeat(2_000).into()));
    assert_eq!(slack.messages().len(), 1);
    assert_eq!(call(&slack, "/api/chat.shout", &json!({})).1["error"], "unknown_method");
}

#[test]
fn limits_the_rate_of_each_method() {
    let (slack, clock) = slack();
    let slack = slack.with_rates();
    for _ in 0..50 {
        history(&slack, &json!({}));
        clock.advance(Duration::from_millis(500));
    }
    let (status, _, response) = call(&slack, "/conversations.history", &json!({ "channel": CHANNEL }));
    let wait: u64 = response.headers()["retry-after"].to_str().expect("text").parse().expect("seconds");
    assert_eq!((status, wait), (429, 36), "25 s of the minute have passed");
    post(&slack, "a");
    clock.advance(Duration::from_secs(wait));
    assert_eq!(history(&slack, &json!({}))["ok"], true);
}

#[test]
fn limits_the_searches_of_a_distributed_app() {
    let (slack, clock) = slack();
    let slack = slack.with_distributed_app();
    for number in 0..20 {
        post(&slack, &number.to_string());
    }
    assert_eq!(ids(&history(&slack, &json!({ "limit": 50 }))).len(), 15);
    clock.advance(Duration::from_secs(20));
    let (status, _, response) = call(&slack, "/conversations.history", &json!({ "channel": CHANNEL }));
    assert_eq!((status, response.headers()["retry-after"].as_bytes()), (429, &b"41"[..]));
    clock.advance(Duration::from_secs(41));
    assert_eq!(history(&slack, &json!({}))["ok"], true);
}
