use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, Event, IssueEvent, Severity};
use tidegate_sink::Receipt;
use tidegate_store::{Change, Space, StoreError};

use super::later;
use super::subject::{Step, Subject};
use crate::STORE_FAILING;
use crate::record::Record;

/// An event that waits for delivery.
#[derive(Debug, Clone)]
pub(crate) struct Waiting {
    pub(crate) event: Arc<Event>,
    /// If not 0, the event is delivered again, with an id derived from this salt.
    pub(crate) salt: u64,
}

impl Waiting {
    pub(crate) fn step(&self) -> Step {
        Step::of(&self.event)
    }
}

/// What the destination knows about an episode.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Delivered {
    /// A delivery was accepted, or may have been applied.
    pub(crate) is_seen: bool,
    /// The order of the last event that was passed to the sink.
    pub(crate) order: u64,
    /// The severity and time of the last accepted event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) accepted: Option<(Severity, DateTime<Utc>)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) receipt: Option<Receipt>,
    /// The number of attempts, for the history.
    pub(crate) attempts: u32,
    /// The issue is only in the digest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) in_digest: bool,
}

/// An episode that passed the filter. A notification has one episode.
#[derive(Debug)]
pub(super) struct Episode {
    pub(super) id: EpisodeId,
    /// The latest event that was not delivered.
    pub(super) pending: Option<Waiting>,
    pub(super) delivered: Delivered,
}

/// The record of an episode. The event that waits is not in it, because all integrations share its record.
#[derive(Serialize, Deserialize)]
struct EpisodeRecord<D> {
    /// The salt of the event that waits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    waits: Option<u64>,
    /// The event that waits is muted, and no attempt to deliver it is running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    muted: bool,
    delivered: D,
}

impl<D> Record for EpisodeRecord<D> {
    const SPACE: Space = Space::Key;
    /// Version 1 belonged to lanes that read a journal.
    const VERSION: u64 = 2;
}

/// The deliveries of one subject.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) subject: Subject,
    /// Oldest first. An episode is removed when its close was delivered.
    pub(super) episodes: Vec<Episode>,
    pub(super) in_flight: Option<Waiting>,
    /// Whether the issue is muted. Then only closes are sent.
    pub(super) is_muted: bool,
    /// Whether the record may still show a muted event. It must be saved before that event is sent.
    pub(super) was_muted: bool,
    /// The number of the save with the latest event; `None` before that has started.
    pub(super) saved_with: Option<u64>,
    pub(super) failures: u32,
    pub(super) not_before: Option<DateTime<Utc>>,
    /// The time and order of its place in the queue.
    pub(super) turn: Option<(DateTime<Utc>, u64)>,
}

impl Entry {
    pub(super) fn new(subject: Subject) -> Self {
        Self {
            subject,
            episodes: Vec::new(),
            in_flight: None,
            is_muted: false,
            was_muted: false,
            saved_with: None,
            failures: 0,
            not_before: None,
            turn: None,
        }
    }

    /// Returns the episode, and adds it if it is new.
    pub(super) fn episode_or_new(&mut self, id: EpisodeId) -> &mut Episode {
        let index = self.episodes.iter().position(|episode| episode.id == id).unwrap_or_else(|| {
            // Nearly all entries have one.
            self.episodes.reserve_exact(1);
            self.episodes.push(Episode { id, pending: None, delivered: Delivered::default() });
            self.episodes.len() - 1
        });
        &mut self.episodes[index]
    }

    /// Returns the oldest episode with an event to send.
    pub(super) fn head(&self) -> Option<(&Episode, &Waiting)> {
        self.episodes.iter().find_map(|episode| Some((episode, episode.pending.as_ref()?)))
    }

    pub(super) fn is_idle(&self) -> bool {
        self.in_flight.is_none() && self.head().is_none()
    }

    /// Returns when a notification was accepted, if nothing is left to send. One that was never accepted is the oldest.
    pub(super) fn idle_since(&self) -> Option<DateTime<Utc>> {
        let is_idle = matches!(self.subject, Subject::Notification(_)) && self.is_idle();
        let accepted = self.episodes.first().and_then(|episode| episode.delivered.accepted);
        is_idle.then(|| accepted.map_or(DateTime::<Utc>::MIN_UTC, |(_, at)| at))
    }

