//! The mute for a rolling restart, and the timeline of an upgrade.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::Kind;
use tidegate_event::{IssueEvent, IssueKey, Resource};
use tidegate_router::{Mute, MuteMatcher, MuteSchedule, MuteWindow, NewMute, Records, TimelineKind};
use tidegate_store::{MemoryLog, MemoryState};

use crate::alerts::run;
use crate::incident::Incident;
use crate::setup::Setup;

/// With polls from this second on, a restart opens `cluster-consensus` in both recordings.
const START: f64 = 6.0;
static SETUP: Setup = Setup {
    discover: false,
    physical_memory: Some(24 << 30),
    services: Vec::new(),
    moves: Vec::new(),
    nodes: Vec::new(),
};

fn mute(now: DateTime<Utc>) -> Mute {
    let mut request = NewMute::default();
    request.cluster = Some("orders".into());
    request.labels = Some(MuteMatcher::rolling_restart_labels().expect("valid matchers"));
    request.duration = Some(Duration::from_secs(2_000));
    request.build(now, &[]).expect("a valid mute")
}

fn kinds(events: &[IssueEvent]) -> Vec<&str> {
    let kinds: BTreeSet<&str> = events.iter().map(|event| &**event.key.kind()).collect();
    kinds.into_iter().collect()
}

/// Returns the events that are sent during the mute.
async fn run_muted(incident: &Incident) -> Vec<IssueEvent> {
    let mute = mute(incident.started);
    let window = MuteWindow::new("restart", mute.matcher, MuteSchedule::once(mute.start, mute.end));
    run(incident, &SETUP, START, |router| router.with_mute_windows([window])).await
}

#[tokio::test(start_paused = true)]
async fn restarts_are_muted_and_the_outage_is_sent() {
    let incident = Incident::read("secure-restarts-26");
    let all = run(&incident, &SETUP, START, |router| router).await;
    assert_eq!(kinds(&all), ["cluster-consensus", "cluster-unavailable", "unstable-leadership"]);

    let sent = run_muted(&incident).await;
    assert_eq!(kinds(&sent), ["cluster-unavailable"]);
    // All nodes are killed at 480 s.
    assert!((480..545).contains(&(sent[0].at - incident.started).num_seconds()), "{sent:?}");
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_is_muted_and_is_in_the_timeline() {
    let incident = Incident::read("upgrade-to-26");
    let state = Arc::new(MemoryState::new());
    let all = run(&incident, &SETUP, START, |router| router.with_storage(MemoryLog::new(), state.clone())).await;
    assert_eq!(kinds(&all), ["cluster-consensus", "projection-faulted"]);
    // The projection has faulted before the first restart.
    assert_eq!(kinds(&run_muted(&incident).await), ["projection-faulted"]);

    let timeline = Records::new(state).timeline("orders", &[]).await.expect("memory does not fail");
    let changes = timeline.into_iter().filter(|entry| entry.kind == TimelineKind::VersionChanged);
    let expected = [11, 12, 13].map(|host| format!("10.20.0.{host}:2113 has changed from 24.10.14 to 26.1.0"));
    assert_eq!(changes.map(|entry| entry.summary).collect::<Vec<_>>(), expected);
}

#[test]
fn the_mute_covers_no_other_kind() {
    let matcher = mute(DateTime::UNIX_EPOCH).matcher;
    let is_muted = |kind: &&str| matcher.matches_issue(&IssueKey::new(*kind, Resource::new().with_cluster("orders")));
    let muted: Vec<_> = Kind::ALL.iter().map(|kind| kind.name).filter(is_muted).collect();
    assert_eq!(muted, ["cluster-consensus", "unstable-leadership"]);
}

#[test]
fn an_outage_is_never_a_duplicate_or_a_symptom() {
    let outage = Kind::named("cluster-unavailable").expect("a kind");
    assert!(outage.incident.is_none() && outage.symptom_of.is_none(), "{outage:?}");
}
