//! Finds the integrations for logs and metrics.
//!
//! The operator's integrations read the whole bulk log. An isolated one reads only the writes that have a line for it, and skips
//! the others. So a line costs nothing for the tenants that do not receive it.

use std::borrow::Borrow;
use std::collections::BTreeSet;

use tidegate_delivery::{BatchLane, MetricSelection};
use tidegate_event::{Event, Name, Sample, Signal};
use tidegate_source::Intake;
use tidegate_store::{EventBatch, LogReader, Position};

use super::Integrations;
use super::state::IntegrationState;

/// An idle integration saves its position once in this many ticks. The bulk log keeps the lines until then.
const SKIP_EVERY: usize = 10;

impl IntegrationState {
    fn takes_line(&self, event: &Event) -> bool {
        self.batch.as_ref().is_some_and(|batch| batch.takes(event))
    }

    /// Returns whether the rest of the bulk log is known to have no line for it.
    pub(super) fn has_read_all(&self) -> bool {
        let Some((batch, until)) = self.batch.as_ref().zip(self.read_until) else { return false };
        batch.position() >= until && !batch.has_unread_backlog()
    }

    /// Moves to the `end` of the bulk log, if the lines before it are for others.
    pub(super) fn skip_to(&mut self, end: Position) {
        if self.has_read_all() {
            self.batch.iter_mut().for_each(|batch| batch.advance(end, 0));
        }
    }
}

impl Integrations {
    /// Returns whether any integration selects a log record, or samples with the same name and resource. Counts their series.
    pub(in crate::engine) fn admit(&mut self, events: &[impl Borrow<Event>]) -> bool {
        let Some(first) = events.first().map(Borrow::borrow) else { return false };
        let mut is_selected = false;
        self.all.visit_cluster(first.resource().cluster.as_ref(), |state| {
            if state.takes_line(first) {
                let samples = events.iter().filter_map(|event| match event.borrow() {
                    Event::Metric(sample) => Some(sample),
                    _ => None,
                });
                state.series.add(samples, state.integration.sink().profile());
                is_selected = true;
            }
        });
        is_selected
    }

    /// Lets the isolated integrations read their lines in a write that ends at `end` of the bulk log.
    pub(in crate::engine) fn announce_lines(&mut self, batches: &[EventBatch], end: Position) {
        let start = self.written_to;
        self.written_to = start.max(end);
        if !self.all.has_isolated() {
            return;
        }
        let mut readers = BTreeSet::new();
        for event in batches.iter().flat_map(EventBatch::iter) {
            for state in self.all.isolated_of(event.resource().cluster.as_ref()) {
                if !readers.contains(state.integration.name()) && state.takes_line(event) {
                    readers.insert(state.integration.name().clone());
                }
            }
        }
        for name in &readers {
            let Some(state) = self.all.get_mut(name) else { continue };
            state.skip_to(start);
            state.read_until = Some(end);
        }
    }

    /// Returns the progress of the integrations that read the bulk log.
    pub(in crate::engine) fn log_readers(&self) -> impl Iterator<Item = LogReader> {
        self.all.values().filter_map(|state| state.batch.as_ref()).map(BatchLane::reader)
    }

    /// Returns a number that changes when an integration is added or replaced.
    pub(in crate::engine) fn version(&self) -> u64 {
        self.settings
    }

    /// Lets some of the idle integrations save their position.
    pub(super) fn skip_lines_of_others(&mut self) {
        self.ticks = self.ticks.wrapping_add(1);
        let (mut turn, end) = (self.ticks, self.written_to);
        self.all.wake_if(|party| {
            turn = turn.wrapping_add(1);
            if !turn.is_multiple_of(SKIP_EVERY) {
                return false;
            }
            party.states_mut().for_each(|state| state.skip_to(end));
            !party.states().filter_map(|state| state.batch.as_ref()).all(BatchLane::is_saved)
        });
    }

    /// Returns the selection of an integration that receives metrics.
    pub(in crate::engine) fn metric_selection(&self, name: &Name) -> Option<MetricSelection> {
        self.all.get(name)?.batch.as_ref()?.metrics().cloned()
    }

    pub(in crate::engine) fn selects_essentials(&self) -> bool {
        !self.with_essentials.is_empty()
    }

    /// Returns the essential metrics that a sample completes, if any integration selects them.
    pub(in crate::engine) fn essentials(&mut self, sample: &Sample) -> Vec<Sample> {
        let mut derived = Vec::new();
        if self.selects_essentials() {
            self.essentials.observe(sample, &mut derived);
        }
        derived
    }

    /// Returns the integrations that must read the intake before it is acknowledged: those that select its first line, if
    /// the source can repeat it.
    pub(in crate::engine) fn pace_setters(&self, intake: &Intake) -> Vec<Name> {
        if intake.cursor.is_none() || !intake.ack.is_awaited() {
            return Vec::new();
        }
        let subscribers = |signal: &Signal| match signal {
            Signal::Event(event @ (Event::Log(_) | Event::Metric(_))) => {
                let candidates = self.all.of_cluster(event.resource().cluster.as_ref());
                candidates
                    .filter(|state| state.takes_line(event))
                    .map(|state| state.integration.name().clone())
                    .collect()
            }
            _ => Vec::new(),
        };
        intake.signals.iter().map(subscribers).find(|subscribers| !subscribers.is_empty()).unwrap_or_default()
    }
}
