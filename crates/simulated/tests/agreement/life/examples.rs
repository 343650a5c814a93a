//! Single stories, with their texts and the operator's reactions.

use std::time::Duration;

use tidegate_base::Clock;
use tidegate_event::{Fields, IssueEvent, LogLevel, LogRecord, Resource, Sample, Severity, Signal};
use tidegate_mock_kurrentdb::Backup;
use tidegate_router::MuteMatcher;
use tidegate_status::HealthReport;

use super::file::Style;
use super::site::{BALANCER, Site, address};
use super::story::{Change, Story};
use crate::agent::Agent;

const MINUTE: Duration = Duration::from_mins(1);

/// Starts three voters. Each test needs its own `number`, for its port.
async fn start(number: u32, style: Style) -> Site {
    start_with(number, style, false).await
}

async fn start_with(number: u32, style: Style, takes_turns: bool) -> Site {
    let story = Story {
        voters: 3,
        replicas: 0,
        style,
        takes_turns,
        reads_size: false,
        has_expected_nodes: true,
        ..Story::new(4_980 + number)
    };
    let site = Site::start(&story).await;
    site.run(2 * MINUTE).await;
    site
}

async fn play(site: &mut Site, change: Change) {
    site.apply(change).await;
    site.agent.start();
    site.run(2 * MINUTE).await;
}

async fn open(site: &Site, kind: &str) -> Vec<IssueEvent> {
    let issues = site.agent.handle().snapshot().await.expect("a running agent").issues;
    issues.iter().filter(|issue| **issue.key.kind() == *kind).cloned().collect()
}

fn node(name: &str) -> Resource {
    Resource::new().with_cluster("orders").with_node(name)
}

/// Logs a fatal error under the host name of a node.
async fn log_crash(site: &Site, machine: usize) {
    let host = node(&address(site.story.seed, machine).ip().to_string());
    let line = LogRecord::new(host, "Host terminated", site.clock.now()).with_level(LogLevel::Fatal);
    let signal = Signal::from(line.with_fields(Fields::from_iter([("ProcessId", "1")])));
    site.agent.handle().publish([signal]).await.expect("a running agent");
}

#[tokio::test(start_paused = true)]
async fn a_loss_opens_once_and_only_a_person_closes_it() {
    let mut site = start(0, Style::All).await;
    site.agent.stop().await;
    play(&mut site, Change::Restore).await;
    site.run(16 * MINUTE).await;
    let [first] = &open(&site, "events-lost").await[..] else { panic!("not one issue") };
    assert_eq!((first.severity, &*first.summary), (Severity::Critical, "Cluster orders has lost committed events"));
    assert!(!first.stale && !first.is_recovered());

    play(&mut site, Change::Restore).await;
    let [second] = &open(&site, "events-lost").await[..] else { panic!("not one issue") };
    let last =
        site.agent.events.lock().expect("no panic").iter().rfind(|event| event.episode == first.episode).cloned();
    assert!(last.is_some_and(|event| event.is_closed() && event.cause.starts_with("Replaced by")));
    assert!(second.remedy.ends_with(&format!("`tidegate close {}`", second.key.id())), "{}", second.remedy);
    site.agent.handle().close_stale(second.episode, "anna").await.expect("closed");
    site.run(MINUTE).await;
    site.agent.stop().await;
    play(&mut site, Change::PowerFailure).await;
    assert_eq!(open(&site, "events-lost").await, []);
}

#[tokio::test(start_paused = true)]
async fn new_voters_without_the_events_are_a_warning() {
    let mut site = start(1, Style::Balancer).await;
    play(&mut site, Change::Migration { stops_former: true }).await;
    let issue = open(&site, "events-lost").await.remove(0);
    assert_eq!(issue.severity, Severity::Warning);
    assert!(issue.cause.contains("migration") && issue.cause.contains(&site.blue.address(3)), "{}", issue.cause);
}

