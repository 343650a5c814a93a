//! The four basic rules with their default settings: load, disk, memory and consensus.

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::{Ledger, standard};
use tidegate_event::{
    ClusterViews, Member, MemberRole, NodeView, Resource, Sample, Signal, View, ViewError, ViewErrorKind,
};

/// The time between two measurements, and between two rounds of gossip.
const STEP: i64 = 30;

type Measure = fn(f64, DateTime<Utc>) -> Vec<Signal>;

fn cluster() -> Resource {
    Resource::new().with_cluster("orders")
}

fn ratio(names: [&str; 2], resource: &Resource, value: f64, at: DateTime<Utc>) -> Vec<Signal> {
    // A power of two, so that the ratio is exact.
    let whole = (1_u64 << 40) as f64;
    let sample = |name, value| Signal::from(Sample::new(name, resource.clone(), value, "1", at).expect("finite"));
    vec![sample(names[1], whole), sample(names[0], value * whole)]
}

fn load(per_core: f64, at: DateTime<Utc>) -> Vec<Signal> {
    ratio(["system.load.1m", "system.cpu.physical.count"], &cluster().with_node("a"), per_core, at)
}

fn disk(share: f64, at: DateTime<Utc>) -> Vec<Signal> {
    ratio(["system.filesystem.used", "system.filesystem.size"], &cluster().with_node("a").with_part("/"), share, at)
}

fn memory(share: f64, at: DateTime<Utc>) -> Vec<Signal> {
    ratio(["system.memory.used", "system.memory.total"], &cluster().with_node("a"), share, at)
}

/// Returns a round in which two or three nodes respond.
fn gossip(responding: f64, at: DateTime<Utc>) -> Vec<Signal> {
    let is_up = |node: &str| node != "c" || responding > 2.0;
    let member = |node: &str| Member {
        node: node.into(),
        state: if node == "a" { "Leader" } else { "Follower" }.into(),
        role: if node == "a" { MemberRole::Leader } else { MemberRole::Follower },
        alive: is_up(node),
        read_only: false,
        written: None,
        details: Vec::new(),
    };
    let response = |node: &str| {
        let view = View { digest: 1, own: Some(node.into()), seeds: 0, members: ["a", "b", "c"].map(member).to_vec() };
        let error = ViewError { kind: ViewErrorKind::Refused, message: "connection refused".to_owned() };
        NodeView { node: node.into(), view: if is_up(node) { Ok(view) } else { Err(error) } }
    };
    let nodes = ["a", "b", "c"].map(response).to_vec();
    vec![Signal::Views(ClusterViews { resource: cluster(), at, expected: Some(3), nodes })]
}

/// Plays values, each so many times. Returns at which second an issue of `kind` opens and closes.
fn play(kind: &str, measure: Measure, values: &[(f64, usize)]) -> Vec<String> {
    let mut detectors = standard();
    let mut ledger = Ledger::new(Random::seeded(1));
    let mut changes = Vec::new();
    let values = values.iter().flat_map(|(value, times)| std::iter::repeat_n(*value, *times));
    for (step, value) in (0..).zip(values) {
        let at = DateTime::from_timestamp(1_700_000_000 + step * STEP, 0).expect("a date");
        let mut findings = Vec::new();
        for detector in &mut detectors {
            detector.tick(at, &mut findings);
            for signal in measure(value, at) {
                detector.observe(&signal, &mut findings);
            }
        }
        let mut events: Vec<_> = findings.into_iter().filter_map(|finding| ledger.apply(finding)).collect();
        events.extend(ledger.tick(at));
        let is_change = |event: &&tidegate_event::IssueEvent| event.sequence == 1 || event.is_closed();
        for event in events.iter().filter(is_change).filter(|event| &**event.key.kind() == kind) {
            changes.push(format!("{} {}", step * STEP, event.state.as_str()));
        }
    }
    changes
}

#[test]
fn default_rules_open_and_close_on_time() {
    type Row = (&'static str, Measure, &'static [(f64, usize)], &'static [&'static str]);
    let table: [Row; 9] = [
        // Opens above 2.0 at once, closes after 5 minutes below.
        ("core-load", load, &[(2.0, 20)], &[]),
        ("core-load", load, &[(1.0, 1), (2.01, 1), (1.99, 20)], &["30 open", "360 closed"]),
        // Opens after 2 minutes above 80 %, closes at once below.
        ("disk-usage", disk, &[(0.80, 20)], &[]),
        ("disk-usage", disk, &[(0.81, 4), (0.79, 1), (0.81, 4)], &[]),
        ("disk-usage", disk, &[(0.81, 5), (0.80, 1), (0.79, 20)], &["120 open", "180 closed"]),
        // Opens above 90 % at once, closes after 5 minutes below.
        ("memory-usage", memory, &[(0.90, 20)], &[]),
        ("memory-usage", memory, &[(0.5, 1), (0.91, 1), (0.89, 20)], &["30 open", "360 closed"]),
        // Opens with the second bad round in a row, closes with a good one.
        ("cluster-consensus", gossip, &[(3.0, 2), (2.0, 1), (3.0, 5)], &[]),
        ("cluster-consensus", gossip, &[(3.0, 2), (2.0, 2), (3.0, 5)], &["90 open", "120 closed"]),
    ];
    for (kind, measure, values, expected) in table {
        assert_eq!(play(kind, measure, values), expected, "{kind}: {values:?}");
    }
}
