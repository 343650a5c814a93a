//! Issues whose subject disappears, with the source and the standard detectors.

use std::collections::BTreeSet;

use bytes::Bytes;
use http::Response;
use tidegate_base::{Clock as _, Random};
use tidegate_detect::{Condition, Detector, Finding, IssueDetails, Ledger, Threshold};
use tidegate_event::{IssueKey, Resource, Severity};
use tidegate_testkit::ManualClock;
use tidegate_testkit::server::text;

use super::scene::{SYSTEM, Scene, listed, subscription};
use super::{ThreeNodes, json};

const SUBSYSTEM_WORKS: &str =
    "projection-stalled: The projection subsystem works again, or is turned off on all nodes.";

/// The metrics that remain without consumers.
fn others(_: u32) -> String {
    "kurrentdb_projection_state_size_bound{bound=\"LIMIT\"} 100\n".to_owned()
}

/// The metrics of consumers with every kind of issue.
fn failing(scrape: u32) -> String {
    let projections = r#"kurrentdb_projection_status{projection="faulted",status="Faulted"} 1
kurrentdb_projection_state_size{projection="faulted",partition="eu"} 70
kurrentdb_projection_running{projection="hung"} 1
kurrentdb_projection_progress{projection="hung"} 1
"#;
    let stalled = subscription("stalled", &[("items_processed", 7), ("last_known_event_number", scrape)]);
    [projections, &stalled, &subscription("parked", &[("parked_messages", 7)]), &others(scrape)].concat()
}

async fn scene_with_failing_consumers() -> Scene {
    let mut scene = Scene::start().await;
    let projections = r#"{"name":"faulted","status":"Faulted"},{"name":"hung","status":"Running","bufferedEvents":9}"#;
    scene.set_lists(&format!("{SYSTEM},{projections}"), &format!("{},{}", listed("stalled"), listed("parked")));
    scene.run(12, failing).await;
    assert_eq!(scene.open_kinds().len(), 5, "{:?}", scene.open_kinds());
    scene
}

fn deleted() -> BTreeSet<String> {
    let projection = |kind| format!("projection-{kind}: The projection was deleted.");
    let subscription = |kind| format!("subscription-{kind}: The subscription was deleted.");
    ["faulted", "stalled", "state-size"]
        .map(projection)
        .into_iter()
        .chain(["parked", "stalled"].map(subscription))
        .collect()
}

#[tokio::test(start_paused = true)]
async fn issues_of_deleted_consumers_close() {
    for (repeats_values, is_agent_stopped) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut scene = scene_with_failing_consumers().await;
        scene.set_lists(SYSTEM, "");
        if is_agent_stopped {
            scene.restart_agent().await;
        }
        let last = scene.scrapes;
        let metrics = |_| if repeats_values { failing(last) } else { others(last) };
        assert_eq!(scene.run(7, metrics).await, deleted(), "{repeats_values} {is_agent_stopped}");
        let requests = scene.requests("/subscriptions");
        scene.run(20, metrics).await;
        assert_eq!(scene.open_kinds(), [""; 0]);
        assert_eq!(scene.requests("/subscriptions"), requests + 2, "one in 10 minutes");
    }
}

#[tokio::test(start_paused = true)]
async fn missing_series_close_nothing_until_the_lists_show_the_deletion() {
    let mut scene = scene_with_failing_consumers().await;
    assert_eq!(scene.run(5, |_| String::new()).await, BTreeSet::new(), "still listed");
    scene.restart_agent().await;
    scene.set_lists("", "");
    scene.pages.set("/subscriptions", text(503, "[]"));
    let before = scene.requests("/subscriptions");
    assert_eq!(scene.run(15, |_| String::new()).await, BTreeSet::new(), "the lists are not ready");
    assert!(scene.requests("/subscriptions") - before <= 17, "the retries slow down");
    scene.set_lists(SYSTEM, "");
    let mut closed = scene.run(20, |_| String::new()).await;
    assert!(closed.remove(SUBSYSTEM_WORKS), "{closed:?}");
    assert_eq!(closed, deleted());
}