#[tokio::test(start_paused = true)]
async fn all_advice_protects_the_last_copy_until_it_has_joined() {
    let mut site = start(2, Style::All).await;
    log_crash(&site, 3).await;
    assert!(open(&site, "node-fatal").await[0].remedy.starts_with("Check whether"));
    play(&mut site, Change::VolumesLost).await;
    let advice = format!("Disable the automatic restart of {}, and copy", site.blue.address(3));
    for kind in ["events-lost", "cluster-consensus", "node-fatal"] {
        let remedy = open(&site, kind).await.remove(0).remedy;
        // The alerts about the crash list its repair too.
        let first_step = format!("1. Disable the automatic restart of {}.\n2. Copy", site.blue.address(3));
        assert!(remedy.starts_with(if kind == "events-lost" { &advice } else { &first_step }), "{kind}: {remedy}");
        assert!(!remedy.contains("Start "), "{kind}: {remedy}");
    }
    let cursor = site.agent.handle().cursor("kurrentdb").await.expect("a running agent");
    let source = site.agent.source.clone().remembering(cursor.expect("a cursor"));
    let check = site.run_during(source.ok_to_stop(&site.blue.address(2))).await;
    assert!(check.notes.concat().contains(&advice), "{check:?}");
    let check = site.run_during(source.ok_to_stop(&site.blue.address(3))).await;
    assert!(check.is_final && check.reasons.concat().starts_with(&advice), "{check:?}");

    for _ in 0..3 {
        site.blue.start(3);
        site.run(2 * MINUTE).await;
    }
    assert!(open(&site, "node-fatal").await[0].remedy.starts_with("To prevent the next crash"));
    assert!(open(&site, "events-lost").await[0].remedy.starts_with("To restore the events"));
}

#[tokio::test(start_paused = true)]
async fn the_advice_for_a_lone_leader_lasts_through_restarts_of_the_agent_and_its_peers() {
    let mut site = start(3, Style::All).await;
    let advice = format!("Start or restart no node yet. If {} runs with `ClusterSize=1`", site.blue.address(1));
    play(&mut site, Change::LoneSurvivor(0)).await;
    site.agent.stop().await;
    play(&mut site, Change::PeerRestarts(0)).await;
    assert_eq!((open(&site, "cluster-consensus").await.len(), open(&site, "cluster-unavailable").await.len()), (3, 0));
    let events = site.agent.events.lock().expect("no panic").clone();
    for event in events.iter().filter(|event| &**event.key.kind() == "cluster-consensus") {
        assert!(event.remedy.starts_with(&advice), "{event:?}");
    }

    play(&mut site, Change::Death(0)).await;
    let remedy = open(&site, "cluster-unavailable").await.remove(0).remedy;
    assert!(remedy.contains("Start all stopped nodes"), "the advice does not prolong an outage: {remedy}");
}

#[tokio::test(start_paused = true)]
async fn an_idle_lone_leader_does_not_wait_for_the_nodes_that_it_rejects() {
    let mut site = start(4, Style::All).await;
    play(&mut site, Change::StrayFollower(0)).await;
    site.blue.set_write_rate(0.0);
    site.run(3 * MINUTE).await;
    assert_eq!(open(&site, "cluster-unavailable").await, []);
    let issues = open(&site, "cluster-consensus").await;
    assert_eq!(issues.iter().filter(|issue| issue.remedy.contains("ClusterSize=1")).count(), 3, "{issues:?}");
}

#[tokio::test(start_paused = true)]
async fn the_last_seconds_of_a_leader_change_no_remedy() {
    let mut site = start(11, Style::All).await;
    play(&mut site, Change::Death(2)).await;
    play(&mut site, Change::MajorityLost).await;
    assert_eq!(open(&site, "cluster-unavailable").await.len(), 1);
    let events = site.agent.events.lock().expect("no panic");
    assert!(events.iter().all(|event| !event.remedy.contains("ClusterSize=1")), "{events:?}");
}

#[tokio::test(start_paused = true)]
async fn a_new_agent_prefers_none_of_several_lone_leaders() {
    let mut site = start(12, Style::All).await;
    site.apply(Change::AllAlone).await;
    site.agent = Agent::with_source(site.agent.source.clone(), site.clock);
    site.agent.start();
    site.run(MINUTE).await;
    let events = site.agent.events.lock().expect("no panic");
    let [event] = &events[..] else { panic!("not one alert: {events:?}") };
    assert!(event.severity == Severity::Critical && event.summary.starts_with("Cluster orders has 3 leaders"));
    assert!(event.remedy.contains("If one of ") && event.remedy.contains("ClusterSize=1"), "{}", event.remedy);
}

