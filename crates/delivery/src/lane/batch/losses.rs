//! Counts the events that a lane loses: to the size limit of the bulk log, and to their age.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::LossReport;
use tidegate_event::{Event, Name, Resource};
use tidegate_store::{BulkKind, EventBatch, LogReader, Loss, Position};

use super::BatchLane;
use super::run::{Origin, Run, RunState};

/// The least time between two searches for old samples behind old lines.
const SEARCH_INTERVAL: TimeDelta = TimeDelta::seconds(1);

/// The losses that the lane has counted, by their first position.
#[derive(Debug, Default)]
pub(super) struct Losses {
    known: BTreeMap<Position, Known>,
    /// The lines in damaged parts of the log that no report has yet.
    unreadable: u64,
    /// The node of the last event, for that report.
    pub(super) node: Option<Resource>,
    /// The time before which no event of the queue expires, apart from its first one.
    next_expiry: Option<DateTime<Utc>>,
}

#[derive(Debug, Default)]
struct Known {
    /// The size of the loss at the last check, and how much of that was not in memory.
    seen: u64,
    lost: u64,
    /// The count in the last report to the central agent.
    reported: u64,
}

impl Losses {
    /// Records that the lane will read its events again, so that those in its memory are lost too.
    pub(super) fn forget_memory(&mut self) {
        for known in self.known.values_mut() {
            (known.seen, known.reported) = (known.lost, 0);
        }
    }

    pub(super) fn add_unreadable(&mut self, count: u64) {
        self.unreadable += count;
    }
}

impl BatchLane {
    /// Returns its progress, from which the bulk log derives the events that wait.
    #[doc(hidden)]
    pub fn reader(&self) -> LogReader {
        let (name, selection) = (self.integration.clone(), Arc::clone(&self.selection));
        let delivered = self.cursor();
        LogReader { name, selection, saved: self.durable.unwrap_or(delivered), delivered, read: self.read_to() }
    }

    /// Returns the position before which it does not need to read the log again.
    fn read_to(&self) -> Position {
        self.unsaved.map_or(self.position, |unsaved| unsaved.from)
    }

    /// Counts the new `losses` of the bulk log, and returns their size. Call it before the lane passes their events.
    #[doc(hidden)]
    pub fn count_losses(&mut self, losses: Vec<Loss>, now: DateTime<Utc>) -> u64 {
        let (before, read_to) = (self.lost, self.read_to().number());
        self.losses.known.retain(|first, _| losses.iter().any(|loss| loss.first == *first));
        for loss in losses {
            let known = self.losses.known.entry(loss.first).or_default();
            let new = loss.count.saturating_sub(known.seen).min(loss.end.number().saturating_sub(read_to));
            (known.seen, known.lost) = (loss.count, known.lost + new);
            self.lost += new;
            if loss.kind == BulkKind::Lines && std::mem::replace(&mut known.reported, known.lost) < known.lost {
                let lost = known.lost;
                self.report_loss(loss.first, lost, loss.resource, now);
            }
        }
        if let Some(node) = self.losses.node.clone().filter(|_| self.losses.unreadable > 0) {
            let lost = std::mem::take(&mut self.losses.unreadable);
            self.report_loss(self.position, lost, node, now);
        }
        if let Some(unsaved) = &mut self.unsaved {
            unsaved.events = unsaved.events.saturating_sub(usize::try_from(self.lost - before).unwrap_or(usize::MAX));
        }
        self.lost - before
    }

    /// Returns the ID of each loss that the bulk log still lists, and its part of [`lost`](Self::lost).
    #[doc(hidden)]
    pub fn loss_totals(&self) -> Vec<(Name, u64)> {
        self.losses.known.iter().map(|(first, known)| (self.loss_id(*first), known.lost)).collect()
    }

    fn loss_id(&self, first: Position) -> Name {
        format!("{:x}/{first}", self.log.unwrap_or_default()).into()
    }

    /// Queues a report for the central agent. It holds the cursor back, so that a restart finds the loss again.
    fn report_loss(&mut self, first: Position, count: u64, node: Resource, now: DateTime<Utc>) {
        if !self.profile.forwards() {
            return;
        }
        let id = self.loss_id(first);
        let state = RunState::new(Origin::LossReport(self.ids.of(format!("loss/{id}/{count}"))), false, now);
        let report = LossReport::Lines { integration: self.integration.clone(), id }.to_sample(node, count, now);
        for batch in EventBatch::divide(report.map(|sample| Arc::new(sample.into()))) {
            self.enqueue(Run::new(self.position, batch, state));
        }
    }

    /// Drops the samples that are too old, and the lines if the policy limits their age too. Returns when the next one expires.
    pub(super) fn expire(&mut self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        // The samples of a node agent carry the state of its sources.
        if self.profile.forwards() && !self.policy.limits_lines {
            return None;
        }
        let max_age = TimeDelta::from_std(self.policy.max_age).unwrap_or(TimeDelta::MAX);
        let expiry = |run: &Run| {
            run.state.offered_at.checked_add_signed(max_age)?.checked_add_signed(TimeDelta::milliseconds(1))
        };
        let due = expiry(self.queue.front()?)?.max(self.losses.next_expiry.unwrap_or(DateTime::<Utc>::MIN_UTC));
        if now < due {
            return Some(due);
        }
        let mut kept = Vec::new();
        while let Some(run) = self.queue.pop_front_if(|run| expiry(run).is_some_and(|at| at <= now)) {
            // A dead letter stays, and a replayed event was delivered before.
            let is_only_copy = run.state.origin == Origin::Log;
            let lines = run.select(|event| is_only_copy && matches!(event, Event::Log(_)) && !self.policy.limits_lines);
            if is_only_copy {
                self.lost += (run.len() - lines.iter().map(Run::len).sum::<usize>()) as u64;
            }
            self.bytes -= run.bytes() - lines.iter().map(Run::bytes).sum::<usize>();
            kept.extend(lines);
        }
        let next = self.queue.front().and_then(expiry);
        self.losses.next_expiry = (!kept.is_empty()).then(|| next.unwrap_or(now).max(now + SEARCH_INTERVAL));
        self.queue.put_back(kept);
        self.losses.next_expiry.or(next)
    }
}
