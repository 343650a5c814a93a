use chrono::TimeDelta;
use serde_json::{Value, json};
use tidegate_event::{Guide, LogFlag, LogLevel, LogRecord, Resource};
use tidegate_sink::{Delivery, Sink};
use tidegate_testkit::sample::{self, Episode};

use crate::common::{GROUP, MockClient, STREAM, line, response, sink};

/// Returns the body of the request for a batch.
async fn body(batch: &[Delivery]) -> Value {
    let client = MockClient::scripted([response(200, "{}")]);
    sink(&client).deliver(batch).await.expect("outcomes");
    let request = client.requests().remove(0);
    let header = |name: &str| request.headers()[name].to_str().expect("a text");
    assert_eq!(
        (request.method().as_str(), request.uri().to_string().as_str()),
        ("POST", "https://logs.eu-west-1.amazonaws.com/")
    );
    assert_eq!(header("content-type"), "application/x-amz-json-1.1");
    assert_eq!(header("x-amz-target"), "Logs_20140328.PutLogEvents");
    let credential = "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20261124/eu-west-1/logs/aws4_request";
    assert!(header("authorization").starts_with(credential));
    assert!(header("x-amz-user-agent").contains("app/tidegate"), "{}", header("x-amz-user-agent"));
    serde_json::from_slice(request.body()).expect("JSON")
}

/// Returns the messages of the request for a batch.
async fn events(batch: &[Delivery]) -> Vec<Value> {
    let body = body(batch).await;
    let events = body["logEvents"].as_array().expect("events").iter();
    let messages = events.map(|event| event["message"].as_str().expect("a text"));
    messages.map(|message| serde_json::from_str(message).expect("JSON")).collect()
}

#[tokio::test]
async fn log_lines_are_objects_with_the_original_message() {
    let fields = json!({ "ThreadId": 17, "queue": { "name": "StorageWriter" } });
    let record = LogRecord::new(sample::node().with_part("/var"), "Slow \"write\"\nof 95 s", sample::at())
        .with_level(LogLevel::Warning)
        .with_exception("System.IO.IOException: disk full\r\n   at Write()")
        .with_fields(fields.as_object().expect("an object").clone())
        .with_flag(LogFlag::Truncated);
    let delivery = sample::delivery(record);
    let body = body(std::slice::from_ref(&delivery)).await;
    assert_eq!((&body["logGroupName"], &body["logStreamName"]), (&GROUP.into(), &STREAM.into()));
    assert_eq!(body["logEvents"][0]["timestamp"], sample::at().timestamp_millis());
    let expected = format!(
        concat!(
            r#"{{"message":"Slow \"write\"\nof 95 s","level":"warning","time":"2026-11-24T03:00:00.000Z","#,
            r#""exception":"System.IO.IOException: disk full\r\n   at Write()","#,
            r#""properties":{{"ThreadId":17,"queue":{{"name":"StorageWriter"}}}},"flags":["truncated"],"#,
            r#""cluster":"orders","node":"10.0.0.2:2113","part":"/var","id":"{}"}}"#
        ),
        delivery.id
    );
    assert_eq!(body["logEvents"][0]["message"], expected);
}

#[tokio::test]
async fn omits_missing_fields() {
    let delivery = sample::delivery(LogRecord::new(Resource::new(), "", sample::at()));
    let event = events(std::slice::from_ref(&delivery)).await.remove(0);
    let expected = json!({ "message": "", "time": "2026-11-24T03:00:00.000Z", "id": delivery.id.to_string() });
    assert_eq!(event, expected);
}

#[tokio::test]
async fn issues_and_notifications_are_events() {
    let issue = Episode::new("disk-usage").open().with_guide(Guide::page("https://a.example/guide").expect("valid"));
    let (issue_delivery, notification) =
        (sample::delivery(issue.clone()), sample::delivery(sample::notification("n-1")));
    let mut events = events(&[issue_delivery.clone(), notification.clone()]).await;
    let expected = json!({
        "message": sample::notification("n-1").message, "level": "warning", "type": "notification",
        "kind": "instances-provision-failed", "time": "2026-11-24T03:00:00.000Z", "notification": "n-1", "revision": 0,
        "cluster": "orders", "node": "10.0.0.2:2113", "id": notification.id.to_string(),
    });
    assert_eq!(events.remove(1), expected);
    let event = events.remove(0);
    assert_eq!((&event["message"], &event["cause"]), (&issue.summary.clone().into(), &issue.cause.clone().into()));
    let names = ["level", "type", "state", "kind", "sequence", "stale", "cluster", "node"];
    let expected = json!(["warning", "issue", "open", "disk-usage", 1, false, "orders", "10.0.0.2:2113"]);
    assert_eq!(Value::from(names.map(|name| event[name].clone()).to_vec()), expected);
    assert_eq!((&event["issue"], &event["episode"]), (&issue.key.id().into(), &issue.episode.to_string().into()));
    assert_eq!(event["guide_url"], "https://a.example/guide#disk-usage");
    assert_eq!(event.get("links"), None);
    assert_eq!(event["evidence"], serde_json::to_value(&issue.evidence).expect("JSON"));
    assert_eq!(event["id"], issue_delivery.id.to_string());
}

#[tokio::test]
async fn repeated_events_are_identical() {
    let delivery = sample::delivery(line(1, TimeDelta::zero()));
    let first = body(std::slice::from_ref(&delivery)).await;
    assert_eq!(first, body(&[delivery.with_maybe_applied()]).await);
}

#[tokio::test]
async fn an_issue_has_its_acknowledgement_and_its_page() {
    let issue = sample::acknowledged(sample::issue()).with_external_url("https://t.example");
    let event = events(&[sample::delivery(issue.clone())]).await.remove(0);
    assert_eq!(event["acknowledgement"]["author"], "anna");
    assert_eq!(event["url"], format!("https://t.example/issues/{}", issue.episode));
    assert_eq!(event.get("links"), None);
}