#[tokio::test(start_paused = true)]
async fn a_dead_member_that_its_peers_list_is_named_instead_of_a_retired_machine() {
    let mut site = start(13, Style::Balancer).await;
    site.agent.stop().await;
    for number in [2, 3] {
        site.blue.kill(number);
        site.run(MINUTE).await;
        site.blue.relocate(number, address(site.story.seed, 10 + number).ip());
        site.blue.start(number);
        site.run(MINUTE).await;
        site.apply(Change::Expiry).await;
    }
    site.blue.kill(3);
    site.run(MINUTE).await;
    site.agent.start();
    site.run(2 * MINUTE).await;
    let nodes: Vec<Resource> =
        open(&site, "cluster-consensus").await.iter().map(|issue| issue.key.resource().clone()).collect();
    assert_eq!(nodes, [node(&site.blue.address(3))]);
}

#[tokio::test(start_paused = true)]
async fn a_load_balancer_that_takes_turns_is_no_missing_node() {
    let mut site = start_with(14, Style::Balancer, true).await;
    play(&mut site, Change::MajorityLost).await;
    play(&mut site, Change::Death(0)).await;
    site.blue.set_seed(3, false);
    for number in [1, 2] {
        site.blue.start(number);
    }
    site.run(3 * MINUTE).await;
    let nodes: Vec<Resource> =
        open(&site, "cluster-consensus").await.iter().map(|issue| issue.key.resource().clone()).collect();
    assert_eq!(nodes, [node(&site.blue.address(3))]);
}

#[tokio::test(start_paused = true)]
async fn a_longer_log_at_new_addresses_is_a_migration_and_replaces_no_critical_loss() {
    let mut site = start(15, Style::Names).await;
    play(&mut site, Change::VolumesLost).await;
    (1..=3).for_each(|number| site.green.kill(number));
    for number in 1..=3 {
        site.green.restore(number, Backup::EMPTY);
        site.green.start(number);
    }
    site.green.set_write_rate(100_000.0);
    site.run(MINUTE).await;
    play(&mut site, Change::Migration { stops_former: true }).await;
    let mut issues = open(&site, "events-lost").await;
    issues.sort_by_key(|issue| issue.opened_at);
    assert_eq!(issues.iter().map(|issue| issue.severity).collect::<Vec<_>>(), [Severity::Critical, Severity::Warning]);
}

#[tokio::test(start_paused = true)]
async fn a_further_loss_inherits_the_last_copy() {
    let mut site = start(16, Style::All).await;
    for _ in 0..10 {
        play(&mut site, Change::VolumesLost).await;
    }
    let [issue] = &open(&site, "events-lost").await[..] else { panic!("not one issue") };
    assert!(issue.remedy.contains(&site.blue.address(3)), "{}", issue.remedy);
}

#[tokio::test(start_paused = true)]
async fn the_outage_of_the_former_cluster_closes_as_no_longer_monitored() {
    let mut site = start(5, Style::Balancer).await;
    play(&mut site, Change::MajorityLost).await;
    play(&mut site, Change::Migration { stops_former: false }).await;
    let events = site.agent.events.lock().expect("no panic");
    let last = events.iter().rfind(|event| &**event.key.kind() == "cluster-unavailable").expect("an outage");
    assert!(last.is_closed() && last.cause.starts_with("No longer monitored"), "{last:?}");
    assert!(events.iter().all(|event| &**event.key.kind() != "events-lost"));
}

#[tokio::test(start_paused = true)]
async fn a_log_belongs_to_its_node_and_a_machine_is_no_node() {
    let site = start(6, Style::All).await;
    log_crash(&site, 2).await;
    let issue = open(&site, "node-fatal").await.remove(0);
    let is_muted_by =
        |number| MuteMatcher::new().with_resource(node(&site.blue.address(number))).matches_issue(&issue.key);
    assert_eq!([1, 2, 3].map(is_muted_by), [false, true, false]);

    let sample = |name| Sample::new(name, node("worker-2"), 1.0, "1", site.clock.now()).expect("finite");
    site.agent
        .handle()
        .publish(["system.cpu.physical.count", "system.load.1m"].map(sample))
        .await
        .expect("a running agent");
    let reports = HealthReport::of_clusters(site.agent.handle(), &["orders"], site.clock.now()).await;
    let report = serde_json::to_value(&reports.expect("a running agent")[0]).expect("JSON");
    let count = |field: &str| report[field].as_array().expect("a list").len();
    assert_eq!((count("nodes"), count("machines"), report["nodes"][1]["open_issues"].as_u64()), (3, 1, Some(1)));
}

