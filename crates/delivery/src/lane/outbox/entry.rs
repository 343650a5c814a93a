//! The deliveries of one subject.

use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Acknowledgement, EpisodeId, Event, IssueEvent, IssueKey, Name, Severity};
use tidegate_store::{Change, Space, StoreError};

use super::overtaking::Overtaking;
use super::queue::{Class, Turn, rank};
use super::{Delivered, Fingerprint, Plan, Purpose};
use crate::handover::Address;
use crate::lane::{Stamp, Subject};
use crate::saved::record::Record;

/// An event that waits for delivery.
#[derive(Debug, Clone)]
pub(crate) struct Waiting {
    pub(crate) event: Arc<Event>,
    /// If not 0, the event is delivered again, with an id derived from this salt.
    salt: u64,
    /// `None` while the event need not be sent. It is not saved: the pipeline decides again after a restart.
    pub(super) plan: Option<Plan>,
    /// The note about a mute with which the event is in flight.
    pub(super) mute: Option<Fingerprint>,
}

/// An episode that the integration receives. A notification has one episode.
#[derive(Debug)]
pub(super) struct Episode {
    pub(super) id: EpisodeId,
    /// The latest event that was not delivered.
    pub(super) pending: Option<Waiting>,
    pub(super) delivered: Delivered,
    /// When the last event was rejected, unless one was accepted since.
    pub(super) rejected_at: Option<DateTime<Utc>>,
}

/// The record of an episode. The event that waits is not in it, because all integrations share its record.
#[derive(Serialize, Deserialize)]
struct EpisodeRecord<D> {
    /// The salt of the event that waits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    waits: Option<u64>,
    /// The event that waits is held, and no attempt to deliver it is running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    muted: bool,
    /// The event that waits or is in flight has an acknowledgement that the destination has not accepted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    acknowledges: bool,
    delivered: D,
}

impl<D> Record for EpisodeRecord<D> {
    const SPACE: Space = Space::Key;
    /// Version 1 belonged to lanes that read a journal.
    const VERSION: u64 = 2;
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) subject: Subject,
    /// Oldest first. An episode is removed when its close was delivered.
    pub(super) episodes: Vec<Episode>,
    pub(super) in_flight: Option<Waiting>,
    /// Whether only closes and responses are sent.
    pub(super) is_held: bool,
    /// The note about its mute, which the events show before their cause.
    pub(super) mute: Option<Name>,
    /// Whether the record may still show a held event. It must be saved before that event is sent.
    pub(super) was_held: bool,
    /// The number of the save with the latest event; `None` before that has started.
    pub(super) saved_with: Option<u64>,
    /// The number of the first save after which the next router would close the alert.
    pub(super) first_saved_with: Option<u64>,
    pub(super) failures: u32,
    /// The end of the backoff.
    pub(super) not_before: Option<DateTime<Utc>>,
    pub(super) turn: Option<Turn>,
    pub(super) overtaking: Overtaking,
    /// The [`Delivered::agent`] of new episodes.
    pub(super) agent: Option<u32>,
    /// The address that a first message or a rise would get now.
    pub(super) address: Option<Address>,
    /// The changed filter that excludes its notification, which becomes a dead letter.
    pub(super) exclusion: Option<&'static str>,
}

impl Waiting {
    /// Creates an event without a plan, unless it is a notification.
    pub(crate) fn new(event: Arc<Event>, salt: u64) -> Self {
        let plan = matches!(*event, Event::Notification(_)).then(|| Plan::at_once(Purpose::Open));
        Self { event, salt, plan, mute: None }
    }

    pub(crate) fn stamp(&self) -> Stamp {
        Stamp::of(&self.event)
    }

    pub(super) fn issue(&self) -> Option<&IssueEvent> {
        match &*self.event {
            Event::Issue(issue) => Some(issue),
            _ => None,
        }
    }

    pub(super) fn acknowledgement(&self) -> Option<&Acknowledgement> {
        self.issue()?.acknowledgement()
    }

    /// Returns whether a person has requested the delivery, with a replay or a dead letter.
    pub(super) fn is_replay(&self) -> bool {
        self.salt != 0
    }

