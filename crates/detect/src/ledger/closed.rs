use std::collections::{BTreeSet, VecDeque};

use tidegate_event::EpisodeId;

/// How many closed episodes are remembered, to recognise their events when the journal is read again.
const CLOSED: usize = 4_096;

/// The most recently closed episodes.
#[derive(Debug, Clone, Default)]
pub(super) struct Closed {
    episodes: BTreeSet<EpisodeId>,
    order: VecDeque<EpisodeId>,
}

impl Closed {
    pub(super) fn contains(&self, episode: EpisodeId) -> bool {
        self.episodes.contains(&episode)
    }

    pub(super) fn insert(&mut self, episode: EpisodeId) {
        if self.episodes.insert(episode) {
            self.order.push_back(episode);
        }
        if self.order.len() > CLOSED
            && let Some(oldest) = self.order.pop_front()
        {
            self.episodes.remove(&oldest);
        }
    }
}
