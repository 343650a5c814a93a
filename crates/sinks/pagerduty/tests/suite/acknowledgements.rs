//! Acknowledgements on their way to PagerDuty, and the page after their end.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde_json::json;
use tidegate_base::Secret;
use tidegate_event::{Acknowledgement, IssueEvent, Notice, Onset, Stability};
use tidegate_harness::delivery::outcome;
use tidegate_harness::pager::Lane;
use tidegate_harness::simulation::world::{Level, World};
use tidegate_http::HttpSink;
use tidegate_sink::Outcome;
use tidegate_sink_pagerduty::{PagerDuty, PagerDutySink};
use tidegate_testkit::model::PagerDutyService;
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::json as response;

use crate::common::{KEY, body, ok, service};

const API_KEY: &str = "u+s3cret0123456789ab";

fn new_lane(api_key: Option<&str>) -> Lane<PagerDuty, PagerDutyService> {
    let mut builder = PagerDutySink::builder().with_routing_key(Secret::literal(KEY));
    if let Some(key) = api_key {
        builder = builder.with_api_key(Secret::literal(key));
    }
    Lane::new(builder.build_dialect().expect("a dialect"), service().with_api_key(API_KEY))
}

fn acknowledged_in(origin: &str, issue: IssueEvent) -> IssueEvent {
    issue.with_acknowledgement(Some(Acknowledgement::new("anna", sample::at()).with_note("on it").with_origin(origin)))
}

