//! The alerts in PagerDuty as an issue changes and people resolve them by hand.

use tidegate_event::{Event, IssueEvent, IssueKey, Notice, Resource, Severity};
use tidegate_http::Step;
use tidegate_sink::{Delivery, Outcome, Receipt};
use tidegate_testkit::model::PagerDutyService;
use tidegate_testkit::sample::{self, Episode};

use crate::common::{KEY, body, dialect, ok, outcome, request, service, step};

/// Delivers to the mock, which must accept the event. Returns the receipt.
fn deliver(pagerduty: &PagerDutyService, delivery: &Delivery) -> Receipt {
    let mut responses = Vec::new();
    loop {
        match step(&dialect(), delivery, &responses).expect("no error") {
            Step::Send { request, .. } => responses.push(pagerduty.answer(&request)),
            Step::Done(Outcome::Accepted(Some(receipt))) => {
                assert_eq!(pagerduty.complaints(), [""; 0]);
                return receipt;
            }
            Step::Done(other) => panic!("not accepted: {other:?}"),
        }
    }
}

/// Returns the last summary, the number of triggers and whether it is open, for each alert of the issue.
fn shown(pagerduty: &PagerDutyService, disk: &Episode) -> Vec<(String, usize, bool)> {
    let alerts = pagerduty.alerts_by(&disk.key().id());
    alerts.iter().map(|alert| (alert.summary().to_owned(), alert.triggers.len(), alert.is_open())).collect()
}

fn with_summary(summary: &str, issue: IssueEvent) -> Delivery {
    sample::delivery(IssueEvent { summary: summary.to_owned(), ..issue })
}

#[test]
fn an_issue_is_one_alert_also_after_retries() {
    let (pagerduty, disk) = (service(), Episode::new("disk-usage"));
    for delivery in [
        with_summary("one", disk.open()),
        with_summary("two", disk.update()),
        with_summary("three", disk.update_at(Severity::Critical)),
        with_summary("closed", disk.close()),
    ] {
        deliver(&pagerduty, &delivery);
        let retry = delivery.clone().with_maybe_applied();
        deliver(&pagerduty, &retry);
        assert_eq!(body(&delivery, &[]), body(&retry, &[]), "a retry sends the same body");
    }
    assert_eq!(shown(&pagerduty, &disk), [("three".to_owned(), 6, false)]);
    assert_eq!(pagerduty.alerts()[0].last()["payload"]["severity"], "critical");

    let next = Episode::of(disk.key().clone(), sample::episode(2));
    deliver(&pagerduty, &with_summary("four", next.open()));
    assert_eq!(shown(&pagerduty, &disk)[1..], [("four".to_owned(), 1, true)], "the next episode opens a new alert");
}

/// PagerDuty notifies nobody about an acknowledged incident.
#[test]
fn a_higher_severity_opens_a_new_incident() {
    let (pagerduty, disk) = (service(), Episode::new("disk-usage"));
    let receipt = deliver(&pagerduty, &sample::delivery(disk.update_at(Severity::Warning)));
    assert!(pagerduty.acknowledge_by_hand(&disk.key().id()));
    let critical = sample::delivery(disk.update_at(Severity::Critical)).with_prior(receipt);
    assert!(matches!(step(&dialect(), &critical, &[ok()]), Ok(Step::Send { after, .. }) if after.as_secs() == 3));
    let receipt = deliver(&pagerduty, &critical);
    let states = |pagerduty: &PagerDutyService| {
        let alerts = pagerduty.alerts();
        alerts
            .iter()
            .map(|alert| (alert.severity().to_owned(), alert.is_open(), alert.acknowledged))
            .collect::<Vec<_>>()
    };
    assert_eq!(states(&pagerduty), [("warning".to_owned(), false, true), ("critical".to_owned(), true, false)]);
    let lower = sample::delivery(disk.update_at(Severity::Warning)).with_prior(receipt);
    deliver(&pagerduty, &lower);
    deliver(&pagerduty, &sample::delivery(disk.close()));
    assert_eq!(states(&pagerduty)[1..], [("critical".to_owned(), false, false)]);
}

#[test]
fn a_notice_updates_the_open_incident() {
    let pagerduty = service();
    let disk = Episode::new("disk-usage");
    let receipt = deliver(&pagerduty, &sample::delivery(disk.open()));
    assert!(pagerduty.acknowledge_by_hand(&disk.key().id()));
    for notice in [Notice::NewAlert, Notice::Reminder] {
        deliver(&pagerduty, &sample::delivery(disk.open().with_notice(notice)).with_prior(receipt.clone()));
    }
    let states: Vec<_> = pagerduty.alerts().iter().map(|alert| (alert.is_open(), alert.acknowledged)).collect();
    assert_eq!(states, [(true, true)]);
}

