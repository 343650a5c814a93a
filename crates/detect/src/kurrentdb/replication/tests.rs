//! Rounds of gossip with log positions.

use std::collections::BTreeMap;

use tidegate_event::{ClusterViews, Member, NodeView, Severity, View, ViewError, ViewErrorKind};

use super::*;
use crate::Rule;
use crate::test_util::{at, cause, cluster, details, gap, node, open_issue, restored, retired};

mod life;
mod model;
mod texts;

const MIB: u64 = 1 << 20;
/// The log position of the leader, unless a test sets another one.
const FAR: u64 = 100 << 30;

/// Creates the response of a node with its state and log position.
fn response(name: &str, state: &str, written: impl Into<Option<u64>>) -> NodeView {
    let role = match state {
        "Leader" => MemberRole::Leader,
        "Follower" | "ReadOnlyReplica" => MemberRole::Follower,
        "CatchingUp" => MemberRole::CatchingUp,
        "ReadOnlyLeaderless" | "Unknown" => MemberRole::Leaderless,
        _ => MemberRole::Converging,
    };
    let read_only = state.starts_with("ReadOnly");
    let own = Member {
        node: name.into(),
        state: state.into(),
        role,
        alive: true,
        read_only,
        written: written.into(),
        details: Vec::new(),
    };
    // Positions that a node reports for others must be ignored.
    let other =
        Member { node: "z".into(), role: MemberRole::Follower, written: Some(1), read_only: false, ..own.clone() };
    let view = View { digest: 1, own: Some(name.into()), seeds: 0, members: vec![other, own] };
    NodeView { node: name.into(), view: Ok(view) }
}

fn failure(name: &str) -> NodeView {
    let error = ViewError { kind: ViewErrorKind::Refused, message: "refused".to_owned() };
    NodeView { node: name.into(), view: Err(error) }
}

fn round(seconds: i64, nodes: Vec<NodeView>) -> Signal {
    Signal::Views(ClusterViews { resource: cluster(), at: at(seconds), expected: Some(3), nodes })
}

/// Creates a round in which `a` leads and `b` is `lag` bytes behind.
fn behind(seconds: i64, state: &str, lag: u64) -> Signal {
    round(seconds, vec![response("a", "Leader", FAR), response("b", state, FAR - lag)])
}

#[derive(Clone)]
enum Step {
    /// `b` is a follower, this many MiB behind.
    Lag(i64, u64),
    /// `b` is catching up, this many MiB behind.
    Catching(i64, u64),
    Tick(i64),
    Signal(Signal),
}
use Step::{Catching, Lag, Tick};

fn play(detector: &mut ReplicationLag, steps: &[Step]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for step in steps {
        match step {
            Step::Lag(seconds, mib) => detector.observe(&behind(*seconds, "Follower", mib * MIB), &mut findings),
            Catching(seconds, mib) => detector.observe(&behind(*seconds, "CatchingUp", mib * MIB), &mut findings),
            Tick(seconds) => detector.tick(at(*seconds), &mut findings),
            Step::Signal(signal) => detector.observe(signal, &mut findings),
        }
    }
    findings
}

/// Returns the changes of the result, such as `600 met`. Nodes other than `b` are named.
fn changes(findings: &[Finding]) -> Vec<String> {
    let mut last = BTreeMap::new();
    let mut changes = Vec::new();
    for finding in findings {
        let verdict = match &finding.condition {
            Condition::Met(_) => "met",
            Condition::Cleared { .. } => "cleared",
            Condition::Unknown { .. } => "unknown",
        };
        let name = finding.key.resource().node.clone().unwrap_or_default();
        if last.insert(name.clone(), verdict) != Some(verdict) {
            let suffix = if *name == *"b" { String::new() } else { format!(" {name}") };
            changes.push(format!("{} {verdict}{suffix}", (finding.at - at(0)).num_seconds()));
        }
    }
    changes
}

fn detector() -> ReplicationLag {
    ReplicationLag::builder().build().expect("valid")
}

fn verdicts(steps: &[Step]) -> Vec<String> {
    changes(&play(&mut detector(), steps))
}

/// Creates a step every 30 s, from `from` to `to`.
fn each(from: i64, to: i64, step: impl Fn(i64) -> Step) -> Vec<Step> {
    (from..=to).step_by(30).map(step).collect()
}
