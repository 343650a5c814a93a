//! A creation that only raises the count of an older alert, and the ID by which an alert is closed.

use std::time::Duration;

use chrono::TimeDelta;
use serde_json::json;
use tidegate_base::Secret;
use tidegate_event::{IssueEvent, Notice, Onset, Severity};
use tidegate_harness::pager::Lane;
use tidegate_harness::simulation::clock::SimulatedClock;
use tidegate_sink::{Outcome, Receipt};
use tidegate_sink_opsgenie::{Flavor, Opsgenie, OpsgenieSink};
use tidegate_testkit::model::OpsgenieService;
use tidegate_testkit::sample::{self, Episode};

use crate::common::{
    KEY, applied, deliver, forbidden, is_accepted, jsm, note, opsgenie, outcome, path, queued, request, response,
};

const FLAVORS: [Flavor; 2] = [Flavor::Opsgenie, Flavor::Jsm];

fn service(flavor: Flavor) -> OpsgenieService {
    let service = if flavor == Flavor::Jsm { OpsgenieService::jsm(KEY) } else { OpsgenieService::new(KEY) };
    service.with_lookups().with_clock(SimulatedClock::new())
}

/// A lane with an empty state.
fn lane(flavor: Flavor, service: &OpsgenieService) -> Lane<Opsgenie, OpsgenieService> {
    Lane::new(if flavor == Flavor::Jsm { jsm() } else { opsgenie() }, service.clone())
}

/// The episode of one issue that opens `seconds` after the first.
fn episode(seconds: u32) -> Episode {
    Episode::of(sample::key("disk-usage"), sample::episode(seconds))
}

fn with_onset(onset: Onset, mut issue: IssueEvent) -> IssueEvent {
    onset.attach(&mut issue);
    issue
}

/// An event whose problem began after the first episode had opened.
fn new(issue: IssueEvent) -> IssueEvent {
    with_onset(Onset::At(sample::at() + TimeDelta::seconds(50)), issue)
}

/// A lane with an empty state, for a service that still has an acknowledged alert.
async fn after_lost_state(flavor: Flavor, service: &OpsgenieService) -> Lane<Opsgenie, OpsgenieService> {
    lane(flavor, service).deliver(sample::acknowledged(episode(0).open())).await;
    lane(flavor, service)
}

