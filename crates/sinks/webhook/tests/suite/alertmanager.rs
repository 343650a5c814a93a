//! The body of Alertmanager.

use serde_json::{Value, json};
use tidegate_event::{GroupContent, GroupedAlert, IssueEvent, IssueKey, Labels, Notice, Origin, Resource, Severity};
use tidegate_sink::{Delivery, Outcome, Receipt};
use tidegate_sink_webhook::{WebhookBuilder, WebhookSink};
use tidegate_testkit::sample::{self, Episode};

use crate::common::{RecordedTransport, URL, deliver, response, webhook};

/// Passes each receipt to the next delivery, as a lane does.
struct Lane {
    sink: WebhookSink<RecordedTransport>,
    transport: RecordedTransport,
    prior: Option<Receipt>,
}

impl Lane {
    fn new(builder: WebhookBuilder) -> Self {
        let transport = RecordedTransport::new([response(200, "ok")]);
        let webhook = builder.with_alertmanager_format().build_dialect().expect("a webhook");
        Self { sink: WebhookSink::new(webhook, transport.clone()), transport, prior: None }
    }

    /// Returns the body of the request; `null` if there was none.
    async fn send(&mut self, issue: IssueEvent) -> Value {
        self.deliver(sample::delivery(issue)).await
    }

    async fn deliver(&mut self, delivery: Delivery) -> Value {
        let before = self.transport.requests().len();
        let outcome = deliver(&self.sink, &Delivery { prior: self.prior.take(), ..delivery }).await;
        let Outcome::Accepted(receipt) = outcome else { panic!("{outcome:?}") };
        self.prior = receipt;
        let request = self.transport.requests().into_iter().nth(before);
        request.map_or(Value::Null, |request| serde_json::from_slice(request.body()).expect("JSON"))
    }
}

fn alert(instance: &str) -> Episode {
    let labels = Labels::from_iter([("alertname", "Down"), ("instance", instance)]);
    let annotations = Labels::from_iter([("summary", "It is down"), ("generatorURL", "https://p.example/graph")]);
    let key = IssueKey::new("Down", Resource::new()).with_labels(labels).with_annotations(annotations);
    Episode::of(key, sample::episode(1))
}

/// Returns a group of alerts such as `+a -b`, with `unlisted` further firing ones.
fn group(alerts: &str, unlisted: usize) -> IssueEvent {
    let member = |word: &str| match word.split_at(1) {
        ("+", instance) => GroupedAlert::from(&alert(instance).open()),
        (_, instance) => GroupedAlert::from(&alert(instance).close()),
    };
    let firing = alerts.matches('+').count() + unlisted;
    let content = GroupContent::new(Labels::new(), firing, alerts.split(' ').map(member).collect());
    let labels = Labels::from_iter([("alertname", "Down"), ("__group__", "7")]);
    let key = IssueKey::new(Origin::GROUP_KIND, Resource::new()).with_labels(labels).with_group(content);
    let episode = Episode::of(key, sample::episode(2));
    if firing == 0 { episode.close() } else { episode.open() }
}

