//! Complete requests, compared with the files in `tests/golden`.

use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, TimeDelta};
use http::Request;
use serde_json::json;
use tidegate_base::{Clock, Secret};
use tidegate_event::{Event, IssueEvent, IssueState, LogLevel, Notification, Resource, Severity};
use tidegate_sink::{Delivery, Receipt, Sink, SinkErrorKind};
use tidegate_sink_webhook::WebhookSink;
use tidegate_testkit::{ManualClock, sample};

use crate::common::{OLD_SECRET, RecordedTransport, SECRET, URL, clock, kind, logs, response, sink_over, webhook};
use tidegate_harness::golden::{self, Golden};

const GOLDEN: Golden = Golden { sensitive: Some("webhook-signature"), masks: &[] };

fn disk() -> IssueEvent {
    golden::disk("412.3 GiB of 500.0 GiB used (82.5 %, limit 80 %); \"a\" < b.\nTwice.")
}

/// A delivery with the receipt of an earlier event.
fn update(event: impl Into<Event>) -> Delivery {
    sample::delivery(event).with_prior(Receipt::new(&json!({ "told": true })).expect("JSON"))
}

async fn check(name: &str, batch: &[Delivery]) {
    let transport = RecordedTransport::new([response(204, "")]);
    sink_over(&transport).deliver(batch).await.expect("outcomes");
    let requests = transport.requests();
    assert_eq!(requests.len(), 1);
    GOLDEN.check(name, &requests[0]);
}

#[tokio::test]
async fn requests_match_the_golden_files() {
    let worse = IssueEvent { severity: Severity::Critical, stale: true, sequence: 2, ..disk() };
    let closed =
        IssueEvent { state: IssueState::Closed, sequence: 3, at: sample::at() + TimeDelta::minutes(125), ..disk() };
    let notification = Notification::new("n-1", "instances-provision-failed", "No instance.\nTwice.", sample::at())
        .with_severity(Severity::Error)
        .with_resource(Resource::new().with_cluster("orders"));
    check("issue_opened", &[sample::delivery(disk())]).await;
    check("issue_updated", &[update(worse)]).await;
    check("issue_closed", &[update(closed)]).await;
    check("notification_created", &[sample::delivery(notification.clone())]).await;
    check("notification_updated", &[update(notification.with_revision(2))]).await;
    let warning =
        sample::log("Disk is slow: 3 s").with_level(LogLevel::Warning).with_exception("at Write()\nat Main()");
    check("log_batch", &[sample::delivery(sample::log("Started.")), sample::delivery(warning)]).await;
    let load = |value| sample::delivery(sample::metric("system.load.1m", value));
    check("metric_batch", &[load(0.5), load(9.25)]).await;
}

#[tokio::test]
async fn retries_have_the_same_id_and_body_and_a_new_signature() {
    let clock = ManualClock::starting_at(DateTime::from_timestamp(1_795_489_300, 0).expect("a time"));
    let transport = RecordedTransport::new([response(500, "")]);
    let sink =
        WebhookSink::new(webhook(URL).build_dialect().expect("a webhook"), transport.clone()).with_clock(clock.clone());
    for batch in [logs(3), vec![sample::delivery(disk())]] {
        let sent = transport.requests().len();
        sink.deliver(&batch).await.expect("outcomes");
        clock.advance(Duration::from_mins(9));
        let retry: Vec<Delivery> = batch.into_iter().map(Delivery::with_maybe_applied).collect();
        sink.deliver(&retry).await.expect("outcomes");
        let [first, second] = &transport.requests()[sent..] else { panic!("not two requests") };
        assert_eq!((&first.headers()["webhook-id"], first.body()), (&second.headers()["webhook-id"], second.body()));
        let seconds = |request: &Request<Bytes>| {
            request.headers()["webhook-timestamp"].to_str().expect("text").parse::<i64>().expect("seconds")
        };
        assert_eq!(seconds(second) - seconds(first), 540);
        assert_ne!(first.headers()["webhook-signature"], second.headers()["webhook-signature"]);
    }
}

