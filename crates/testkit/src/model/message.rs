use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, EventKind};
use tidegate_sink::{Delivery, Outcome, Profile, Receipt};

use super::sink::{Mock, Service, mock, sink_mock};
use super::{AppliedEvent, Subject};

/// A mock of a chat service like Slack: messages can be edited, and repetitions are not recognised.
///
/// It edits the message in [`prior`](Delivery::prior), or posts a new one if there is none. A delivery that
/// [may have been applied](Delivery::maybe_applied), or whose message is deleted, is first looked up by its episode or
/// notification. [`with_lookup(false)`](MessageService::with_lookup) simulates a service without look-ups: it posts
/// again and [marks](Message::marked) the message.
///
/// Default profile: issues and notifications, one item per call, four concurrent calls, keeps messages.
#[derive(Clone)]
pub struct MessageService(Mock<Messages>);

/// A message with its history.
#[derive(Debug, Clone)]
pub struct Message {
    /// Its number, from 1.
    pub id: u64,
    /// The subject of the first event.
    pub subject: Subject,
    /// Whether it is marked as a possible repetition.
    pub marked: bool,
    /// Whether a user deleted it.
    pub gone: bool,
    /// The event it was posted with, and that of each edit.
    pub history: Vec<AppliedEvent>,
}

impl Message {
    /// Returns the last event: the current content.
    pub fn last(&self) -> Option<&AppliedEvent> {
        self.history.last()
    }

    /// Returns whether it exists and shows an open issue.
    pub fn is_open(&self) -> bool {
        !self.gone && self.last().is_some_and(AppliedEvent::is_open)
    }

    /// Returns whether it was ever edited with another episode or notification.
    pub fn is_mixed(&self) -> bool {
        self.history.iter().any(|applied| applied.subject() != self.subject)
    }
}

#[derive(Debug)]
struct Messages {
    lookup: bool,
    /// How many of the last events a look-up does not find yet.
    lag: u64,
    applied: u64,
    posted: Vec<Message>,
}

/// The content of a receipt.
#[derive(Serialize, Deserialize)]
struct Posted {
    message: u64,
}

impl Messages {
    fn find(&mut self, id: u64) -> Option<&mut Message> {
        self.posted.iter_mut().find(|message| message.id == id && !message.gone)
    }

    /// Returns the id of the message to edit.
    fn target(&mut self, delivery: &Delivery) -> Option<u64> {
        let prior = delivery.prior.as_ref().and_then(|receipt| receipt.read::<Posted>().ok());
        if let Some(Posted { message }) = prior {
            if self.find(message).is_some() {
                return Some(message);
            }
        } else if !delivery.maybe_applied {
            return None;
        }
        if !self.lookup {
            return None;
        }
        let subject = Subject::of(delivery);
        let visible = self.applied.saturating_sub(1).saturating_sub(self.lag);
        let posted_at = |message: &Message| message.history.first().map_or(0, |applied| applied.number);
        let found = |message: &&Message| message.subject == subject && !message.gone && posted_at(message) <= visible;
        self.posted.iter().rev().find(found).map(|message| message.id)
    }

    fn events(&self) -> impl Iterator<Item = &AppliedEvent> {
        self.posted.iter().flat_map(|message| &message.history)
    }
}

impl Service for Messages {
    fn apply(&mut self, delivery: &Delivery) -> Outcome {
        self.applied += 1;
        let applied = AppliedEvent::new(self.applied, delivery);
        let target = self.target(delivery);
        let id = if let Some(message) = target.and_then(|id| self.find(id)) {
            message.history.push(applied);
            message.id
        } else {
            let id = self.posted.len() as u64 + 1;
            let marked = delivery.maybe_applied && !self.lookup;
            let subject = applied.subject();
            self.posted.push(Message { id, subject, marked, gone: false, history: vec![applied] });
            id
        };
        Outcome::Accepted(Receipt::new(&Posted { message: id }).ok())
    }
}

sink_mock!(MessageService);

impl MessageService {
    /// Creates a service with look-ups at `destination`.
    pub fn new(destination: &str) -> Self {
        let kinds = [EventKind::Issue, EventKind::Notification].into();
        let profile = Profile::new(destination).with_kinds(kinds).with_concurrency(4);
        Self(mock(profile, Messages { lookup: true, lag: 0, applied: 0, posted: Vec::new() }))
    }

    /// Sets whether the service can look up messages.
    pub fn with_lookup(self, lookup: bool) -> Self {
        self.0.service().lookup = lookup;
        self
    }

    /// Hides the last `events` from look-ups, so that the service may post twice.
    pub fn with_lookup_lag(self, events: u64) -> Self {
        self.0.service().lag = events;
        self
    }

    /// Returns all messages, in the order they were posted.
    pub fn messages(&self) -> Vec<Message> {
        self.0.service().posted.clone()
    }

    /// Returns the messages that were posted for `episode`.
    pub fn posts(&self, episode: EpisodeId) -> Vec<Message> {
        self.about(&Subject::Episode(episode))
    }

    /// Returns the messages that were posted about `subject`.
    pub fn about(&self, subject: &Subject) -> Vec<Message> {
        self.0.service().posted.iter().filter(|message| message.subject == *subject).cloned().collect()
    }

    /// Returns all events of `episode` from all messages, in order.
    pub fn events(&self, episode: EpisodeId) -> Vec<AppliedEvent> {
        let service = self.0.service();
        let mut events: Vec<_> = service.events().filter(|event| event.episode() == Some(episode)).cloned().collect();
        events.sort_by_key(|event| event.number);
        events
    }

    /// Returns the episodes whose last event is open, sorted. Earlier messages do not count.
    pub fn open(&self) -> Vec<EpisodeId> {
        let service = self.0.service();
        let mut last = BTreeMap::<EpisodeId, &AppliedEvent>::new();
        for event in service.events() {
            if let Some(episode) = event.episode() {
                let known = last.entry(episode).or_insert(event);
                if event.number > known.number {
                    *known = event;
                }
            }
        }
        last.into_iter().filter(|(_, event)| event.is_open()).map(|(episode, _)| episode).collect()
    }

    /// Returns the messages that show an open issue, even if a later message shows it as closed.
    pub fn open_messages(&self) -> Vec<Message> {
        self.0.service().posted.iter().filter(|message| message.is_open()).cloned().collect()
    }

    /// Deletes the message `id` as a user would. Returns whether it existed.
    pub fn delete(&self, id: u64) -> bool {
        self.0.service().find(id).map(|message| message.gone = true).is_some()
    }
}