#[tokio::test(start_paused = true)]
async fn pages_once_after_an_acknowledgement_ends_whichever_response_is_lost() {
    for lost in 1..=7 {
        let mut lane = new_lane(None);
        let disk = Episode::new("disk-usage");
        lane.lose(lost);
        lane.deliver(disk.open()).await;
        lane.deliver(acknowledged_in("slack:C1", disk.update())).await;
        assert_eq!(lane.states(), ["acknowledged"], "{lost}");
        let details = lane.network.mock.alerts()[0].last()["payload"]["custom_details"].clone();
        assert_eq!(details["acknowledgement"], "Acknowledged by anna: on it");
        lane.deliver(disk.update().with_notice(Notice::Reminder)).await;
        lane.deliver(disk.update().with_notice(Notice::Reminder)).await;
        assert_eq!(lane.states(), ["resolved", "triggered"], "{lost}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_incident_that_was_acknowledged_before_the_problem_began_is_replaced_once() {
    let (later, earlier) = (Onset::At(DateTime::<Utc>::MAX_UTC), Onset::At(DateTime::UNIX_EPOCH));
    let (replaced, continued) = (&["resolved", "triggered"][..], &["acknowledged"][..]);
    for (api_key, onset, expected) in [
        (API_KEY, later, replaced),
        (API_KEY, earlier, continued),
        (API_KEY, Onset::BeforeFirstMeasurement, continued),
        ("a-revoked-key", later, continued),
    ] {
        // After a lost lookup, which is the second or third request, the retry only triggers.
        for lost in [0, 1, 4, 5] {
            let mut lane = new_lane(Some(api_key));
            lane.deliver(Episode::new("disk-usage").open()).await;
            assert!(lane.network.mock.acknowledge_by_hand(&sample::key("disk-usage").id()));
            lane.lose_receipt();
            let mut open = Episode::of(sample::key("disk-usage"), sample::episode(60)).open();
            onset.attach(&mut open);
            lane.lose(lost);
            lane.deliver(open).await;
            assert_eq!(lane.states(), expected, "{api_key} {onset:?} {lost}");
        }
    }
}

#[test]
fn a_lookup_is_repeated_twice_after_a_server_error_and_its_failure_is_noted() {
    let lane = new_lane(Some(API_KEY));
    let notes = |lookups: &[u16]| {
        let lookups = lookups.iter().map(|status| response(*status, &json!({ "incidents": [], "more": false })));
        let responses: Vec<_> = std::iter::once(ok()).chain(lookups).collect();
        match outcome(lane.sink.dialect(), &sample::delivery(sample::issue()), &responses) {
            Outcome::Accepted(Some(receipt)) => receipt.note().is_some(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!([&[500, 500, 200][..], &[500, 500, 500], &[429]].map(notes), [false, true, true]);
}

#[tokio::test(start_paused = true)]
async fn pages_after_an_acknowledgement_that_was_never_confirmed() {
    let mut lane = new_lane(None);
    let disk = Episode::new("disk-usage");
    lane.lose(2);
    assert!(!lane.attempt(acknowledged_in("slack:C1", disk.open())).await);
    assert_eq!(lane.states(), ["acknowledged"]);
    lane.deliver(disk.update()).await;
    assert_eq!(lane.states(), ["resolved", "triggered"]);
}

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_is_sent_once_and_never_to_its_origin() {
    let disk = Episode::new("disk-usage");
    for (origin, api_key, expected) in
        [("slack:C1", None, 1), ("pagerduty:us", Some("u+key"), 0), ("pagerduty:us", None, 1)]
    {
        let mut lane = new_lane(api_key);
        for issue in [disk.open(), disk.update(), disk.close()] {
            lane.deliver(acknowledged_in(origin, issue)).await;
        }
        let requests = lane.network.mock.requests();
        assert_eq!(requests.iter().filter(|request| request.body["event_action"] == "acknowledge").count(), expected);
        assert_eq!(lane.states(), ["resolved"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_alert_of_a_group_pages_although_the_acknowledgement_was_not_polled() {
    let group = Episode::new("disk-usage");
    for (api_key, lost) in [(API_KEY, 0), (API_KEY, 1), (API_KEY, 2), (API_KEY, 3), (API_KEY, 4), ("wrong", 0)] {
        let mut lane = new_lane(Some(api_key));
        lane.deliver(group.open()).await;
        lane.network.mock.acknowledge_by_hand(&group.key().id());
        lane.lose(lost);
        lane.deliver(group.update().with_notice(Notice::NewAlert)).await;
        assert_eq!(lane.states().first(), Some(&"resolved"), "{api_key} {lost}");
        assert_eq!(lane.states().last(), Some(&"triggered"), "{api_key} {lost}");
    }
    let mut lane = new_lane(Some(API_KEY));
    lane.deliver(group.open()).await;
    lane.deliver(group.update().with_notice(Notice::NewAlert)).await;
    assert_eq!(lane.states(), ["triggered"], "an incident that pages keeps its escalation");
}

#[tokio::test(start_paused = true)]
async fn the_router_pages_after_an_acknowledgement_that_ends_before_its_retry() {
    let lane = new_lane(None);
    let sink = HttpSink::new(lane.sink.dialect().clone(), Arc::clone(&lane.network));
    let mut world = World::new(1);
    let handle = world.spawn_router("pagerduty", sink);
    world.publish_level(0, 0, Level::Critical);
    tokio::time::sleep(Duration::from_mins(1)).await;
    let episode = handle.snapshot().await.expect("a snapshot").issues[0].episode;
    lane.lose(2);
    handle.acknowledge(episode, Acknowledgement::new("anna", sample::at())).await.expect("saved");
    while lane.states() != ["acknowledged"] {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    handle.unacknowledge(episode, "anna").await.expect("saved");
    tokio::time::sleep(Duration::from_mins(1)).await;
    assert_eq!(lane.states(), ["resolved", "triggered"]);
}

#[test]
fn the_alert_links_to_its_page() {
    let issue = sample::issue().with_external_url("https://tidegate.example.com");
    let url = format!("https://tidegate.example.com/issues/{}", issue.episode);
    let body = body(&sample::delivery(issue), &[]);
    assert_eq!(body["client_url"], url);
    assert!(body["links"].as_array().expect("links").iter().any(|link| link["href"] == url));
}

#[tokio::test(start_paused = true)]
async fn pages_after_an_acknowledgement_whose_receipt_was_lost() {
    let disk = Episode::new("disk-usage");
    let mut lane = new_lane(None);
    lane.deliver(acknowledged_in("slack:C1", disk.open())).await;
    lane.lose_receipt();
    lane.deliver(disk.update().with_notice(Notice::AcknowledgementEnded)).await;
    assert_eq!(lane.states(), ["resolved", "triggered"]);
}

#[tokio::test(start_paused = true)]
async fn an_earlier_acknowledgement_of_a_group_is_not_sent() {
    let disk = Episode::new("disk-usage");
    let mut lane = new_lane(None);
    for second in [20, 10] {
        let given = Acknowledgement::new("anna", sample::issue().at + Duration::from_secs(second));
        lane.deliver(disk.update().with_acknowledgement(Some(given))).await;
    }
    let requests = lane.network.mock.requests();
    assert_eq!(requests.iter().filter(|request| request.body["event_action"] == "acknowledge").count(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_more_severe_member_pages_once_whichever_response_is_lost() {
    for api_key in [None, Some(API_KEY), Some("wrong")] {
        for lost in 0..=4 {
            let mut lane = new_lane(api_key);
            let group = Episode::new("disk-usage");
            lane.deliver(group.open()).await;
            lane.network.mock.acknowledge_by_hand(&group.key().id());
            lane.lose(lost);
            lane.deliver(group.update().with_notice(Notice::HigherSeverity)).await;
            assert_eq!(lane.states(), ["resolved", "triggered"], "{api_key:?} {lost}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_more_severe_member_replaces_an_unacknowledged_incident_only_without_an_api_key() {
    for (api_key, expected) in [(None, &["resolved", "triggered"][..]), (Some(API_KEY), &["triggered"])] {
        let mut lane = new_lane(api_key);
        let group = Episode::new("disk-usage");
        lane.deliver(group.open()).await;
        lane.deliver(group.update().with_notice(Notice::HigherSeverity)).await;
        assert_eq!(lane.states(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_relapse_reopens_an_incident_that_someone_has_resolved() {
    let mut lane = new_lane(None);
    let disk = Episode::new("disk-usage");
    lane.deliver(disk.open()).await;
    assert!(lane.network.mock.resolve_by_hand(&disk.update().key.pager_id()));
    lane.deliver(disk.update().with_stability(Stability::Recovering)).await;
    assert_eq!(lane.states(), ["resolved"]);
    lane.deliver(disk.update()).await;
    assert_eq!(lane.states(), ["resolved", "triggered"]);
}