    /// Takes the place of an earlier event. The plan stays until the next decision, and with it the place in the queue.
    pub(super) fn replacing(self, earlier: &Self) -> Self {
        // The close of an issue whose replay waits is an ordinary close.
        let is_new_close = self.stamp().closes && !earlier.stamp().closes;
        let salt = if is_new_close { self.salt } else { self.salt.max(earlier.salt) };
        Self { salt, plan: self.plan.or(earlier.plan), ..self }
    }

    /// Returns the text from which the id of the delivery is derived.
    pub(super) fn identity(&self) -> String {
        let name = match &*self.event {
            Event::Issue(issue) => format!("issue/{}/{}", issue.episode, issue.sequence),
            Event::Notification(notification) => format!("notification/{}/{}", notification.revision, notification.id),
            Event::Log(_) | Event::Metric(_) => String::new(),
        };
        if self.is_replay() { format!("{name}/{}", self.salt) } else { name }
    }
}

impl Episode {
    /// Returns the order of the last known event.
    pub(super) fn last_order(&self) -> u64 {
        let waiting = self.pending.as_ref().map_or(0, |waiting| waiting.stamp().order);
        waiting.max(self.delivered.order)
    }
}

impl Entry {
    pub(super) fn new(subject: Subject, agent: Option<u32>) -> Self {
        Self {
            subject,
            episodes: Vec::new(),
            in_flight: None,
            is_held: false,
            mute: None,
            was_held: false,
            saved_with: None,
            first_saved_with: None,
            failures: 0,
            not_before: None,
            turn: None,
            overtaking: Overtaking::No,
            agent,
            address: None,
            exclusion: None,
        }
    }

    pub(super) fn issue(&self) -> Option<&IssueKey> {
        match &self.subject {
            Subject::Issue(key) => Some(key),
            Subject::Notification(_) => None,
        }
    }

    pub(super) fn episode(&self, id: EpisodeId) -> Option<&Episode> {
        self.episodes.iter().find(|episode| episode.id == id)
    }

    pub(super) fn episode_mut(&mut self, id: EpisodeId) -> Option<&mut Episode> {
        self.episodes.iter_mut().find(|episode| episode.id == id)
    }

    /// Returns the episode, and adds it if it is new.
    pub(super) fn episode_or_new(&mut self, id: EpisodeId) -> &mut Episode {
        let index = self.episodes.iter().position(|episode| episode.id == id).unwrap_or_else(|| {
            // Nearly all entries have one.
            self.episodes.reserve_exact(1);
            let delivered = Delivered { agent: self.agent, ..Delivered::default() };
            self.episodes.push(Episode { id, pending: None, delivered, rejected_at: None });
            self.episodes.len() - 1
        });
        &mut self.episodes[index]
    }

    /// Queues the event of an ended delivery again, unless a newer one waits. Returns the one that waits.
    pub(super) fn put_back(&mut self, waiting: Waiting) -> &mut Waiting {
        self.episode_or_new(waiting.stamp().episode).pending.get_or_insert(waiting)
    }

    /// Like [`put_back`](Self::put_back), for an attempt at `at` or later.
    pub(super) fn retry_at(&mut self, waiting: Waiting, at: DateTime<Utc>) {
        self.not_before = Some(at);
        self.put_back(waiting);
    }

    /// Returns the oldest episode with an event to send, unless it is overtaken.
    pub(super) fn head(&self) -> Option<(&Episode, &Waiting)> {
        self.episodes.iter().skip(self.overtaken()).find_map(|episode| Some((episode, episode.pending.as_ref()?)))
    }

    pub(super) fn head_mut(&mut self) -> Option<&mut Episode> {
        let overtaken = self.overtaken();
        self.episodes.iter_mut().skip(overtaken).find(|episode| episode.pending.is_some())
    }

