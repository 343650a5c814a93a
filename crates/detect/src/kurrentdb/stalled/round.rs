//! The reading of a consumer in one response of the leader, next to the earlier values.

use serde::{Deserialize, Serialize};
use tidegate_event::{Name, Reading, Sample};

use crate::kinds::metrics::TRANSITION;
use crate::kurrentdb::consumer_reading::{ConsumerReading, Details, ProjectionReading, SubscriptionReading, Unlinked};

/// The samples of a round while they arrive.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Samples {
    /// The time in milliseconds.
    pub(super) at: i64,
    pub(super) current: ConsumerReading,
    /// The last value of each metric before this round.
    pub(super) known: ConsumerReading,
    /// The status of [`TRANSITION`].
    pub(super) transition: Option<Name>,
    /// The node that has reported that status.
    #[serde(skip)]
    pub(super) leader: Option<Name>,
    /// Boxed, because projections have none of these.
    #[serde(skip)]
    pub(super) details: Option<Box<Details>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) unlinked: Option<Box<Unlinked>>,
}

/// A complete round, with the readings `R` of its kind of consumer.
pub(super) struct Round<R> {
    pub(super) at: i64,
    pub(super) current: R,
    /// The last values before this round.
    pub(super) known: R,
    /// The last values, including this round.
    pub(super) latest: R,
    pub(super) transition: Option<Name>,
    pub(super) leader: Option<Name>,
    pub(super) details: Option<Details>,
    pub(super) unlinked: Option<Unlinked>,
}

pub(super) type ProjectionRound = Round<ProjectionReading>;
pub(super) type SubscriptionRound = Round<SubscriptionReading>;

impl Samples {
    pub(super) fn add(&mut self, sample: &Sample) {
        if *sample.name == *TRANSITION {
            self.transition = sample.labels.value("status").cloned();
            self.leader.clone_from(&sample.resource.node);
        }
        if let Some(details) = sample.payload::<Details>() {
            self.details = Some(Box::new(*details));
        }
        if let Some(unlinked) = sample.payload::<Unlinked>() {
            self.unlinked = Some(Box::new(unlinked.clone()));
        }
        self.current.add(sample);
        if let (ConsumerReading::Subscription(current), ConsumerReading::Subscription(known)) =
            (&mut self.current, &self.known)
            && known.end().is_some()
        {
            current.drop_unknown_end();
        }
    }

    pub(super) fn complete<R>(&self, select: fn(&ConsumerReading) -> R) -> Round<R> {
        Round {
            at: self.at,
            current: select(&self.current),
            known: select(&self.known),
            latest: select(&self.latest()),
            transition: self.transition.clone(),
            leader: self.leader.clone(),
            details: self.details.as_deref().copied(),
            unlinked: self.unlinked.as_deref().cloned(),
        }
    }

    /// Begins the next round.
    pub(super) fn advance(&mut self, at: i64) {
        self.known = self.latest();
        self.current = ConsumerReading::Empty;
        self.at = at;
        (self.transition, self.details, self.unlinked) = (None, None, None);
    }

    pub(super) fn has_changed(&self) -> bool {
        self.latest() != self.known
    }

    fn latest(&self) -> ConsumerReading {
        self.current.or(&self.known)
    }
}

impl<R> Round<R> {
    /// Returns the difference to the last value; 0 if one of the two is missing.
    pub(super) fn change(&self, value: fn(&R) -> Option<f64>) -> f64 {
        value(&self.current).zip(value(&self.known)).map_or(0.0, |(current, known)| current - known)
    }

    pub(super) fn has_risen(&self, value: fn(&R) -> Option<f64>) -> bool {
        self.change(value) > 0.0
    }
}

impl ProjectionRound {
    /// Returns whether the counters have started again, as on a new leader. That is no progress.
    pub(super) fn has_restarted(&self) -> bool {
        self.change(|it| it.processed) < 0.0
    }

    pub(super) fn evidence(&self) -> Vec<Reading> {
        ConsumerReading::Projection(self.latest).evidence()
    }
}

impl SubscriptionRound {
    /// Returns whether the counters have started again, as on a new leader. That is no progress.
    pub(super) fn has_restarted(&self) -> bool {
        self.current.has_restarted(&self.known)
    }

    pub(super) fn evidence(&self) -> Vec<Reading> {
        ConsumerReading::Subscription(self.latest).evidence()
    }

    /// Returns the number of deliveries in the round.
    pub(super) fn delivered(&self) -> f64 {
        if self.has_restarted() { self.current.delivered.unwrap_or_default() } else { self.change(|it| it.delivered) }
    }

    /// Returns how far the end of the stream has moved.
    pub(super) fn new_events(&self) -> f64 {
        self.change(SubscriptionReading::end)
    }

    pub(super) fn in_flight(&self) -> f64 {
        self.current.in_flight.unwrap_or_default()
    }

    /// Returns whether the subscription has a consumer and can read its stream.
    pub(super) fn is_serving(&self) -> bool {
        self.current.connections > Some(0.0) && !self.current.is_unread() && !self.latest.is_deleted()
    }

    pub(super) fn backlog(&self) -> Option<f64> {
        self.current.backlog().map(|backlog| backlog.size)
    }
}