#[tokio::test(start_paused = true)]
async fn no_node_may_stop_next_to_one_in_a_crash_loop() {
    let site = start(7, Style::All).await;
    for _ in 0..3 {
        site.blue.restart(3);
        site.run(MINUTE).await;
    }
    let cursor = site.agent.handle().cursor("kurrentdb").await.expect("a running agent");
    let source = site.agent.source.clone().remembering(cursor.expect("a cursor"));
    for (number, may_stop) in [(2, false), (3, true)] {
        assert_eq!(site.run_during(source.ok_to_stop(&site.blue.address(number))).await.is_ok(), may_stop);
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_copy_stays_protected_at_a_new_address_and_its_issue_outlasts_a_move() {
    let mut site = start(8, Style::Balancer).await;
    play(&mut site, Change::VolumesLost).await;
    site.blue.relocate(3, address(site.story.seed, 13).ip());
    site.blue.diverge(3);
    site.blue.start(3);
    site.run(2 * MINUTE).await;
    let remedy = open(&site, "cluster-consensus").await.remove(0).remedy;
    assert!(remedy.starts_with(&format!("Disable the automatic restart of {}", site.blue.address(3))), "{remedy}");
    play(&mut site, Change::Migration { stops_former: false }).await;
    assert_eq!(open(&site, "events-lost").await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_loss_is_no_migration_while_the_leader_expects_a_former_voter() {
    let site = start(9, Style::Balancer).await;
    (1..=3).for_each(|number| site.blue.kill(number));
    site.run(MINUTE).await;
    for number in [1, 2] {
        site.blue.relocate(number, address(site.story.seed, 14 + number).ip());
        site.blue.restore(number, Backup::EMPTY);
        site.blue.start(number);
    }
    site.names().insert(BALANCER, vec![15, 16]);
    site.run(2 * MINUTE).await;
    let severities: Vec<Severity> = open(&site, "events-lost").await.iter().map(|issue| issue.severity).collect();
    assert_eq!(severities, [Severity::Critical]);
}

#[tokio::test(start_paused = true)]
async fn a_reused_address_does_not_end_an_outage_under_a_new_name() {
    let mut site = start(10, Style::All).await;
    play(&mut site, Change::AddressReused { node: 1, is_outage: true }).await;
    play(&mut site, Change::Rewrite(Style::Names)).await;
    assert_eq!(open(&site, "cluster-unavailable").await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_remedies_name_a_lone_leader_after_it_has_stopped_until_a_majority_leads() {
    let mut site = start(17, Style::Names).await;
    (1..=3).for_each(|number| site.blue.kill(number));
    site.blue.set_cluster_size(1, 1);
    site.blue.start(1);
    site.run(2 * MINUTE).await;
    site.blue.kill(1);
    site.run(MINUTE).await;
    site.agent.stop().await;
    site.agent.start();
    site.run(MINUTE).await;
    let issues = [open(&site, "cluster-unavailable").await, open(&site, "cluster-consensus").await].concat();
    let has_condition =
        |remedy: &str| remedy.starts_with("If ") && remedy.matches("has run with `ClusterSize=1`").count() == 1;
    assert!(!issues.is_empty() && issues.iter().all(|issue| has_condition(&issue.remedy)), "{issues:?}");

    for number in [2, 3] {
        site.blue.start(number);
    }
    site.run(7 * MINUTE).await;
    let issues = open(&site, "cluster-consensus").await;
    assert!(!issues.is_empty() && !issues.iter().any(|issue| has_condition(&issue.remedy)), "{issues:?}");
}

#[tokio::test(start_paused = true)]
async fn a_crashed_node_may_start_while_the_leader_has_a_follower() {
    let mut site = start(18, Style::All).await;
    site.file.expected_nodes = Some(5);
    site.agent.reload(site.file.source(site.story.seed, site.clock)).await;
    site.blue.kill(3);
    site.run(2 * MINUTE).await;
    let issues = open(&site, "cluster-consensus").await;
    let remedy = |words| &issues.iter().find(|issue| issue.summary.contains(words)).expect(words).remedy;
    assert!(remedy("is down").contains("Start it if it has stopped"), "{issues:?}");
    assert!(remedy("without showing a majority").contains("its followers running"), "{issues:?}");

    site.blue.kill(1);
    site.run(2 * MINUTE).await;
    let events = site.agent.events.lock().expect("no panic");
    assert!(events.iter().all(|event| !event.remedy.contains("ClusterSize=1")), "{events:?}");
}
