//! A remark, such as "the node is back", changes no request to a pager. An edit would reopen an incident that a person has resolved.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use tidegate_base::Random;
use tidegate_event::{IssueEvent, Notice};

use super::{KnownFault, Promise, Violation, differences};
use crate::simulation::clock::Round;
use crate::simulation::net::journal::{Entry, Fact, calls, kind, name};
use crate::simulation::net::play::play;
use crate::simulation::net::random::Topic::{Clicks, Nodes, Restarts};
use crate::simulation::net::schedule::NodeChange::{Crash, Start, Truncate};
use crate::simulation::net::schedule::Step::{Click, Node, Wait};
use crate::simulation::net::schedule::{Destination, Gossip, PAGER_INTERVAL, Response, Schedule, ServiceKind, Step};

#[test]
fn pager_receives_the_same_requests_with_and_without_remarks() {
    Promise { schedule, violations, known_faults: &[CARRIED_COMEBACK, RELAPSE, LATER_LINE] }.check();
}

const PAGER: Destination = Destination::new(ServiceKind::Pager);
const ACKNOWLEDGE: Step = Click(0, 0, Response::Acknowledge);

const CARRIED_COMEBACK: KnownFault = KnownFault {
    situation: "a page, an acknowledgement or a close carries the cause and the remedy of a comeback to a pager",
    example: || Schedule::new(&[PAGER], &[Node(0, Crash), Wait(2), Node(0, Start), Wait(8), ACKNOWLEDGE]),
};

const RELAPSE: KnownFault = KnownFault {
    situation: "a pager that has received a comeback gets an edit at the next crash",
    example: || {
        Schedule::new(&[PAGER], &[Node(0, Crash), Wait(2), Node(0, Start), Wait(8), ACKNOWLEDGE, Node(0, Crash)])
    },
};

const LATER_LINE: KnownFault = KnownFault {
    situation: "a remark moves the event with a node's next log line, so a pager reads another line, or gets its edit at another time",
    example: || Schedule::new(&[PAGER], &[Node(0, Crash), Wait(1), Node(0, Crash), Wait(1), ACKNOWLEDGE]),
};

/// A request to a pager.
struct Request {
    round: Round,
    /// What the pager reads. The sequence number is left out, because it also counts the remarks.
    content: Value,
    has_comeback: bool,
    /// Whether it follows the previous request by the update interval, and notifies nobody.
    is_regular_edit: bool,
    /// Whether its node has logged the problem more than once.
    has_later_line: bool,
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

fn violations(schedule: &Schedule) -> Vec<Violation> {
    let runs = [Gossip::ForRemarks, Gossip::Missing].map(|gossip| play(&Schedule { gossip, ..schedule.clone() }));
    let mut violations = Vec::new();
    for (index, _) in schedule.destinations.iter().enumerate().filter(|(_, it)| it.kind == ServiceKind::Pager) {
        let runs = runs.each_ref().map(|entries| requests(entries, index));
        for alert in runs.iter().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
            let [with, without] = runs.each_ref().map(|all| all.get(alert).map_or(&[][..], Vec::as_slice));
            compare(with, without, &mut violations);
        }
    }
    violations
}

/// Compares the requests about one alert, until one run has a request that the other lacks.
fn compare(with: &[Request], without: &[Request], violations: &mut Vec<Violation>) {
    for index in 0..with.len().max(without.len()) {
        let (found, expected) = (with.get(index), without.get(index));
        let [one, other] = [found, expected].map(|request| request.map_or(&Value::Null, |it| &it.content));
        let differences = differences(one, other);
        if differences.is_empty() {
            continue;
        }
        let is_text = differences.keys().all(|path| path == "/cause" || path == "/remedy");
        let follows_comeback = index.checked_sub(1).is_some_and(|previous| with[previous].has_comeback);
        let Some(first) = found.into_iter().chain(expected).min_by_key(|request| request.round) else { return };
        let fault = match found {
            Some(found) if is_text && found.has_comeback => &CARRIED_COMEBACK,
            _ if first.has_later_line && (is_text || first.is_regular_edit) => &LATER_LINE,
            Some(found) if follows_comeback && found.has_later_line && !found.has_comeback => &RELAPSE,
            _ => return violations.push(Violation::New(format!("with | without remarks: {differences:#?}"))),
        };
        violations.push(Violation::Known(fault));
        if !is_text {
            return;
        }
    }
}

/// Returns the requests of a destination for each alert.
fn requests(entries: &[Entry], destination: usize) -> BTreeMap<String, Vec<Request>> {
    let mut all: BTreeMap<String, Vec<Request>> = BTreeMap::new();
    for (round, call) in calls(entries, destination) {
        let issue = call.issue();
        let earlier = all.entry(name(issue)).or_default();
        let is_due = earlier.last().is_some_and(|last| round >= last.round + PAGER_INTERVAL);
        let is_line = |entry: &&Entry| match entry.fact {
            Fact::Step(Node(_, Crash)) => kind(issue) == "node-fatal",
            Fact::Step(Node(_, Truncate { .. })) => kind(issue) == "log-truncation",
            _ => false,
        };
        earlier.push(Request {
            round,
            content: content(round, issue),
            has_comeback: issue.cause.contains("was a member again")
                || ["the next crash", "The deleted events"].iter().any(|text| issue.remedy.contains(text)),
            is_regular_edit: is_due && issue.notice().is_none() && !issue.is_closed(),
            has_later_line: entries.iter().take_while(|entry| entry.round <= round).filter(is_line).count() > 1,
        });
    }
    all
}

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