fn listed(body: &Value) -> String {
    let word = |alert: &Value| {
        let sign = if alert["status"] == "firing" { '+' } else { '-' };
        format!("{sign}{}", alert["labels"]["instance"].as_str().expect("text"))
    };
    body["alerts"].as_array().into_iter().flatten().map(word).collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn group_has_the_fields_of_version_4() {
    let mut lane = Lane::new(webhook(URL).with_receiver("dba").with_external_url("https://t.example"));
    let issue = group("+a -b", 0);
    let time = tidegate_event::time::format;
    let expected = |status, instance, ends_at, fingerprint| {
        json!({
            "status": status,
            "labels": { "alertname": "Down", "instance": instance },
            "annotations": { "summary": "It is down" },
            "startsAt": time(sample::at()),
            "endsAt": ends_at,
            "generatorURL": "https://p.example/graph",
            "fingerprint": fingerprint,
        })
    };
    let expected = json!({
        "version": "4",
        "receiver": "dba",
        "status": "firing",
        "groupKey": issue.key.id(),
        "groupLabels": { "alertname": "Down" },
        "commonLabels": { "alertname": "Down" },
        "commonAnnotations": { "summary": "It is down" },
        "externalURL": "https://t.example",
        "truncatedAlerts": 0,
        "alerts": [
            expected("firing", "a", "0001-01-01T00:00:00Z".to_owned(), "b095cbba435360b4"),
            expected("resolved", "b", time(alert("b").close().at), "b099cbba4357498b"),
        ],
    });
    assert_eq!(lane.send(issue).await, expected);
}

#[tokio::test]
async fn sends_changes_of_state_and_reminders_and_each_end_once() {
    let mut lane = Lane::new(webhook(URL));
    for (issue, expected) in [
        (group("+a +b", 0), "+a +b"),
        (group("+a +b", 0), ""),
        (group("+b -a", 0), "+b -a"),
        (group("+b -a", 0), ""),
        (group("+b -a", 0).with_notice(Notice::Reminder), "+b"),
        // The router sends the return of an alert within `group_interval` as a plain update.
        (group("+a +b", 0), "+a +b"),
        // One alert is muted, then no longer.
        (group("+b", 0), ""),
        (group("+a +b", 0), ""),
        (group("+b -a", 0), "+b -a"),
        (group("-b -a", 0), "-b"),
    ] {
        assert_eq!(listed(&lane.send(issue).await), expected);
    }
}

#[tokio::test]
async fn sends_an_update_after_a_lost_response() {
    let mut lane = Lane::new(webhook(URL));
    lane.send(group("+a +b", 0)).await;
    assert_eq!(listed(&lane.deliver(sample::delivery(group("+a +b", 0)).with_maybe_applied()).await), "+a +b");
}

#[tokio::test]
async fn counts_the_alerts_that_it_leaves_out() {
    for (max_alerts, alerts, truncated) in [(0, "+a +b -c", 5), (3, "+a +b -c", 5), (1, "+a", 7)] {
        let body = Lane::new(webhook(URL).with_max_alerts(max_alerts)).send(group("+a +b -c", 5)).await;
        assert_eq!((&*listed(&body), &body["truncatedAlerts"]), (alerts, &json!(truncated)));
    }
}

#[tokio::test]
async fn own_issue_is_one_alert_whose_fingerprint_outlasts_its_severity() {
    let mut lane = Lane::new(webhook(URL));
    let disk = Episode::new("disk-usage");
    let issue = disk.open();
    let opened = lane.send(issue.clone()).await;
    assert_eq!(opened["commonAnnotations"]["message"], issue.summary);
    assert_eq!(opened["commonAnnotations"]["description"], issue.cause);
    assert_eq!(lane.send(disk.update()).await, Value::Null);
    let worse = lane.send(disk.update_at(Severity::Critical)).await;
    assert_eq!(worse["commonLabels"]["severity"], "critical");
    assert_eq!(worse["alerts"][0]["fingerprint"], opened["alerts"][0]["fingerprint"]);
    let closed = lane.send(IssueEvent { summary: "Recovered".into(), ..disk.close() }).await;
    assert_eq!(closed["commonAnnotations"]["summary"], opened["commonAnnotations"]["summary"]);
    assert_eq!((&closed["status"], &closed["groupKey"]), (&json!("resolved"), &opened["groupKey"]));
}

#[tokio::test]
async fn each_notification_is_an_alert_of_its_own() {
    let mut lane = Lane::new(webhook(URL));
    let first = lane.deliver(sample::delivery(sample::notification("1"))).await;
    assert_eq!(first["commonAnnotations"]["summary"], sample::notification("1").message);
    let second = lane.deliver(sample::delivery(sample::notification("2"))).await;
    assert_eq!(second["status"], "firing");
    assert_ne!(first["groupKey"], second["groupKey"]);
}

#[tokio::test]
async fn an_acknowledgement_and_its_end_cause_no_request() {
    let mut lane = Lane::new(webhook(URL));
    let disk = Episode::new("disk-usage");
    let open = disk.open().with_external_url("https://t.example");
    let url = format!("https://t.example/issues/{}", disk.id());
    let alert = &lane.send(open.clone()).await["alerts"][0];
    assert_eq!([&alert["generatorURL"], &alert["annotations"]["tidegate_url"]], [&url, &url]);
    // The router sets `maybe_applied` for every update.
    for issue in [sample::acknowledged(open.clone()), sample::acknowledged(disk.update()), open.clone()] {
        assert_eq!(lane.deliver(sample::delivery(issue).with_maybe_applied()).await, Value::Null);
    }
    assert_eq!(lane.send(open.with_notice(Notice::Reminder)).await["status"], "firing");
    let close = lane.send(sample::acknowledged(disk.close())).await;
    assert_eq!(close["alerts"][0]["annotations"]["acknowledged_by"], "anna");
}
