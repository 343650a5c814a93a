//! Extends the mute of a stopped service to the streams that its alert lists.

use tidegate_event::IssueEvent;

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
            self.listed.insert(stream.episode, first.severity);
        }
        !listed.is_empty()
    }

    pub(super) fn has_episode(&self, issue: &IssueEvent) -> bool {
        self.episodes.contains(&issue.episode)
            && self.listed.get(&issue.episode).is_none_or(|most| issue.severity <= *most)
    }
}