#[tokio::test]
async fn signs_with_the_machines_time_after_that_was_set_back() {
    let (clock, transport) = (clock(), RecordedTransport::new([response(204, "")]));
    clock.set_system_back(Duration::from_hours(1));
    let sink =
        WebhookSink::new(webhook(URL).build_dialect().expect("a webhook"), transport.clone()).with_clock(clock.clone());
    sink.deliver(&[sample::delivery(disk())]).await.expect("outcomes");
    let an_hour_ago = (clock.now() - TimeDelta::hours(1)).timestamp().to_string();
    assert_eq!(transport.requests()[0].headers()["webhook-timestamp"], an_hour_ago.as_str());
}

#[tokio::test]
async fn signs_with_each_secret_and_reads_them_at_each_attempt() {
    let file = std::env::temp_dir().join(format!("tidegate-webhook-{}", std::process::id()));
    std::fs::write(&file, SECRET).expect("the file is written");
    let webhook = webhook(URL).with_secret(Secret::from_file(&file)).build_dialect().expect("a webhook");
    let transport = RecordedTransport::new([response(204, "")]);
    let sink = WebhookSink::new(webhook, transport.clone()).with_clock(clock());
    for secret in [SECRET, OLD_SECRET] {
        std::fs::write(&file, format!("{secret}\n")).expect("the file is written");
        sink.deliver(&[sample::delivery(disk())]).await.expect("outcomes");
    }
    std::fs::remove_file(&file).expect("the file is removed");
    let outcomes = sink.deliver(&[sample::delivery(disk())]).await.expect("outcomes");
    assert_eq!(kind(&outcomes[0]), Some(SinkErrorKind::Unauthorized));

    let requests = transport.requests();
    assert_eq!(requests.len(), 2, "nothing is sent if a secret is missing");
    let signatures: Vec<Vec<&str>> = requests
        .iter()
        .map(|request| request.headers()["webhook-signature"].to_str().expect("text").split(' ').collect())
        .collect();
    assert!(signatures[0][0] == signatures[0][1] && signatures[1][0] == signatures[0][0]);
    assert_ne!(signatures[1][0], signatures[1][1]);
}

#[tokio::test]
async fn an_acknowledgement_is_an_update_with_its_author_and_the_page() {
    let transport = RecordedTransport::new([response(204, "")]);
    let issue = sample::acknowledged(disk()).with_external_url("https://t.example");
    sink_over(&transport).deliver(&[update(issue)]).await.expect("outcomes");
    let body: serde_json::Value = serde_json::from_slice(transport.requests()[0].body()).expect("JSON");
    assert_eq!(body["type"], "issue.updated");
    assert_eq!(body["data"]["key"]["acknowledgement"]["author"], "anna");
    assert_eq!(body["data"]["url"], format!("https://t.example/issues/{}", disk().episode));
}

#[tokio::test]
async fn key_has_only_its_documented_fields() {
    let mut issue = json!(disk());
    let internal = json!({
        "incident": "i1", "stability": "recovering", "notes": " A note.", "reason": "A reason", "catching_up": true,
        "circumstances": { "is_outage": true }, "waits_for_streams": true, "raised": true, "is_on_host": true,
    });
    issue["key"].as_object_mut().expect("a key").extend(internal.as_object().cloned().expect("fields"));
    let issue: IssueEvent = serde_json::from_str(&issue.to_string()).expect("an issue");
    let transport = RecordedTransport::new([response(204, "")]);
    sink_over(&transport).deliver(&[update(issue)]).await.expect("outcomes");
    let body: serde_json::Value = serde_json::from_slice(transport.requests()[0].body()).expect("JSON");
    let mut fields: Vec<&String> = body["data"]["key"].as_object().expect("a key").keys().collect();
    fields.sort();
    assert_eq!(fields, ["id", "kind", "resource", "within_limit"]);
}