    /// Returns the size of the events that wait or are being sent.
    pub(super) fn waiting_bytes(&self) -> usize {
        let pending = self.episodes.iter().filter_map(|episode| episode.pending.as_ref());
        pending.chain(&self.in_flight).map(|waiting| waiting.event.size_bytes()).sum()
    }

    /// Returns whether the next event is the first one of an issue, or its repetition.
    pub(super) fn has_new_issue(&self) -> bool {
        let is_first = |(episode, waiting): (&Episode, &Waiting)| {
            let (step, delivered) = (waiting.step(), &episode.delivered);
            !step.closes && delivered.accepted.is_none() && [0, step.order].contains(&delivered.order)
        };
        matches!(self.subject, Subject::Issue(_)) && self.head().is_some_and(is_first)
    }

    /// Returns the latest event of an open issue that the destination has not seen.
    pub(super) fn unsent_issue(&self) -> Option<&IssueEvent> {
        let episode = self.episodes.last().filter(|episode| !episode.delivered.is_seen)?;
        let is_in_flight = self.in_flight.as_ref().is_some_and(|waiting| waiting.step().episode == episode.id);
        match &*episode.pending.as_ref()?.event {
            Event::Issue(issue) if !issue.is_closed() && !is_in_flight => Some(issue),
            _ => None,
        }
    }

    /// Returns whether it is about an alert with labels, or a group.
    pub(super) fn has_labels(&self) -> bool {
        matches!(&self.subject, Subject::Issue(key) if !key.labels().is_empty())
    }

    /// Returns whether it is about the issue for a failing store.
    pub(super) fn is_about_store(&self) -> bool {
        matches!(&self.subject, Subject::Issue(key) if **key.kind() == *STORE_FAILING)
    }

    /// Returns when the next event can be sent; `None` if there is none, one is in flight, or it is muted.
    pub(super) fn due(
        &self,
        now: DateTime<Utc>,
        update_interval: Duration,
        group_wait: Duration,
    ) -> Option<DateTime<Utc>> {
        let (episode, waiting) = self.head().filter(|_| self.in_flight.is_none())?;
        if self.is_muted && !waiting.step().closes {
            return None;
        }
        let step = waiting.step();
        let is_update = matches!(self.subject, Subject::Issue(_)) && !step.closes && waiting.salt == 0;
        let due = match (episode.delivered.accepted, &*waiting.event) {
            // An event that raises the severity does not wait.
            (Some((severity, at)), _) if is_update && step.severity <= severity => later(at, update_interval),
            (None, Event::Issue(issue)) if is_update && self.has_labels() => {
                later(issue.opened_at.min(now), group_wait).max(now)
            }
            _ => now,
        };
        Some(self.not_before.map_or(due, |not_before| due.max(not_before)))
    }

    /// Removes the episodes that closed before the destination saw them, and returns them.
    pub(super) fn remove_unseen(&mut self) -> Vec<Episode> {
        let in_flight = self.in_flight.as_ref().map(|waiting| waiting.step().episode);
        let is_over = |episode: &mut Episode| {
            let closes = episode.pending.as_ref().is_some_and(|waiting| waiting.step().closes);
            closes && !episode.delivered.is_seen && in_flight != Some(episode.id)
        };
        self.episodes.extract_if(.., is_over).collect()
    }

    /// Returns the changes that save the episodes.
    pub(super) fn records(&self, integration: &str) -> impl Iterator<Item = Change> {
        self.episodes.iter().map(move |episode| {
            // After a crash, the event in flight is sent again, unless there is a later one.
            let in_flight = self.in_flight.as_ref().filter(|waiting| waiting.step().episode == episode.id);
            let muted = self.is_muted && in_flight.is_none() && episode.pending.is_some();
            let waits = episode.pending.as_ref().or(in_flight).map(|waiting| waiting.salt);
            let record = EpisodeRecord { waits, muted, delivered: &episode.delivered };
            record.put(format!("{integration}/{}", self.subject.record(episode.id)))
        })
    }
}

/// Reads the record of an episode. An event that waits may have been sent before the restart, unless it was muted.
pub(crate) fn read_episode(
    key: &str,
    bytes: &Bytes,
    event: &Arc<Event>,
) -> Result<(Delivered, Option<Waiting>), StoreError> {
    let EpisodeRecord { waits, muted, mut delivered } = EpisodeRecord::<Delivered>::read(key, bytes)?;
    delivered.is_seen |= waits.is_some() && !muted;
    Ok((delivered, waits.map(|salt| Waiting { event: Arc::clone(event), salt })))
}
