//! Walks the catalogue: without one of its needs, an issue still opens, or the coverage shows that it cannot.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate_detect::{CoverageState, NodeFatal, ScavengeFailed};
use tidegate_event::internal::{Kind, Machine, Need, Request, Supply};
use tidegate_event::{Event, Signal};
use tidegate_mock_kurrentdb::Cluster as Nodes;
use tidegate_simulated::{Cluster, Scenario};

use crate::is_selected;
use crate::monitor::Monitor;

/// Takes a need away from the nodes.
fn take_away(need: Need, nodes: &Nodes) {
    match need {
        Need::Gossip => nodes.forbid("/gossip"),
        Need::Request(request) => nodes.forbid(request.path()),
        Need::Metric(metric) => {
            metric.names.iter().for_each(|name| nodes.disable_metric(name.trim_start_matches("kurrentdb.")));
        }
        Need::ScavengeStatus => nodes.disable_metric("statuses"),
        Need::Machine(Machine::Load) => nodes.disable_metric("sys_load_avg"),
        Need::Machine(Machine::Memory) => nodes.disable_metric("sys_mem_bytes"),
        Need::Machine(Machine::Volumes) => nodes.disable_metric("sys_disk_bytes"),
        Need::Checkpoint => nodes.streams(|streams| streams.set_readable("$all", false)),
        Need::Machine(Machine::Cores) | Need::Tls | Need::Log(_) | Need::NamedVolumes | Need::Target => {}
    }
}

/// Returns whether a signal meets a need, and comes from the scenario or the settings instead of the nodes.
fn is_played(need: Need, signal: &Signal) -> bool {
    match (need, signal) {
        (Need::Log(_), Signal::Event(Event::Log(_))) => true,
        (_, Signal::Event(Event::Metric(sample))) => match need {
            Need::Log(_) => matches!(Supply::read(sample), Some((Need::Log(_), _))),
            Need::Tls => &*sample.name == "kurrentdb.certificate.not_after",
            Need::Request(Request::License) => &*sample.name == "kurrentdb.license.not_after",
            Need::Machine(Machine::Cores) => &*sample.name == "system.cpu.physical.count",
            Need::NamedVolumes => &*sample.name == "system.filesystem.missing",
            _ => false,
        },
        _ => false,
    }
}

/// Plays the scenario of a kind until its issue opens. Returns whether it did, and the coverage.
async fn play(kind: &Kind, missing: Vec<Need>) -> (bool, Option<CoverageState>) {
    let scenario = Scenario::all().find(|scenario| scenario.name() == kind.name).expect("each kind has a scenario");
    let taken = missing.clone();
    let setup = move |nodes: &Nodes| {
        nodes.set_license_expiry(nodes.now() + TimeDelta::days(365));
        for need in &taken {
            take_away(*need, nodes);
        }
    };
    let clock = Monitor::clock();
    let cluster =
        Cluster::builder().with_scenario(scenario).with_setup(setup).with_clock(clock).build().expect("valid settings");
    let mut detectors = tidegate_detect::standard();
    detectors.push(Box::new(NodeFatal::builder().build().expect("valid settings")));
    detectors.push(Box::new(ScavengeFailed::new()));
    detectors.retain(|detector| detector.kind() == kind.name);
    let mut monitor = Monitor::open(cluster.clone(), cluster.accelerate_all(detectors), clock).await;
    monitor.filter = Box::new(move |signal| !missing.iter().any(|need| is_played(*need, signal)));
    for second in 1..=cluster.duration().as_secs() {
        monitor.run_until(monitor.started + Duration::from_secs(second)).await;
        if !monitor.events.is_empty() {
            break;
        }
    }
    let coverage = monitor.coverage.list().remove(0);
    (
        !monitor.events.is_empty(),
        CoverageState::ALL.into_iter().find(|state| coverage.kinds(*state).contains(&kind.name)),
    )
}

/// Returns the kinds of the detectors. The simulated cluster is no target of a source `prometheus`.
fn kinds() -> impl Iterator<Item = &'static Kind> {
    Kind::ALL.iter().filter(|kind| !kind.needs.is_empty() && !kind.needs_target())
}

#[tokio::test(start_paused = true)]
async fn each_kind_is_watched_and_opens_with_all_needs() {
    for kind in kinds().filter(|kind| is_selected(kind.name)) {
        assert_eq!(play(kind, Vec::new()).await, (true, Some(CoverageState::Watched)), "{}", kind.name);
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "a long simulation: run it with --ignored"]
async fn each_kind_opens_with_only_the_needs_in_its_row() {
    for kind in kinds() {
        let is_needed = |need: &Need| kind.needs.contains(need) || (kind.needs_log() && matches!(need, Need::Log(_)));
        // The source selects a node by the gossip, and reports the checkpoints as interrupted without it.
        let is_implied = |need: &Need| *need == Need::Gossip && kind.needs.contains(&Need::Checkpoint);
        let others = Kind::all_needs().iter().copied().filter(|need| !is_needed(need) && !is_implied(need));
        assert!(play(kind, others.collect()).await.0, "the row of {} lacks a need", kind.name);
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "a long simulation: run it with --ignored"]
async fn without_a_need_the_issue_opens_or_the_kind_is_not_watched() {
    for kind in kinds() {
        for &need in kind.needs {
            let (has_opened, state) = play(kind, kind.fallback.into_iter().chain([need]).collect()).await;
            // Without a certificate, a named volume or an optional part, the problem cannot occur.
            let is_optional = matches!(need, Need::Metric(metric) if metric.optional_part.is_some());
            let is_subject = is_optional || matches!(need, Need::Tls | Need::NamedVolumes);
            let expected = if is_subject { CoverageState::NotApplicable } else { CoverageState::NotWatched };
            assert!(has_opened || state == Some(expected), "{} without {need}: {state:?}", kind.name);
        }
    }
}
