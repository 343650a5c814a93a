//! Records the evidence of built-in issues and rules. It is encoded and saved at a later tick, so that it delays no alert.

mod lines;
mod recording;

use std::collections::{BTreeMap, HashMap};

use chrono::{DateTime, Utc};
use tidegate_delivery::{Evidence, Record as _, SavedEvents, size};
use tidegate_detect::ClusterRound;
use tidegate_event::internal::{Kind, Trace};
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Name, Origin, text};
use tidegate_store::{Change, StateStore, StoreError};

use self::recording::Recording;
use crate::Readings;

/// The bytes of all saved evidence. The oldest closed issues make room.
const MAX_BYTES: usize = 16 << 20;
/// The most open issues with evidence.
const MAX_RECORDINGS: usize = 1_000;
/// The lines after the one that opens an issue that are collected at once. A stack trace can displace them before the next save.
const FOLLOWING_LINES: usize = 20;
const SAVES_PER_TICK: usize = 10;

#[derive(Default)]
pub(super) struct Recorder {
    recordings: BTreeMap<EpisodeId, Recording>,
    /// The size of each saved record, oldest first.
    saved: BTreeMap<EpisodeId, usize>,
    deletions: Vec<Change>,
    /// The episodes that a line has just opened, each with its source and the number of lines still to collect.
    following: Vec<(EpisodeId, Name, usize)>,
}

impl Recorder {
    /// Continues the evidence of the open issues. An unreadable record starts again.
    pub(super) async fn load(state: &dyn StateStore, saved: &SavedEvents) -> Result<Self, StoreError> {
        let mut records: HashMap<_, _> = state.load(Evidence::SPACE, Evidence::PREFIX).await?.into_iter().collect();
        let mut recorder = Self::default();
        for event in saved.events.values() {
            let Event::Issue(issue) = &**event else { continue };
            if issue.key.origin() != Origin::Own {
                continue;
            }
            let record = records.remove_entry(&Evidence::key(issue.episode));
            recorder.saved.extend(record.as_ref().map(|(_, bytes)| (issue.episode, bytes.len())));
            if !issue.is_closed()
                && (record.is_some() || (has_owner(&issue.key) && recorder.recordings.len() < MAX_RECORDINGS))
            {
                let evidence = record.and_then(|(key, bytes)| Evidence::read(&key, &bytes).ok());
                recorder.recordings.insert(issue.episode, Recording::new(issue, evidence.unwrap_or_default()));
            }
        }
        recorder.deletions = records.into_keys().map(|key| Change::delete(Evidence::SPACE, key)).collect();
        Ok(recorder)
    }

    /// Records an event. `log_source`: the source of the line that has caused it.
    pub(super) fn observe(&mut self, event: &IssueEvent, log_source: Option<&Name>, readings: &Readings) {
        if event.key.origin() != Origin::Own {
            return;
        }
        if event.sequence <= 1 && (has_owner(&event.key) || log_source.is_some()) && self.make_room(event) {
            let evidence = Evidence {
                opening: text::line(&event.summary, recording::SUMMARY),
                // The other logs may belong to other applications and teams.
                log_source: log_source.filter(|_| Kind::of(&event.key).is_none() || !has_owner(&event.key)).cloned(),
                ..Evidence::default()
            };
            let mut recording = Recording::new(event, evidence);
            if let Some((at, state)) = readings.last_round(event.key.resource()) {
                recording.add_round(&state, at);
            }
            recording.collect_lines(readings);
            self.recordings.insert(event.episode, recording);
            self.following.extend(log_source.map(|source| (event.episode, source.clone(), FOLLOWING_LINES)));
        }
        self.add_values(event);
        if let Some(recording) = self.recordings.get_mut(&event.episode).filter(|_| event.is_closed()) {
            recording.issue.state = event.state;
            recording.issue.at = event.at;
            recording.saved_at = None;
        }
    }

    /// Ends the recording of a closed or less severe issue if that is necessary. Returns whether there is room.
    fn make_room(&mut self, event: &IssueEvent) -> bool {
        let is_saved_close = |other: &Recording| other.issue.is_closed() && other.saved_at.is_some();
        self.recordings.len() < MAX_RECORDINGS
            || self.recordings.extract_if(.., |_, other| is_saved_close(other)).next().is_some()
            || self.recordings.extract_if(.., |_, other| other.issue.severity < event.severity).next().is_some()
    }

