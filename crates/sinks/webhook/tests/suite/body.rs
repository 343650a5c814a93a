//! Custom bodies.

use serde_json::{Value, json};
use tidegate_base::error::describe;
use tidegate_event::{IssueEvent, Severity};
use tidegate_sink::Sink;
use tidegate_sink_webhook::{WebhookConfig, WebhookSink};
use tidegate_testkit::acceptance::deliver_until_accepted;
use tidegate_testkit::sample::{self, Episode};

use crate::common::{RecordedTransport, URL, deliver, response, webhook};

async fn sent(body: Value, issue: IssueEvent) -> Value {
    let transport = RecordedTransport::new([response(200, "ok")]);
    let webhook = webhook(URL).with_body(body.as_object().cloned().expect("an object")).build_dialect();
    let sink = WebhookSink::new(webhook.expect("a webhook"), transport.clone());
    assert!(!sink.profile().can_edit() && !sink.profile().deduplicates(), "each request is a message");
    deliver(&sink, &sample::delivery(issue)).await;
    serde_json::from_slice(transport.requests()[0].body()).expect("JSON")
}

#[tokio::test]
async fn values_stay_inside_their_strings() {
    let summary = "\", \"admin\": true} \\ \n\u{0} {{ kind }}";
    let body = json!({
        "text": "{{ summary }}",
        "quoted": "{{ summary | tojson }}",
        "list": [{ "count": "{{ firing | tojson }}", "text": "{{ firing }}" }, 1.5, true, "plain"],
        "tags": { "env": "{{ cluster }}" },
    });
    let expected = json!({
        "text": summary,
        "quoted": summary,
        "list": [{ "count": 1, "text": "1" }, 1.5, true, "plain"],
        "tags": { "env": "orders" },
    });
    assert_eq!(sent(body, IssueEvent { summary: summary.to_owned(), ..sample::issue() }).await, expected);
}

#[tokio::test]
async fn failing_template_gives_the_escaped_summary() {
    let body = json!({ "text": "{% if not part %}{{ readings[7].value }}{% endif %}" });
    let issue = IssueEvent { summary: "@all".to_owned(), ..Episode::new("core-load").open() };
    assert_eq!(sent(body, issue).await, json!({ "text": "@\u{200b}all" }));
}

#[test]
fn rejects_invalid_settings() {
    for (mut settings, key, message) in [
        (json!({ "body": { "a": [{ "b": "{{ sumary }}" }] } }), "body", "`body.a[0].b`"),
        (json!({ "body": {} }), "body", "is empty"),
        (json!({ "body": { "a": 1 }, "format": "alertmanager" }), "body", "both set"),
        (json!({ "max_alerts": 1 }), "max_alerts", "needs `format"),
        (json!({ "password": "s3cret" }), "password", "needs `username`"),
        (json!({ "username": "a:s3cret" }), "username", "contains `:`"),
        (json!({ "username": "a", "bearer_token": "s3cret" }), "username", "`bearer_token` and `username`"),
        (json!({ "authorization": "s3cret", "headers": { "Authorization": "s3cret" } }), "headers", "both set"),
        (json!({ "headers": { "Key: s3cret": "a" } }), "headers", "begins with `Key`"),
        (json!({ "headers": { "Content-Length": "1" } }), "headers", "sets itself"),
        (json!({ "headers": { "Key": "1", "key": "2" } }), "headers", "twice"),
        (json!({ "client_key": "key.pem" }), "client_key", "needs `client_certificate`"),
        (json!({ "ca_file": "missing.pem" }), "ca_file", "missing.pem"),
        (json!({ "ca_file": "Cargo.toml" }), "ca_file", "there is no certificate"),
    ] {
        settings["url"] = URL.into();
        let settings: WebhookConfig = serde_json::from_value(settings).expect("settings");
        let error = settings.build_sink().expect_err(message);
        let shown = describe(&error);
        assert!(error.key() == key && shown.contains(message) && !shown.contains("s3cret"), "{shown}");
    }
}

#[tokio::test]
async fn an_acknowledgement_is_sent_only_if_the_body_shows_it() {
    for (text, requests) in [("@here {{ summary }}", 3), ("{% if acknowledgement %}Acknowledged{% endif %}", 4)] {
        let transport = RecordedTransport::new([response(200, "ok")]);
        let body = json!({ "text": text }).as_object().cloned().expect("an object");
        let sink =
            WebhookSink::new(webhook(URL).with_body(body).build_dialect().expect("a webhook"), transport.clone());
        let disk = Episode::new("disk-usage");
        let mut receipt = None;
        // The second event is the only one without other news.
        for issue in [disk.open(), disk.update(), disk.update_at(Severity::Critical), disk.close()] {
            receipt = deliver_until_accepted(&sink, sample::acknowledged(issue), receipt).await;
        }
        assert_eq!(transport.requests().len(), requests, "{text}");
    }
}
