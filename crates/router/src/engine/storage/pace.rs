//! Slows down sources that can repeat their events, such as log files.
//!
//! Such a source can be read much faster than a service accepts its lines. Lines that were confirmed wait in the bulk
//! log, which drops the oldest at its size limit. Lines that were not read yet wait in the file, where they are safe. So
//! while the bulk log is filling up, the confirmation waits until the first of the integrations has read the lines.

use std::collections::{BTreeMap, VecDeque};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::Name;
use tidegate_source::Ack;
use tidegate_store::Position;

/// How long an integration may fail until the sources no longer wait for it.
pub(crate) const MAX_WAIT: TimeDelta = TimeDelta::minutes(1);
/// How long a confirmation waits. The detectors then get at least 4 MiB of a log file each minute.
const MAX_HOLD: TimeDelta = TimeDelta::seconds(15);
/// How long a source is slowed down without a break. Detectors must not see its events much later.
const MAX_SLOWDOWN: TimeDelta = TimeDelta::minutes(10);
/// The most waiting confirmations of a source.
const MAX_HELD_ACKS: usize = 1024;

/// A confirmation that waits for the integrations.
#[derive(Debug)]
pub(crate) struct Paced {
    pub(crate) source: usize,
    pub(crate) ack: Ack,
    /// The integrations that select the lines.
    pub(crate) subscribers: Vec<Name>,
}

/// The events of a source that no integration has read completely.
#[derive(Debug)]
struct Backlog {
    end: Position,
    subscribers: Vec<Name>,
    /// The waiting confirmations, oldest first.
    held: VecDeque<HeldAck>,
    since: DateTime<Utc>,
}

#[derive(Debug)]
struct HeldAck {
    paced: Paced,
    /// The end of its lines in the bulk log.
    end: Position,
    since: DateTime<Utc>,
}

/// The waiting confirmations, by the number of the source.
#[derive(Debug, Default)]
pub(super) struct Pace {
    backlogs: BTreeMap<usize, Backlog>,
}

impl Pace {
    pub(super) fn is_empty(&self) -> bool {
        self.backlogs.is_empty()
    }

    /// Adds confirmations whose lines end at `end` of the bulk log.
    pub(super) fn hold(&mut self, paced: Vec<Paced>, end: Position, now: DateTime<Utc>) {
        for paced in paced {
            let new = || Backlog { end, subscribers: Vec::new(), held: VecDeque::new(), since: now };
            let backlog = self.backlogs.entry(paced.source).or_insert_with(new);
            backlog.end = end;
            backlog.subscribers.clone_from(&paced.subscribers);
            backlog.held.push_back(HeldAck { paced, end, since: now });
        }
    }

    /// Completes the confirmations that need not wait any more. `read_to` returns the position of an integration, or
    /// `None` if it is unavailable.
    pub(super) fn complete(
        &mut self,
        is_filling: bool,
        now: DateTime<Utc>,
        read_to: impl Fn(&Name) -> Option<Position>,
    ) {
        let is_read = |subscribers: &[Name], end: Position| {
            let mut positions = subscribers.iter().filter_map(&read_to).peekable();
            positions.peek().is_none() || positions.any(|position| position >= end)
        };
        let has_passed = |time: TimeDelta, since: DateTime<Utc>| (now - since).abs() >= time;
        self.backlogs.retain(|_, backlog| {
            let has_caught_up = is_read(&backlog.subscribers, backlog.end);
            let is_free = !is_filling || has_caught_up || has_passed(MAX_SLOWDOWN, backlog.since);
            let is_due =
                |held: &HeldAck| has_passed(MAX_HOLD, held.since) || is_read(&held.paced.subscribers, held.end);
            loop {
                let is_full = backlog.held.len() > MAX_HELD_ACKS;
                let Some(held) = backlog.held.pop_front_if(|held| is_free || is_full || is_due(held)) else { break };
                held.paced.ack.complete();
            }
            !has_caught_up
        });
    }

    /// Completes all confirmations. Their lines are durable.
    pub(super) fn complete_all(&mut self) {
        let backlogs = std::mem::take(&mut self.backlogs).into_values();
        for held in backlogs.flat_map(|backlog| backlog.held) {
            held.paced.ack.complete();
        }
    }
}
