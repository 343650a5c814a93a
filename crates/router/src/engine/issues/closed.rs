//! The closed episodes whose last event is in the state.

use std::collections::VecDeque;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::forget_issue;
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Labels};
use tidegate_store::Change;

/// How long the last events of closed episodes are kept, and how many.
const KEEP_CLOSED: TimeDelta = TimeDelta::days(7);
const MAX_CLOSED: usize = 10_000;

/// Oldest first.
#[derive(Default)]
pub(super) struct Closed(VecDeque<(DateTime<Utc>, EpisodeId, IssueKey)>);

impl Closed {
    pub(super) fn of<'a>(events: impl Iterator<Item = &'a IssueEvent>) -> Self {
        let mut closed = Self::default();
        events.for_each(|event| closed.add(event));
        closed.0.make_contiguous().sort_unstable_by_key(|(at, episode, _)| (*at, *episode));
        closed
    }

    pub(super) fn add(&mut self, event: &IssueEvent) {
        // The annotations of an alert can be large, and are not part of its identity.
        self.0.push_back((event.at, event.episode, event.key.clone().with_annotations(Labels::new())));
    }

    /// Returns the deletions of the old episodes that are not needed.
    pub(super) fn expire(
        &mut self,
        is_needed: impl Fn(&IssueKey, EpisodeId) -> bool,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        let mut excess = self.0.len().saturating_sub(MAX_CLOSED);
        let mut needed = Vec::new();
        let mut deletions = Vec::new();
        while let Some((at, episode, key)) = self.0.pop_front_if(|(at, ..)| excess > 0 || now - *at > KEEP_CLOSED) {
            if is_needed(&key, episode) {
                needed.push((at, episode, key));
            } else {
                excess = excess.saturating_sub(1);
                deletions.push(forget_issue(episode));
            }
        }
        needed.into_iter().rev().for_each(|closed| self.0.push_front(closed));
        deletions
    }
}