#[test]
fn agents_with_one_routing_key_share_the_alert_of_an_issue() {
    let pagerduty = service();
    let [first, second] = [1, 2].map(|number| Episode::of(sample::key("disk-usage"), sample::episode(number)));
    deliver(&pagerduty, &with_summary("one", first.open()));
    deliver(&pagerduty, &with_summary("two", second.open()));
    assert_eq!(shown(&pagerduty, &first), [("two".to_owned(), 2, true)], "nobody is paged twice");
    deliver(&pagerduty, &sample::delivery(first.close()));
    deliver(&pagerduty, &with_summary("three", second.update()));
    assert_eq!(shown(&pagerduty, &first)[1..], [("three".to_owned(), 1, true)], "the second agent opens it again");

    let staging = IssueKey::new("disk-usage", sample::node().with_cluster("orders-staging"));
    let staging = Episode::of(staging, sample::episode(3));
    deliver(&pagerduty, &with_summary("four", staging.open()));
    deliver(&pagerduty, &sample::delivery(staging.close()));
    assert!(shown(&pagerduty, &first)[1].2, "another cluster has alerts of its own");
}

#[test]
fn closing_an_issue_without_an_alert_is_accepted() {
    let pagerduty = service();
    deliver(&pagerduty, &sample::delivery(Episode::new("disk-usage").close()).with_maybe_applied());
    assert_eq!(pagerduty.alerts(), []);
}

#[test]
fn an_update_reopens_an_alert_resolved_by_hand() {
    let (pagerduty, disk) = (service(), Episode::new("disk-usage"));
    deliver(&pagerduty, &with_summary("one", disk.open()));
    assert!(pagerduty.acknowledge_by_hand(&disk.key().id()));
    deliver(&pagerduty, &with_summary("two", disk.update()));
    assert!(pagerduty.alerts()[0].acknowledged, "an update keeps the acknowledgement");
    assert!(pagerduty.resolve_by_hand(&disk.key().id()));
    deliver(&pagerduty, &with_summary("three", disk.update()));
    deliver(&pagerduty, &sample::delivery(disk.close()));
    assert_eq!(shown(&pagerduty, &disk), [("two".to_owned(), 2, false), ("three".to_owned(), 1, false)]);
}

#[test]
fn issues_have_separate_alerts() {
    let (pagerduty, one, other) = (service(), Episode::numbered("disk-usage", 1), Episode::numbered("disk-usage", 2));
    deliver(&pagerduty, &sample::delivery(one.open()));
    deliver(&pagerduty, &sample::delivery(other.open()));
    deliver(&pagerduty, &sample::delivery(one.close()));
    assert_eq!([&one, &other].map(|disk| shown(&pagerduty, disk)[0].2), [false, true]);
}

#[test]
fn an_issue_without_texts_has_an_alert() {
    let empty = IssueEvent {
        summary: " \u{0} ".to_owned(),
        cause: String::new(),
        remedy: "".into(),
        evidence: Vec::new(),
        ..Episode::of(IssueKey::new("", Resource::new()), sample::episode(1)).open()
    };
    let delivery = sample::delivery(empty);
    deliver(&service(), &delivery);
    let payload = &body(&delivery, &[])["payload"];
    assert_eq!((payload["summary"].as_str(), payload["source"].as_str()), (Some("unnamed issue"), Some("tidegate")));
    let mut details: Vec<&String> = payload["custom_details"].as_object().expect("details").keys().collect();
    details.sort();
    assert_eq!(details, ["episode", "event", "since"]);
}

#[test]
fn the_routing_key_is_in_the_body_only() {
    let (parts, body) = request(&sample::delivery(sample::issue()), &[]).into_parts();
    assert!(!format!("{parts:?}").contains(KEY));
    assert_eq!(String::from_utf8_lossy(&body).matches(KEY).count(), 1);
}

#[test]
fn rejects_all_events_but_issues() {
    let events: [Event; 3] =
        [sample::notification("n-1").into(), sample::log("a line").into(), sample::metric("load", 1.0).into()];
    for event in events {
        let outcome = outcome(&sample::delivery(event), &[]);
        assert!(matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
    }
}