    /// Records that a line from `source` has arrived.
    pub(super) fn follow(&mut self, source: &Name, readings: &Readings) {
        self.following.retain_mut(|(episode, followed, remaining)| {
            let Some(recording) = self.recordings.get_mut(episode) else { return false };
            if followed == source {
                recording.collect_lines(readings);
                *remaining -= 1;
            }
            *remaining > 0
        });
    }

    pub(super) fn saved_at(&self, episode: EpisodeId) -> Option<DateTime<Utc>> {
        self.recordings.get(&episode)?.saved_at
    }

    pub(super) fn add_values(&mut self, event: &IssueEvent) {
        if let Some(recording) = self.recordings.get_mut(&event.episode) {
            recording.observe(event);
        }
    }

    pub(super) fn add_round(&mut self, round: &ClusterRound<'_>) {
        let cluster = &round.views.resource.cluster;
        for recording in self.recordings.values_mut().filter(|one| one.issue.key.resource().cluster == *cluster) {
            recording.add_round(&round.state, round.views.at);
        }
    }

    /// Returns the deletion of an episode's evidence, if it has some.
    pub(super) fn forget(&mut self, episode: EpisodeId) -> Option<Change> {
        self.recordings.remove(&episode);
        self.saved.remove(&episode).map(|_| Change::delete(Evidence::SPACE, Evidence::key(episode)))
    }

    /// Returns the change that saves a record, unless the open issues need all the room.
    fn save(&mut self, episode: EpisodeId, evidence: &Evidence) -> Option<Change> {
        if evidence.courses().next().is_none() && evidence.nodes.is_empty() && evidence.lines.is_empty() {
            return None;
        }
        let change = evidence.put(Evidence::key(episode));
        let mut total = self.saved.values().sum::<usize>() - self.saved.get(&episode).unwrap_or(&0) + size(&change);
        while total > MAX_BYTES {
            let is_open = |other| self.recordings.get(other).is_some_and(|recording| !recording.issue.is_closed());
            let (&oldest, bytes) = self.saved.iter().find(|(other, _)| **other != episode && !is_open(*other))?;
            total -= bytes;
            let deletion = self.forget(oldest);
            self.deletions.extend(deletion);
        }
        self.saved.insert(episode, size(&change));
        Some(change)
    }

    /// Returns the changes that save the evidence that is due, or all of it at the stop. `trace` returns the values of a rule.
    pub(super) fn save_due(
        &mut self,
        is_last: bool,
        readings: &Readings,
        mut trace: impl FnMut(&IssueEvent) -> Option<Trace>,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        let due = self.recordings.iter().filter(|(_, recording)| is_last || recording.is_due(now));
        let mut due: Vec<_> = due.map(|(episode, recording)| (recording.saved_at, *episode)).collect();
        due.sort_unstable();
        due.truncate(if is_last { usize::MAX } else { SAVES_PER_TICK });
        let mut changes = Vec::new();
        for (_, episode) in due {
            let Some(mut recording) = self.recordings.remove(&episode) else { continue };
            recording.update(readings, trace(&recording.issue));
            recording.saved_at = Some(now);
            changes.extend(self.save(episode, &recording.evidence));
            if !recording.has_ended(now) {
                self.recordings.insert(episode, recording);
            }
        }
        changes.append(&mut self.deletions);
        changes
    }
}

fn has_owner(issue: &IssueKey) -> bool {
    issue.resource().cluster.is_some() || issue.resource().node.is_some()
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;
    use tidegate_event::{LogRecord, Resource, Severity};

    use super::*;

    #[test]
    fn oldest_closed_issues_make_room() {
        let at = DateTime::UNIX_EPOCH;
        let episode = |number: u8| EpisodeId::new(at + TimeDelta::seconds(number.into()), [0; 10]);
        let open = IssueEvent::new(
            IssueKey::new("core-load", Resource::new().with_node("a")),
            episode(0),
            Severity::Error,
            "",
            at,
        );
        let mut recorder = Recorder::default();
        recorder.observe(&open, None, &Readings::default());
        let large = Evidence {
            lines: vec![LogRecord::new(Resource::new(), "x".repeat(MAX_BYTES / 4), at)],
            ..Evidence::default()
        };
        assert!((0..5).all(|number| recorder.save(episode(number), &large).is_some()));
        assert_eq!(
            (recorder.saved.into_keys().collect::<Vec<_>>(), recorder.deletions.len()),
            ([0, 3, 4].map(episode).to_vec(), 2)
        );
    }
}
