//! What the tests of gate and lanes share.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;
use tidegate_event::Event;
use tidegate_sink::{Delivery, Outcome, Profile, Reason, SinkError, SinkErrorKind};
use tidegate_testkit::sample;

use super::{Gate, Ticket};
use crate::Policy;

/// So many milliseconds after the start.
pub(crate) fn ms(milliseconds: i64) -> DateTime<Utc> {
    sample::at() + TimeDelta::milliseconds(milliseconds)
}

/// So many seconds after the start.
pub(crate) fn at(seconds: i64) -> DateTime<Utc> {
    ms(seconds * 1_000)
}

pub(crate) fn gate(profile: &Profile) -> Gate {
    Gate::new(profile, &Policy::new(), Random::seeded(1))
}

pub(crate) fn failure(kind: SinkErrorKind) -> SinkError {
    SinkError::new(kind, "the service")
}

/// All of a batch failed.
pub(crate) fn failed(kind: SinkErrorKind) -> Result<Vec<Outcome>, SinkError> {
    Err(failure(kind))
}

pub(crate) fn rejected() -> Outcome {
    Outcome::Rejected(Reason::new("too long").with_answer("400"))
}

/// What one delivery says: an issue's kind, the number of its event and its state, or a notification and its revision.
pub(crate) fn said(delivery: &Delivery) -> String {
    match &*delivery.event {
        Event::Issue(issue) => {
            let state = issue.state.as_str();
            format!("{} {} {state}", issue.key.kind(), issue.sequence)
        }
        Event::Notification(notification) => format!("{} {}", notification.id, notification.revision),
        Event::Log(record) => record.message.clone(),
        Event::Metric(sample) => format!("{} {}", sample.name, sample.value()),
    }
}

pub(crate) fn event(event: impl Into<Event>) -> Arc<Event> {
    Arc::new(event.into())
}

/// A batch that a lane wants delivered.
#[derive(Debug)]
pub(crate) struct Sent {
    pub(crate) ticket: Ticket,
    pub(crate) batch: Vec<Delivery>,
}

impl Sent {
    /// What is said, item by item.
    pub(crate) fn said(&self) -> Vec<String> {
        self.batch.iter().map(said).collect()
    }

    /// The one item.
    pub(crate) fn only(&self) -> &Delivery {
        match &*self.batch {
            [only] => only,
            batch => panic!("one item, not {}", batch.len()),
        }
    }
}