    /// Returns the event in flight, if it belongs to this episode.
    pub(super) fn in_flight_of(&self, episode: EpisodeId) -> Option<&Waiting> {
        self.in_flight.as_ref().filter(|waiting| waiting.stamp().episode == episode)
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
            let stamp = waiting.stamp();
            let delivered = &episode.delivered;
            !stamp.closes && delivered.accepted.is_none() && [0, stamp.order].contains(&delivered.order)
        };
        self.issue().is_some() && self.head().is_some_and(is_first)
    }

    /// Returns the rank in the queue. A close that a new episode waits for has the rank of that.
    pub(super) fn rank(&self) -> usize {
        let stamps = self.episodes.iter().filter_map(|episode| Some(episode.pending.as_ref()?.stamp()));
        stamps.filter(|stamp| !stamp.closes).map(|stamp| rank(stamp.severity)).max().unwrap_or(0)
    }

    pub(super) fn class(&self) -> Class {
        let severities = self.episodes.iter().filter_map(|episode| Some(episode.pending.as_ref()?.stamp().severity));
        match self.subject {
            Subject::Issue(_) => Class::Issue(severities.max().unwrap_or(Severity::Info)),
            Subject::Notification(_) => Class::Notification,
        }
    }

    /// Returns the plan of the next event; `None` if there is none, or it is not to be sent.
    pub(super) fn plan(&self) -> Option<Plan> {
        let (episode, waiting) = self.head()?;
        match waiting.issue() {
            None if self.exclusion.is_some() => None,
            Some(_) if episode.delivered.is_moving => Some(Plan::at_once(Purpose::Move)),
            // A close must not delay the next episode.
            Some(issue) if issue.is_closed() && (waiting.is_replay() || self.episodes.len() > 1) => {
                Some(Plan::at_once(Purpose::Close))
            }
            Some(issue) if self.is_held && !issue.is_closed() => {
                // With another key, the response could open a new alert.
                waiting.plan.filter(|plan| plan.purpose == Purpose::ShowResponse && !episode.delivered.is_inherited)
            }
            Some(_) if waiting.is_replay() => {
                // As an edit, a rise or a new member would not count as a page.
                let is_news = |plan: &Plan| {
                    matches!(plan.purpose, Purpose::RaiseSeverity | Purpose::RaiseMember | Purpose::AnnounceMember)
                };
                waiting.plan.filter(is_news).or(Some(Plan::at_once(Purpose::Edit)))
            }
            _ => waiting.plan,
        }
    }

    /// Returns when the next event can be sent; `None` while one is in flight.
    pub(super) fn due(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let due = self.plan().filter(|_| self.in_flight.is_none())?.at.unwrap_or(now);
        Some(self.not_before.map_or(due, |not_before| due.max(not_before)))
    }

    /// Returns the changes that save the episodes.
    pub(super) fn records(&self, integration: &str, clock_offset: TimeDelta) -> impl Iterator<Item = Change> {
        self.episodes.iter().map(move |episode| {
            // After a crash, the event in flight is sent again, unless there is a later one.
            let in_flight = self.in_flight_of(episode.id);
            let muted = self.is_held && in_flight.is_none() && episode.pending.is_some();
            let waits = episode.pending.as_ref().or(in_flight).map(|waiting| waiting.salt);
            let is_new = |given: &Acknowledgement| episode.delivered.acknowledgement != Some(Fingerprint::of(given));
            let acknowledges = episode.pending.iter().chain(in_flight).filter_map(Waiting::acknowledgement).any(is_new);
            let record = EpisodeRecord { waits, muted, acknowledges, delivered: episode.delivered.dated(clock_offset) };
            record.put(format!("{integration}/{}", self.subject.record(episode.id)))
        })
    }
}

/// Reads the record of an episode. An event that waits may have been sent before the restart, unless it was held.
pub(crate) fn read_episode(
    key: &str,
    bytes: &Bytes,
    event: &Arc<Event>,
) -> Result<(Delivered, Option<Waiting>), StoreError> {
    let EpisodeRecord { waits, muted, acknowledges, mut delivered } = EpisodeRecord::<Delivered>::read(key, bytes)?;
    delivered.is_in_doubt = waits.is_some() && !muted;
    delivered.is_seen |= delivered.is_in_doubt;
    delivered.may_be_acknowledged |= acknowledges;
    Ok((delivered, waits.map(|salt| Waiting::new(Arc::clone(event), salt))))
}
