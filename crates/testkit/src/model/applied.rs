use std::sync::Arc;

use tidegate_event::{EpisodeId, Event, EventKind, IssueState, Severity};
use tidegate_sink::{Delivery, DeliveryId};

/// The subject of a message or alert.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Subject {
    /// An episode of an issue.
    Episode(EpisodeId),
    /// A notification in all its revisions, by id.
    Notification(String),
    /// A log line or a metric sample.
    Item(DeliveryId),
}

impl Subject {
    /// Returns the subject of `delivery`.
    pub fn of(delivery: &Delivery) -> Self {
        Self::new(&delivery.event, delivery.id)
    }

    fn new(event: &Event, id: DeliveryId) -> Self {
        match event {
            Event::Issue(issue) => Self::Episode(issue.episode),
            Event::Notification(notification) => Self::Notification(notification.id.clone()),
            Event::Log(_) | Event::Metric(_) => Self::Item(id),
        }
    }
}

/// An event that a mock has applied.
#[derive(Debug, Clone)]
pub struct AppliedEvent {
    /// Its number in the order of all events that the mock applied, from 1.
    pub number: u64,
    /// The id of its delivery.
    pub delivery: DeliveryId,
    /// The event.
    pub event: Arc<Event>,
}

impl AppliedEvent {
    pub(super) fn new(number: u64, delivery: &Delivery) -> Self {
        Self { number, delivery: delivery.id, event: Arc::clone(&delivery.event) }
    }

    /// Returns the subject of the event.
    pub fn subject(&self) -> Subject {
        Subject::new(&self.event, self.delivery)
    }

    /// Returns the kind of the event.
    pub fn kind(&self) -> EventKind {
        self.event.kind()
    }

    /// Returns the state of an issue.
    pub fn state(&self) -> Option<IssueState> {
        match &*self.event {
            Event::Issue(issue) => Some(issue.state),
            _ => None,
        }
    }

    /// Returns whether the event is an open issue.
    pub fn is_open(&self) -> bool {
        self.state() == Some(IssueState::Open)
    }

    /// Returns whether the event is a closed issue.
    pub fn is_closed(&self) -> bool {
        self.state() == Some(IssueState::Closed)
    }

    /// Returns the episode of an issue.
    pub fn episode(&self) -> Option<EpisodeId> {
        match &*self.event {
            Event::Issue(issue) => Some(issue.episode),
            _ => None,
        }
    }

    /// Returns the sequence number of an issue event or the revision of a notification; otherwise 0.
    pub fn sequence(&self) -> u32 {
        match &*self.event {
            Event::Issue(issue) => issue.sequence,
            Event::Notification(notification) => notification.revision,
            Event::Log(_) | Event::Metric(_) => 0,
        }
    }

    /// Returns the severity of an issue or notification.
    pub fn severity(&self) -> Option<Severity> {
        match &*self.event {
            Event::Issue(issue) => Some(issue.severity),
            Event::Notification(notification) => Some(notification.severity),
            Event::Log(_) | Event::Metric(_) => None,
        }
    }

    /// Returns the text of the event.
    pub fn text(&self) -> String {
        match &*self.event {
            Event::Issue(issue) => issue.summary.clone(),
            Event::Notification(notification) => notification.message.clone(),
            Event::Log(record) => record.message.clone(),
            Event::Metric(sample) => format!("{} = {}", sample.name, sample.value()),
        }
    }
}
