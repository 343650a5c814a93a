//! Holds back an issue while the destination has an alert of another kind about the same incident.
//!
//! Each lane decides for itself, so that an issue that is muted or filtered out hides no other.

use chrono::{DateTime, Utc};
use tidegate_detect::{Ledger, kinds};
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Severity};

use super::AlertLane;
use crate::lane::entry::{Entry, Waiting};
use crate::lane::subject::Subject;
use crate::pipeline::find_cover;

impl AlertLane {
    /// Releases the duplicates that no other alert covers any more.
    pub(super) fn check_duplicates(&mut self, now: DateTime<Utc>) {
        let entry_of = |issue: &IssueKey| self.index.get(&Subject::Issue(issue.clone())).copied();
        let ids: Vec<usize> = self.duplicates.keys().filter_map(entry_of).collect();
        for id in ids {
            self.check_hold(id, now);
        }
    }

    /// Records whether an entry is a duplicate.
    pub(super) fn check_duplicate(&mut self, id: usize, now: DateTime<Utc>) {
        let entry = &mut self.entries[id];
        if let Some(Waiting { event, .. }) = entry.episodes.last().and_then(|episode| episode.pending.as_ref()) {
            entry.is_recovering = matches!(&**event, Event::Issue(issue) if Ledger::is_recovering(issue));
        }
        let entry = &self.entries[id];
        let Subject::Issue(key) = &entry.subject else { return };
        if entry.unsent_issue().is_some_and(|issue| self.is_covered(issue)) {
            self.duplicates.insert(key.clone(), None);
        } else if let Some(end) = self.duplicates.get_mut(key) {
            let delay = kinds::outlasts_incident(key.kind());
            if *end.get_or_insert(now + delay) <= now {
                self.duplicates.remove(key);
            }
        }
    }

    /// Returns whether the destination has or gets another alert about the incident, of at least the same severity.
    fn is_covered(&self, issue: &IssueEvent) -> bool {
        find_cover(issue, |key| open_alert(self.find(key)?)).is_some()
    }
}

/// Returns the episode and severity of the open alert that the destination has, or is about to get.
fn open_alert(entry: &Entry) -> Option<(EpisodeId, Severity)> {
    let episode = entry.episodes.last().filter(|_| !entry.is_muted && !entry.is_recovering)?;
    let pending = episode.pending.as_ref().map(Waiting::step);
    let in_flight = entry.in_flight.as_ref().map(Waiting::step).filter(|step| step.episode == episode.id);
    if pending.iter().chain(&in_flight).any(|step| step.closes) {
        return None;
    }
    let sent = pending.or(in_flight).map(|step| step.severity);
    let accepted = episode.delivered.accepted.map(|(severity, _)| severity);
    Some((episode.id, sent.max(accepted)?))
}
