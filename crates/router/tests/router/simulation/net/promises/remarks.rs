//! A remark, such as "the node is back", changes no request to a pager. An edit would reopen an incident that a person has resolved.
//! The same holds for an email, which cannot be corrected.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tidegate_base::Random;
use tidegate_event::{IssueEvent, Notice};

use super::{Promise, differences};
use crate::simulation::clock::Round;
use crate::simulation::net::journal::{Entry, Fact, calls, name};
use crate::simulation::net::play::play;
use crate::simulation::net::random::Topic::{Clicks, Nodes, Restarts};
use crate::simulation::net::schedule::NodeChange::{Crash, Start, Stop, Truncate};
use crate::simulation::net::schedule::Step::{Click, Elect, Node, Reload, Wait};
use crate::simulation::net::schedule::{Destination, Gossip, Response, Schedule, ServiceKind};

#[test]
fn pager_receives_the_same_requests_with_and_without_remarks() {
    Promise { schedule, violation }.check();
}

#[test]
fn remarks_change_nothing_in_rare_situations() {
    let (crash, acknowledge) = (Node(0, Crash), Click(0, 0, Response::Acknowledge));
    let truncate = Node(1, Truncate { is_committed: false });
    for (situation, steps) in [
        ("an acknowledgement after a comeback", &[crash, Wait(2), Node(0, Start), Wait(8), acknowledge][..]),
        ("a relapse", &[crash, Wait(2), Node(0, Start), Wait(8), acknowledge, crash]),
        (
            "a line that a restart has lost",
            &[crash, Wait(1), crash, Node(0, Start), Wait(8), Reload, Node(0, Stop), Wait(12), acknowledge],
        ),
        (
            "a stale issue",
            &[crash, Wait(2), Node(0, Start), Wait(8), Node(0, Stop), Wait(24), Elect, Wait(24), Reload, Wait(24)],
        ),
        ("a line that waits for its update", &[crash, Wait(1), crash, Wait(1), acknowledge]),
        ("a further truncation", &[truncate, Wait(40), Node(1, Start), Wait(4), truncate, Wait(22)]),
    ] {
        for kind in [ServiceKind::Pager, ServiceKind::Email] {
            assert_eq!(violation(&Schedule::new(&[Destination::new(kind)], steps)), None, "{situation}");
        }
    }
}

#[test]
fn a_member_that_leaves_with_its_precautions_is_no_urgent_edit() {
    let pager = Destination { has_groups: true, ..Destination::new(ServiceKind::Pager) };
    let truncate = Node(0, Truncate { is_committed: false });
    let steps = [truncate, Node(0, Crash), Node(1, Crash), Wait(4), Node(0, Start), Wait(48)];
    let entries = play(&Schedule::new(&[pager], &steps));
    assert!(entries.iter().any(|entry| matches!(&entry.fact, Fact::Closed(name) if name.contains("node-fatal"))));
    let of_crashes = calls(&entries, 0).filter(|(_, call)| name(call.issue()).contains("node-fatal"));
    let rounds: Vec<Round> = of_crashes.map(|(round, _)| round).collect();
    assert!(!rounds.is_empty() && rounds.iter().all(|round| *round <= 4), "{rounds:?}");
}

fn schedule(random: &mut Random) -> Schedule {
    let mut schedule = Schedule::random(random, &[Nodes, Nodes, Nodes, Nodes, Clicks, Clicks, Restarts]);
    schedule.destinations[0].kind = ServiceKind::Pager;
    // Each node has only one kind of problem. Otherwise a comeback would be more than a remark, because it stops the alert of
    // a crash from repeating the remedy of the node's truncation.
    for step in &mut schedule.steps {
        match step {
            Node(node, Crash) => *node = 0,
            Node(node, Truncate { .. }) => *node = 1,
            _ => {}
        }
    }
    schedule
}

fn violation(schedule: &Schedule) -> Option<String> {
    let runs = [Gossip::ForRemarks, Gossip::Missing].map(|gossip| play(&Schedule { gossip, ..schedule.clone() }));
    for (index, _) in schedule.destinations.iter().enumerate().filter(|(_, it)| it.kind != ServiceKind::Chat) {
        let [with, without] = runs.each_ref().map(|entries| requests(entries, index));
        let differences = differences(&with, &without);
        if !differences.is_empty() {
            return Some(format!("with | without remarks: {differences:#?}"));
        }
    }
    None
}

/// Returns the requests of a destination, by their alert and their number.
fn requests(entries: &[Entry], destination: usize) -> Value {
    let mut all: BTreeMap<String, BTreeMap<usize, Value>> = BTreeMap::new();
    for (round, call) in calls(entries, destination) {
        let earlier = all.entry(name(call.issue())).or_default();
        earlier.insert(earlier.len(), content(round, call.issue()));
    }
    json!(all)
}

/// Returns what people read. The sequence number is left out, because it also counts the remarks.
fn content(round: Round, issue: &IssueEvent) -> Value {
    json!({
        "round": round,
        "state": issue.state,
        "severity": issue.severity,
        "notice": issue.notice().map(Notice::as_str),
        "acknowledgement": issue.acknowledgement(),
        "summary": issue.summary,
        "cause": issue.cause,
        "remedy": issue.remedy,
        "group": issue.key.group(),
    })
}
