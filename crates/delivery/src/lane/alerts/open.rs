//! The alerts that are open in the destination, for the responses of people.

use tidegate_event::EpisodeId;
use tidegate_sink::OpenAlert;

use super::AlertLane;
use crate::lane::entry::Entry;

impl AlertLane {
    /// Returns the alerts that the destination has or is receiving, each with the present episode of its issue or group.
    /// That differs from the episode of an alert that was continued. It may have closed since the last delivery.
    /// With `only`, it returns just the alerts that were sent with that episode.
    pub fn open_alerts(&self, only: Option<EpisodeId>) -> impl Iterator<Item = (OpenAlert, EpisodeId)> {
        self.entries.iter().filter_map(move |(_, entry)| self.open_alert(entry, only))
    }

    fn open_alert(&self, entry: &Entry, only: Option<EpisodeId>) -> Option<(OpenAlert, EpisodeId)> {
        let episode = entry.episodes.last()?;
        let is_in_flight = entry.in_flight.as_ref().is_some_and(|waiting| waiting.step().episode == episode.id);
        let delivered = &episode.delivered;
        if !delivered.is_seen && !is_in_flight {
            return None;
        }
        let known_as = delivered.continues.as_ref().map_or(episode.id, |first| first.episode);
        if only.is_some_and(|only| only != known_as) {
            return None;
        }
        let mut alert = OpenAlert::new(self.destination().clone(), entry.issue()?.clone(), known_as);
        alert.receipt.clone_from(&delivered.receipt);
        Some((alert, episode.id))
    }
}
