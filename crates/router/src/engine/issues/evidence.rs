//! Records the evidence of built-in issues and rules. It is encoded and saved at a later tick, so that it delays no alert.

mod recent_lines;
mod recording;

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{Evidence, Record as _, SavedEvents, size};
use tidegate_detect::ClusterRound;
use tidegate_detect::internal::writer;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Origin, text};
use tidegate_store::{Change, StateStore, StoreError};

use self::recent_lines::{RecentLines, is_relevant};
use self::recording::Recording;
use super::Issues;
use crate::Readings;

/// The bytes of all saved evidence. The oldest closed issues make room.
const MAX_BYTES: usize = 16 << 20;
/// The most open issues with evidence.
const MAX_RECORDINGS: usize = 1_000;
const SAVES_PER_TICK: usize = 10;
/// The log lines that are added after the start of an issue, and the time in which they must arrive.
const LINES_AFTER: (usize, TimeDelta) = (20, TimeDelta::minutes(2));
/// The number of issues that receive such lines at the same time. Each one costs a comparison for every line.
const LISTENERS: usize = 32;

#[derive(Default)]
pub(super) struct Recorder {
    recordings: BTreeMap<EpisodeId, Recording>,
    /// The size of each saved record, oldest first.
    saved: BTreeMap<EpisodeId, usize>,
    lines: RecentLines,
    /// The issues that receive further lines, with their remaining number.
    listeners: Vec<(EpisodeId, IssueKey, usize)>,
    deletions: Vec<Change>,
}

impl Recorder {
    /// Continues the evidence of the open issues. An unreadable record starts again.
    pub(super) async fn load(state: &dyn StateStore, saved: &SavedEvents) -> Result<Self, StoreError> {
        let mut records: HashMap<_, _> = state.load(Evidence::SPACE, Evidence::PREFIX).await?.into_iter().collect();
        let mut recorder = Self::default();
        for event in saved.events.values() {
            let Event::Issue(issue) = &**event else { continue };
            if !has_evidence(&issue.key) {
                continue;
            }
            let record = records.remove_entry(&Evidence::key(issue.episode));
            recorder.saved.extend(record.as_ref().map(|(_, bytes)| (issue.episode, bytes.len())));
            if !issue.is_closed() && (record.is_some() || recorder.recordings.len() < MAX_RECORDINGS) {
                let evidence = record.and_then(|(key, bytes)| Evidence::read(&key, &bytes).ok());
                recorder.recordings.insert(issue.episode, Recording::new(issue, evidence.unwrap_or_default()));
            }
        }
        recorder.deletions = records.into_keys().map(|key| Change::delete(Evidence::SPACE, key)).collect();
        Ok(recorder)
    }

    pub(super) fn observe(&mut self, event: &IssueEvent, readings: &Readings) {
        if !has_evidence(&event.key) {
            return;
        }
        if event.sequence <= 1 && self.make_room(event) {
            let mut recording = Recording::new(
                event,
                Evidence { opening: text::line(&event.summary, recording::SUMMARY), ..Evidence::default() },
            );
            recording.lines = self.lines.before(event);
            if let Some((at, state)) = readings.last_round(event.key.resource()) {
                recording.add_round(&state, at);
            }
            self.recordings.insert(event.episode, recording);
            self.listeners
                .extend((self.listeners.len() < LISTENERS).then(|| (event.episode, event.key.clone(), LINES_AFTER.0)));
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
}

impl Issues {
    /// Keeps a log line for the evidence. That of a pod belongs to its polled node.
    pub(in crate::engine) fn add_line(&mut self, event: &Arc<Event>) {
        let Event::Log(line) = &**event else { return };
        let Recorder { lines, listeners, recordings, .. } = &mut self.evidence;
        let mut writer = writer(line);
        if let Cow::Owned(pod) = &mut writer
            && let Some(node) = self.ledger.polled_node(pod)
        {
            self.coverage.locate(node, &line.resource);
            pod.node = Some(node.clone());
        }
        lines.add(event, line, &writer);
        for (episode, _, left) in
            listeners.iter_mut().filter(|(_, key, left)| *left > 0 && is_relevant(key, &line.resource, &writer))
        {
            *left -= 1;
            recordings.entry(*episode).and_modify(|recording| recording.lines.push(Arc::clone(event)));
        }
    }

    /// Returns the changes that save the evidence that is due, or all of it at the stop.
    pub(in crate::engine) fn save_evidence(&mut self, is_last: bool, now: DateTime<Utc>) -> Vec<Change> {
        let Recorder { listeners, recordings, .. } = &mut self.evidence;
        let is_young =
            |episode: &EpisodeId| recordings.get(episode).is_some_and(|one| now - one.issue.at <= LINES_AFTER.1);
        listeners.retain(|(episode, _, left)| *left > 0 && is_young(episode));
        let due = recordings.iter().filter(|(_, recording)| is_last || recording.is_due(now));
        let mut due: Vec<_> = due.map(|(episode, recording)| (recording.saved_at, *episode)).collect();
        due.sort_unstable();
        due.truncate(if is_last { usize::MAX } else { SAVES_PER_TICK });
        let mut changes = Vec::new();
        for (_, episode) in due {
            let Some(mut recording) = self.evidence.recordings.remove(&episode) else { continue };
            let mut trace = None;
            self.call_detectors(None, |detector, _| {
                if *detector.kind() == **recording.issue.key.kind() {
                    trace = detector.trace(&recording.issue);
                }
            });
            recording.update(&self.readings, trace);
            recording.saved_at = Some(now);
            changes.extend(self.ledger.find(&recording.issue.key).and_then(|issue| self.recaps.save_delayed(issue)));
            changes.extend(self.evidence.save(episode, &recording.evidence));
            if !recording.has_ended(now) {
                self.evidence.recordings.insert(episode, recording);
            }
        }
        changes.append(&mut self.evidence.deletions);
        changes
    }
}

fn has_evidence(issue: &IssueKey) -> bool {
    issue.origin() == Origin::Own && (issue.resource().cluster.is_some() || issue.resource().node.is_some())
}

#[cfg(test)]
mod tests {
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
        recorder.observe(&open, &Readings::default());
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
