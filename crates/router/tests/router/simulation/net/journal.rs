//! Everything that can be observed while a schedule plays.

use std::sync::{Arc, Mutex};

use chrono::{DateTime, Utc};
use tidegate_event::{Event, IssueEvent, IssueState, Severity};
use tidegate_sink::Delivery;

use super::schedule::Step;
use crate::simulation::clock::{Round, RoundClock};

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) round: Round,
    pub(super) fact: Fact,
}

/// A number is the index of a destination.
#[derive(Debug, Clone)]
pub(super) enum Fact {
    Step(Step),
    /// The result of a request to the router.
    Reply(Step, String),
    /// The router has opened an issue with this [name].
    Opened(String),
    Closed(String),
    Call(usize, Call),
    /// Whether the probe has succeeded.
    Probe(usize, bool),
    /// The new value, before a step or at the end of a round. It starts as `true`.
    CanDeliver(usize, bool),
}

/// One event in a call of a sink.
#[derive(Debug, Clone)]
pub(super) struct Call {
    pub(super) delivery: Delivery,
    /// The number of earlier keys of the integration.
    pub(super) key: u32,
    pub(super) answer: Answer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Accepted,
    /// The pager has accepted it, and has opened an incident again that a person had resolved.
    Reopened,
    Rejected,
    Failed,
}

/// Clones write to the same list.
#[derive(Clone)]
pub(super) struct Journal {
    clock: RoundClock,
    entries: Arc<Mutex<Vec<Entry>>>,
}

impl Journal {
    pub(super) fn new(clock: RoundClock) -> Self {
        Self { clock, entries: Arc::default() }
    }

    pub(super) fn add(&self, fact: Fact) {
        self.entries.lock().expect("no panic").push(Entry { round: self.clock.round(), fact });
    }

    pub(super) fn take(&self) -> Vec<Entry> {
        std::mem::take(&mut self.entries.lock().expect("no panic"))
    }
}

impl Call {
    pub(super) fn issue(&self) -> &IssueEvent {
        issue_of(&self.delivery)
    }
}

pub(super) fn issue_of(delivery: &Delivery) -> &IssueEvent {
    match &*delivery.event {
        Event::Issue(issue) => issue,
        other => panic!("{other:?}"),
    }
}

/// Returns the calls of a destination, each with its round.
pub(super) fn calls(entries: &[Entry], destination: usize) -> impl Iterator<Item = (Round, &Call)> {
    entries.iter().filter_map(move |entry| match &entry.fact {
        Fact::Call(index, call) if *index == destination => Some((entry.round, call)),
        _ => None,
    })
}

/// Returns the kind of an issue, or that of the members of a group.
pub(super) fn kind(issue: &IssueEvent) -> &str {
    issue.key.group().and_then(|group| group.labels.value("alertname")).unwrap_or(issue.key.kind())
}

/// Returns a name for an issue or a group that is the same in each run.
pub(super) fn name(issue: &IssueEvent) -> String {
    match issue.key.group() {
        Some(_) => format!("{} group", kind(issue)),
        None => format!("{} {}", kind(issue), issue.key.resource()),
    }
}

/// Returns the node of each issue that an event lists as firing, with its severity and its start.
pub(super) fn firing(issue: &IssueEvent) -> Vec<(&str, Severity, DateTime<Utc>)> {
    let Some(group) = issue.key.group() else {
        let node = issue.key.resource().node.as_deref().unwrap_or_default();
        return if issue.is_closed() { Vec::new() } else { vec![(node, issue.severity, issue.opened_at)] };
    };
    let open = group.alerts.iter().filter(|alert| alert.state != IssueState::Closed);
    open.map(|alert| (alert.labels.value("instance").map_or("", |node| node), alert.severity, alert.starts_at))
        .collect()
}

/// Returns whether an event is neither a close, nor a recovery, nor acknowledged.
pub(super) fn needs_attention(issue: &IssueEvent) -> bool {
    !issue.is_closed() && !issue.waits_to_close() && issue.acknowledgement().is_none()
}
