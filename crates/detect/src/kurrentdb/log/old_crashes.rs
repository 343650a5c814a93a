//! Holds back crashes whose line arrives more than a day late, until it is clear whether their node has run since.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::is_same_node;
use tidegate_event::{LogRecord, Resource};

use super::{MAX_NODES, is_from_database, is_start};
use crate::pod::writer;

/// The age from which a crash pages only if its node is still down.
const OLD: TimeDelta = TimeDelta::days(1);
/// The wait for the next lines of the log.
const WAIT_FOR_LINES: TimeDelta = TimeDelta::seconds(10);
/// The wait for the next gossip round too.
const WAIT_FOR_GOSSIP: TimeDelta = TimeDelta::seconds(40);
/// The most lines that are held for a node. The first one has the cause.
const MAX_LINES: usize = 8;

#[derive(Debug, Default)]
pub(super) struct OldCrashes {
    /// The time of the last tick.
    now: Option<DateTime<Utc>>,
    has_gossip: bool,
    held: BTreeMap<Resource, Held>,
}

#[derive(Debug)]
struct Held {
    lines: Vec<LogRecord>,
    /// `None` until the first tick.
    since: Option<DateTime<Utc>>,
}

impl OldCrashes {
    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Returns the time of the last tick.
    pub(super) fn now(&self) -> Option<DateTime<Utc>> {
        self.now
    }

    pub(super) fn note_gossip(&mut self) {
        self.has_gossip = true;
    }

    /// Holds the line of a crash if it is old. Returns whether it did.
    pub(super) fn hold(&mut self, line: &LogRecord) -> bool {
        let is_old = self.now.is_some_and(|now| now - line.at > OLD) && self.held.len() < MAX_NODES;
        if is_old {
            self.add(line.clone());
        }
        is_old
    }

    fn add(&mut self, line: LogRecord) {
        let held = self.held.entry(writer(&line).into_owned()).or_insert(Held { lines: Vec::new(), since: None });
        held.lines.truncate(MAX_LINES - 1);
        held.lines.push(line);
        held.since = self.now;
    }

    /// Processes a line without a problem. A start shows that the node has run since, and so does any line after `quiet`.
    pub(super) fn observe(&mut self, line: &LogRecord, quiet: TimeDelta) {
        let node = writer(line);
        let Some(last) = self.held.get(&node).and_then(|held| held.lines.last()) else { return };
        if (line.at - last.at >= quiet || (line.at >= last.at && is_start(line))) && is_from_database(line) {
            self.held.remove(&node);
        }
    }

    /// Forgets the crashes of a node that is running now.
    pub(super) fn note_running(&mut self, node: &Resource) {
        let is_same =
            |held: &Resource| held.node.as_ref().zip(node.node.as_ref()).is_some_and(|(a, b)| is_same_node(a, b));
        self.held.retain(|held, _| held.cluster != node.cluster || !is_same(held));
    }

    /// Removes and returns the lines of a node.
    pub(super) fn take(&mut self, node: &Resource) -> Vec<LogRecord> {
        self.held.remove(node).map(|held| held.lines).unwrap_or_default()
    }

    /// Removes and returns the lines of the nodes that have not run since.
    pub(super) fn tick(&mut self, now: DateTime<Utc>) -> Vec<LogRecord> {
        self.now = Some(now);
        let wait = if self.has_gossip { WAIT_FOR_GOSSIP } else { WAIT_FOR_LINES };
        let is_due = |_: &Resource, held: &mut Held| (now - *held.since.get_or_insert(now)).abs() >= wait;
        self.held.extract_if(.., is_due).flat_map(|(_, held)| held.lines).collect()
    }

    /// Returns the lines as text, because their source does not repeat them after a restart.
    pub(super) fn save(&self) -> Option<String> {
        let lines: Vec<&LogRecord> = self.held.values().flat_map(|held| &held.lines).collect();
        if lines.is_empty() { None } else { serde_json::to_string(&lines).ok() }
    }

    pub(super) fn restore(&mut self, text: &str) {
        serde_json::from_str::<Vec<LogRecord>>(text).unwrap_or_default().into_iter().for_each(|line| self.add(line));
    }
}