#[tokio::test(start_paused = true)]
async fn issues_of_projections_close_when_they_are_disabled() {
    let mut scene = scene_with_failing_consumers().await;
    scene.pages.set("/projections/any", text(404, ""));
    assert_eq!(scene.run(5, failing).await, BTreeSet::new(), "the leader still reports them");
    assert_eq!(scene.run(2, |_| String::new()).await, BTreeSet::new(), "a node may have them on");
    scene.pages.set("/info", text(200, r#"{"features":{"projections":false}}"#));
    let closed = scene.run(60, |_| String::new()).await;
    assert!(closed.contains("projection-faulted: Projections are disabled on the leader."), "{closed:?}");
}

#[tokio::test(start_paused = true)]
async fn subscription_with_the_name_of_a_deleted_one_is_monitored() {
    let mut scene = Scene::start().await;
    scene.set_lists(SYSTEM, "");
    scene.run(1, |_| subscription("parked", &[("parked_messages", 7)])).await;
    scene.set_lists(SYSTEM, &listed("parked"));
    scene.run(11, |_| subscription("parked", &[("parked_messages", 1)])).await;
    let issue = scene.ledger.open().next().expect("an issue");
    let url = format!(" {}/subscriptions/orders/parked/replayParked", scene.server.url());
    assert!(issue.remedy.ends_with(&format!("{url}`")) && url.starts_with(" http://"), "{}", issue.remedy);
}

#[tokio::test(start_paused = true)]
async fn healthy_leader_gets_one_request_for_each_list_in_ten_minutes() {
    let mut scene = Scene::start().await;
    scene.set_lists(SYSTEM, &format!("{},{}", listed("busy"), listed("idle")));
    let healthy = |scrape| {
        let busy = [("items_processed", scrape), ("last_known_event_number", scrape), ("in_flight_messages", 5)];
        let idle = [("connections", 1), ("checkpointed_event_number", 491), ("last_known_event_number", 500)];
        subscription("busy", &busy) + &subscription("idle", &idle)
    };
    scene.run(30, healthy).await;
    assert_eq!(["/subscriptions", "/projections/any"].map(|path| scene.requests(path)), [3, 3]);
}

#[tokio::test(start_paused = true)]
async fn issues_of_a_replaced_volume_and_a_removed_queue_close() {
    let metrics = |volume: &str, queue: &str, value: u32| {
        let disk =
            |kind, bytes| format!("kurrentdb_sys_disk_bytes{{kind=\"{kind}\",disk=\"{volume}\"}} {bytes}000000000\n");
        let delay = format!("kurrentdb_queue_queueing_duration_max_seconds{{name=\"{queue}\"}} {value}\n");
        disk("used", value) + &disk("total", 100) + &delay
    };
    let mut scene = Scene::start().await;
    scene.run(6, |_| metrics("/old", "Readers", 85)).await;
    assert_eq!(scene.open_kinds(), ["disk-usage", "queue-delay"]);
    assert_eq!(scene.run(5, |_| String::new()).await, BTreeSet::new(), "missing data");
    let expected = [
        "disk-usage: The volume was unmounted or replaced: the node no longer lists it.",
        "queue-delay: The node no longer lists the queue.",
    ];
    assert_eq!(Vec::from_iter(scene.run(2, |_| metrics("/new", "Main", 0)).await), expected);
}

fn license(days: &str, is_valid: bool, notes: &str) -> Response<Bytes> {
    json(format!(r#"{{"daysRemaining":"{days}","isValid":"{is_valid}","notes":"{notes}"}}"#).into())
}

#[tokio::test(start_paused = true)]
async fn license_expiry_closes_without_a_key_or_a_date_but_not_with_an_invalid_key() {
    let forever = "2,912,775.00";
    for (response, expected) in [
        (text(404, ""), Some("The node no longer has a license key.")),
        (license(forever, true, ""), Some("The node now has a license without an expiry date.")),
        (text(404, r#""Invalid license: Example. is expired""#), None),
        (license(forever, false, ""), None),
        (license(forever, true, "Configured license could not be validated."), None),
        (text(503, ""), None),
    ] {
        let mut scene = Scene::start().await;
        scene.pages.set("/license", license("5.00", true, ""));
        scene.run(1, others).await;
        assert_eq!(scene.open_kinds(), ["license-expiry"]);
        scene.pages.set("/license", response);
        scene.restart_agent().await;
        let expected: BTreeSet<_> = expected.iter().map(|cause| format!("license-expiry: {cause}")).collect();
        assert_eq!(scene.run(1, others).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn certificate_expiry_closes_when_the_node_responds_without_tls() {
    let nodes = ThreeNodes::start().await;
    let node = Resource::new().with_cluster("orders").with_node(nodes.servers[0].address().to_string());
    let expired = Condition::Met(IssueDetails::new(Severity::Critical, "Expired"));
    let expired = Finding::new(IssueKey::new("certificate-expiry", node), expired, ManualClock::new().now());
    let open = Ledger::new(Random::seeded(1)).apply(expired).expect("opens");
    let mut detector = Threshold::certificate_expiry().build().expect("valid");
    let mut findings = Vec::new();
    for signal in [open.into()].into_iter().chain(nodes.open().await.next().await.signals) {
        detector.observe(&signal, &mut findings);
    }
    let conditions: Vec<Condition> = findings.into_iter().map(|finding| finding.condition).collect();
    assert_eq!(conditions, [Condition::cleared("The node is now polled without TLS.")]);
}
