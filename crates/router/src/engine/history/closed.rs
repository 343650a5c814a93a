//! The closed episodes whose last event is in the state. The status page lists them without reading it.

use std::collections::VecDeque;
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::SavedEvents;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Labels, Origin, text};

/// How long the last events of closed episodes are kept, and how many.
const KEEP_CLOSED: TimeDelta = TimeDelta::days(7);
const MAX_CLOSED: usize = 10_000;

/// The most characters that are kept of a summary or a cause.
const MAX_TEXT: usize = 500;

/// Oldest first.
#[derive(Default)]
pub(super) struct Closed(VecDeque<Arc<IssueEvent>>);

impl Closed {
    /// Restores the closed episodes, each at its worst. It takes their recaps from `saved`.
    pub(super) fn load(saved: &mut SavedEvents) -> Self {
        let mut closed = Self::default();
        for event in saved.events.values() {
            if let Event::Issue(issue) = &**event
                && issue.is_closed()
            {
                let recap = saved.recaps.remove(&issue.episode).unwrap_or_default();
                closed.add(recap.at_worst((**issue).clone()));
            }
        }
        closed.0.make_contiguous().sort_by_key(|event| (event.at, event.episode));
        closed
    }

    /// Adds an episode, with only the parts that lists and charts show. The others can be large.
    pub(super) fn add(&mut self, event: IssueEvent) {
        let is_own = event.key.origin() == Origin::Own;
        let cause = if is_own { text::line(&event.cause, MAX_TEXT) } else { String::new() };
        // The first reading names the chart of an issue.
        let evidence = event.evidence.first().filter(|_| is_own).cloned().into_iter().collect();
        self.0.push_back(Arc::new(IssueEvent {
            key: event.key.with_annotations(Labels::new()),
            summary: text::line(&event.summary, MAX_TEXT),
            cause,
            evidence,
            ..event
        }));
    }

    /// Removes and returns the selected episodes.
    pub(super) fn remove(&mut self, is_selected: impl Fn(&IssueEvent) -> bool) -> VecDeque<Arc<IssueEvent>> {
        let (removed, kept) = self.0.drain(..).partition(|event| is_selected(event));
        self.0 = kept;
        removed
    }

    pub(super) fn list(&self) -> Vec<Arc<IssueEvent>> {
        self.0.iter().cloned().collect()
    }

    /// Removes and returns the old episodes that are not needed.
    pub(super) fn expire(
        &mut self,
        is_needed: impl Fn(&IssueKey, EpisodeId) -> bool,
        now: DateTime<Utc>,
    ) -> Vec<EpisodeId> {
        let mut excess = self.0.len().saturating_sub(MAX_CLOSED);
        let mut needed = Vec::new();
        let mut expired = Vec::new();
        while let Some(event) = self.0.pop_front_if(|event| excess > 0 || now - event.at > KEEP_CLOSED) {
            if is_needed(&event.key, event.episode) {
                needed.push(event);
            } else {
                excess = excess.saturating_sub(1);
                expired.push(event.episode);
            }
        }
        needed.into_iter().rev().for_each(|closed| self.0.push_front(closed));
        expired
    }
}
