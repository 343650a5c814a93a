//! The events of a batch lane that wait, or that one call sends.

use std::collections::VecDeque;

use chrono::{DateTime, Utc};
use tidegate_store::Position;

use super::growth::Size;
use super::run::{Origin, Run, RunState};

/// Runs in the order of the log, with their totals.
#[derive(Debug, Default)]
pub(super) struct Queue {
    runs: VecDeque<Run>,
    len: usize,
    bytes: usize,
}

impl Queue {
    /// Returns the number of events.
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn front(&self) -> Option<&Run> {
        self.runs.front()
    }

    pub(super) fn back(&self) -> Option<&Run> {
        self.runs.back()
    }

    pub(super) fn runs(&self) -> impl Iterator<Item = &Run> {
        self.runs.iter()
    }

    pub(super) fn states_mut(&mut self) -> impl Iterator<Item = &mut RunState> {
        self.runs.iter_mut().map(|run| &mut run.state)
    }

    /// Returns the position of the event at `index`, or else of the last one.
    pub(super) fn position(&self, mut index: usize) -> Option<Position> {
        if index >= self.len {
            return self.back().map(Run::last);
        }
        for run in &self.runs {
            if index < run.len() {
                return Some(run.first().after(index));
            }
            index -= run.len();
        }
        None
    }

    pub(super) fn push_back(&mut self, run: Run) {
        self.len += run.len();
        self.bytes += run.bytes();
        self.runs.push_back(run);
    }

    fn push_front(&mut self, run: Run) {
        self.len += run.len();
        self.bytes += run.bytes();
        self.runs.push_front(run);
    }

    pub(super) fn pop_front_if(&mut self, condition: impl FnOnce(&Run) -> bool) -> Option<Run> {
        let run = self.runs.pop_front_if(|run| condition(run))?;
        self.len -= run.len();
        self.bytes -= run.bytes();
        Some(run)
    }

    /// Removes the first `count` events, but at least one, and at most one run.
    pub(super) fn take_front(&mut self, count: usize) -> Option<Run> {
        let (first, rest) = self.pop_front_if(|_| true)?.split(count);
        if let Some(rest) = rest {
            self.push_front(rest);
        }
        Some(first)
    }

    /// Removes one batch of the events that are ready. Its first event may exceed the size limit.
    pub(super) fn take_batch(&mut self, size: Size, now: DateTime<Utc>) -> Self {
        let mut batch = Self::default();
        let mut delayed = Vec::new();
        while batch.len < size.events {
            while let Some(run) = self.pop_front_if(|run| run.state.retry_at > Some(now)) {
                delayed.push(run);
            }
            let Some(next) = self.front() else { break };
            let room = size.bytes.saturating_sub(batch.bytes);
            let count = next.events().count_fitting(room).min(size.events - batch.len);
            if batch.front().is_some_and(|first| count == 0 || !next.state.can_join(&first.state)) {
                break;
            }
            let Some(run) = self.take_front(count) else { break };
            batch.push_back(run);
        }
        delayed.into_iter().rev().for_each(|run| self.push_front(run));
        batch
    }

    /// Puts runs back in the order of the log. Inserting them one by one would take quadratic time.
    pub(super) fn put_back(&mut self, mut runs: Vec<Run>) {
        // A dead letter or a report has the position of the event that follows it.
        let order =
            |run: &Run| (run.first(), !matches!(run.state.origin, Origin::DeadLetter(_) | Origin::LossReport(_)));
        let Some(last) = runs.last().map(order) else { return };
        while let Some(earlier) = self.pop_front_if(|run| order(run) < last) {
            runs.push(earlier);
        }
        runs.sort_by_key(order);
        runs.into_iter().rev().for_each(|run| self.push_front(run));
    }

    pub(super) fn into_runs(self) -> Vec<Run> {
        self.runs.into()
    }
}
