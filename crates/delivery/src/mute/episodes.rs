//! Follows the episodes of a mute: their severities, and the streams that the alert of a stopped service lists.

use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, IssueEvent, Severity, time};

use crate::{Integration, MuteMatcher, listed_streams};

impl MuteMatcher {
    /// Adds the `open` streams that its episodes list. Returns whether there were any.
    #[doc(hidden)]
    pub fn add_listed_streams(&mut self, open: &[&IssueEvent], integrations: &[&Integration]) -> bool {
        let shown = open.iter().copied().filter(|issue| self.has_episode(issue));
        let others = open.iter().copied().filter(|issue| !self.episodes.contains(&issue.episode));
        let listed = listed_streams(shown, others, integrations);
        for (first, stream) in &listed {
            // The mute of one episode has its resource only as a title.
            if self.resource == *first.key.resource() {
                self.resource.part = None;
            }
            self.episodes.insert(stream.episode);
            self.severities.insert(stream.episode, first.severity);
        }
        !listed.is_empty()
    }

    /// Ends it for the open episodes that are above their severity, even if they fall again. Returns whether there were any.
    #[doc(hidden)]
    pub fn end_risen(&mut self, severity: impl Fn(EpisodeId) -> Option<Severity>, now: DateTime<Utc>) -> bool {
        let before = self.risen.len();
        for (episode, most) in &self.severities {
            if severity(*episode).is_some_and(|present| present > *most) {
                self.risen.entry(*episode).or_insert(time::truncate(now));
            }
        }
        self.risen.len() > before
    }

    /// Returns when it has ended for an episode because of a higher severity.
    #[doc(hidden)]
    pub fn risen_at(&self, episode: EpisodeId) -> Option<DateTime<Utc>> {
        self.risen.get(&episode).copied()
    }

    /// Returns whether an issue is one of its episodes, and has not risen.
    #[doc(hidden)]
    pub fn has_episode(&self, issue: &IssueEvent) -> bool {
        self.episodes.contains(&issue.episode)
            && !self.risen.contains_key(&issue.episode)
            && self.severities.get(&issue.episode).is_none_or(|most| issue.severity <= *most)
    }
}