#[tokio::test(start_paused = true)]
async fn an_older_alert_is_replaced_once_whichever_response_is_lost() {
    for flavor in FLAVORS {
        for lost in 0..=8 {
            let service = service(flavor);
            let mut lane = after_lost_state(flavor, &service).await;
            let (before, disk) = (service.requests().len(), episode(60));
            lane.lose(lost);
            lane.deliver(new(disk.open())).await;
            assert_eq!(service.requests()[before].operation, "create", "the page comes first");
            assert_eq!(lane.states(), ["closed", "open"], "{flavor} {lost}");
            lane.deliver(new(disk.update()).with_notice(Notice::Reminder)).await;
            lane.lose_receipt();
            lane.deliver(new(disk.update())).await;
            assert_eq!(lane.states(), ["closed", "open"], "{flavor} {lost}");
            lane.deliver(disk.close()).await;
            assert_eq!(lane.states(), ["closed", "closed"], "{flavor} {lost}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_older_alert_is_replaced_after_a_crash_in_the_first_attempt() {
    for flavor in FLAVORS {
        let mut lane = after_lost_state(flavor, &service(flavor)).await;
        lane.lose_receipt();
        lane.deliver(new(episode(60).open())).await;
        assert_eq!(lane.states(), ["closed", "open"], "{flavor}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_problem_of_the_first_measurement_continues_the_alert_unless_it_is_more_severe() {
    for flavor in FLAVORS {
        let first = |issue| with_onset(Onset::BeforeFirstMeasurement, issue);
        let (mut lane, disk) = (after_lost_state(flavor, &service(flavor)).await, episode(60));
        lane.deliver(first(disk.open())).await;
        lane.deliver(first(disk.update())).await;
        assert_eq!(lane.states(), ["acknowledged"], "{flavor}");
        lane.deliver(disk.close()).await;
        assert_eq!(lane.states(), ["closed"], "{flavor}");

        let mut lane = after_lost_state(flavor, &service(flavor)).await;
        lane.deliver(first(episode(60).with_severity(Severity::Critical).open())).await;
        assert_eq!(lane.states(), ["closed", "open"], "{flavor}");
    }
}

#[tokio::test(start_paused = true)]
async fn two_agents_share_the_alert_of_one_problem() {
    for flavor in FLAVORS {
        let service = service(flavor);
        lane(flavor, &service).deliver(new(episode(60).open())).await;
        lane(flavor, &service).deliver(new(episode(61).open())).await;
        assert_eq!(service.alerts().iter().map(|alert| alert.count).collect::<Vec<_>>(), [2], "{flavor}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_episode_replaces_one_older_alert_at_most() {
    for flavor in FLAVORS {
        let service = service(flavor);
        let (mut own, disk) = (after_lost_state(flavor, &service).await, episode(60));
        own.deliver(new(disk.open())).await;
        assert!(service.close(&service.alerts()[1].id));
        lane(flavor, &service).deliver(episode(1).open()).await;
        let other_key = OpsgenieSink::builder().with_api_key(Secret::literal("another")).with_flavor(flavor);
        let other_key =
            Lane::new(other_key.build_dialect().expect("a dialect"), service.clone().with_team_key("another", "a"));
        own.sink = other_key.sink;
        own.deliver(new(disk.update())).await;
        assert_eq!(own.states(), ["closed", "closed", "open"], "{flavor}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_close_that_is_applied_late_swallows_no_page() {
    for (flavor, has_lookups) in [(Flavor::Opsgenie, true), (Flavor::Jsm, true), (Flavor::Jsm, false)] {
        let service = if has_lookups { service(flavor) } else { OpsgenieService::jsm(KEY) };
        let service = service.with_clock(SimulatedClock::new()).with_close_delay(Duration::from_secs(20));
        let (mut first, disk) = (lane(flavor, &service), episode(0));
        first.deliver(disk.open()).await;
        first.deliver(disk.update_at(Severity::Critical)).await;
        first.deliver(disk.close()).await;
        lane(flavor, &service).deliver(new(episode(60).open())).await;
        service.settle();
        assert_eq!(first.states(), ["closed", "closed", "open"], "{flavor} {has_lookups}");
    }
}

#[test]
fn without_a_status_the_second_creation_waits_until_a_lookup_shows_the_close() {
    let open = sample::delivery(new(episode(60).open()));
    let older = |status| {
        response(200, &json!({ "id": "older", "status": status, "details": { "episode": sample::episode(0) } }))
    };
    let responses =
        [queued(), forbidden(), older("open"), queued(), forbidden(), older("open"), older("closed"), queued()];
    let paths: Vec<String> = (0..8).map(|count| path(&jsm(), &open, &responses[..count])).collect();
    let (status, lookup) = ("GET /requests/id", "GET /older");
    assert_eq!(paths, ["POST ", status, "GET /alias", "POST /older/close", status, lookup, lookup, "POST "]);
    assert_eq!(request(&jsm(), &open, &responses[..3]).1.uri().query(), Some("identifierType=id"));
    let absorbed = [&responses[..], &[forbidden(), older("open")]].concat();
    assert!(note(&outcome(&jsm(), &open, &absorbed)).contains("may have paged nobody"));
    let Outcome::Rejected(reason) = outcome(&jsm(), &open, &[&responses[..3], &[forbidden()]].concat()) else {
        panic!("not rejected")
    };
    assert!(reason.message.starts_with("an older alert has absorbed the page"), "{reason}");
    assert_eq!(path(&jsm(), &open, &[queued(), forbidden(), older("closed")]), "POST ");
}

#[test]
fn without_details_a_raised_count_proves_an_older_alert_only_in_the_first_attempt() {
    let open = sample::delivery(sample::issue());
    let counted = |count| {
        [queued(), applied(), response(200, &json!({ "data": { "id": "an-alert", "status": "open", "count": count } }))]
    };
    assert_eq!(path(&jsm(), &open, &counted(2)), "POST /an-alert/close");
    assert!(is_accepted(&outcome(&jsm(), &open, &counted(1))));
    assert!(is_accepted(&outcome(&jsm(), &open.with_maybe_applied(), &counted(2))));
}

#[test]
fn a_lookup_with_an_error_is_repeated_twice_and_fails_no_page() {
    let open = sample::delivery(new(episode(60).open()));
    let older =
        || response(200, &json!({ "id": "older", "status": "open", "details": { "episode": sample::episode(0) } }));
    for status in [429, 500] {
        let failed = || response(status, &json!({ "message": "no", "requestId": "r" }));
        assert_eq!(path(&jsm(), &open, &[queued(), applied(), failed(), failed(), older()]), "POST /older/close");
        let unchecked = outcome(&jsm(), &open, &[queued(), applied(), failed(), failed(), failed()]);
        assert!(note(&unchecked).contains("the lookup has failed"), "{status}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rise_keeps_the_page_of_another_integration_and_replaces_a_forgotten_alert() {
    for (later, is_acknowledged, alerts) in
        [(Severity::Critical, false, 2), (Severity::Warning, false, 3), (Severity::Critical, true, 3)]
    {
        let service = service(Flavor::Opsgenie);
        let (lane, disk) = (lane(Flavor::Opsgenie, &service), episode(0));
        let at = |severity| sample::delivery(IssueEvent { severity, ..disk.open() });
        let Outcome::Accepted(Some(receipt)) = deliver(&lane.sink, &at(Severity::Warning)).await else {
            panic!("no receipt")
        };
        assert!(service.close(&service.alerts()[0].id));
        let other = IssueEvent { severity: later, ..disk.open() };
        deliver(&lane.sink, &sample::delivery(if is_acknowledged { sample::acknowledged(other) } else { other })).await;
        let rise = at(Severity::Critical).with_prior(receipt).with_maybe_applied();
        assert!(is_accepted(&deliver(&lane.sink, &rise).await));
        let all = service.alerts();
        assert_eq!((all.len(), &*all[alerts - 1].priority, all[alerts - 1].is_open()), (alerts, "P1", true), "{later}");
    }
}

#[test]
fn a_refused_lookup_changes_nothing() {
    for dialect in [opsgenie(), jsm()] {
        for status in [200, 302, 400, 401, 403, 404, 405] {
            for body in [json!("<html>"), json!({ "message": "no", "requestId": "r" })] {
                let responses = [queued(), applied(), response(status, &body)];
                assert!(is_accepted(&outcome(&dialect, &sample::delivery(sample::issue()), &responses)), "{status}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_lookup_that_keeps_failing_is_given_up() {
    for flavor in FLAVORS {
        let service = service(flavor);
        let (mut lane, open) = (lane(flavor, &service), sample::issue());
        for lost in [3, 1] {
            lane.lose(lost);
            assert!(!lane.attempt(open.clone()).await);
        }
        assert!(lane.attempt(open).await);
        let count = |name| service.requests().iter().filter(|request| request.operation == name).count();
        assert_eq!((count("create"), count("get")), (1, 2), "{flavor}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_close_names_its_alert_and_uses_the_alias_only_if_the_receipt_may_be_outdated() {
    for flavor in FLAVORS {
        let service = service(flavor);
        let (lane, disk) = (lane(flavor, &service), episode(0));
        let open = async || -> Receipt {
            let Outcome::Accepted(Some(receipt)) = deliver(&lane.sink, &sample::delivery(disk.open())).await else {
                panic!("no receipt")
            };
            receipt
        };
        let former = open().await;
        assert!(former.as_str().contains(&format!(r#""alert_id":"{}""#, service.alerts()[0].id)));
        assert!(service.close(&service.alerts()[0].id));
        open().await;
        let close = sample::delivery(disk.close()).with_prior(former);
        assert!(is_accepted(&deliver(&lane.sink, &close).await));
        assert_eq!(lane.states(), ["closed", "open"], "{flavor}");
        assert!(is_accepted(&deliver(&lane.sink, &close.with_maybe_applied()).await));
        assert_eq!(lane.states(), ["closed", "closed"], "{flavor}");
    }
}
