//! Distinguishes acknowledgements from parking. Both empty the buffers of a subscription and move its checkpoint.

use serde::{Deserialize, Serialize};

use super::round::SubscriptionRound;
use crate::kurrentdb::consumer_reading::{GroupDetails, MIN_CHECKPOINT, SubscriptionReading, explained_by_parking};

/// The messages that a group has parked since its last progress.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Parking {
    /// The counts at the last progress or reload.
    pub(super) first: Option<Counts>,
    /// When the first and the last message were parked, in milliseconds.
    pub(super) times: Option<[i64; 2]>,
    /// The least number of unfinished and parked messages when the group last had work. It outlasts missing data and reloads.
    pub(super) unacknowledged: Option<f64>,
}

/// The counts of a group at one moment, from its metrics or its details.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Counts {
    pub(super) delivered: f64,
    pub(super) in_flight: f64,
    pub(super) parked: f64,
    /// The checkpoint in a stream, minus the parked and the replayed messages. The positions in `$all` do not count events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    passed: Option<f64>,
}

impl Parking {
    /// Counts again from `first`.
    pub(super) fn restart(&mut self, first: Option<Counts>) {
        (self.first, self.times) = (first, None);
    }

    /// Adds the metrics of a round.
    pub(super) fn add(&mut self, round: &SubscriptionRound) {
        if round.known.in_flight > Some(0.0) || round.known.has_abandoned_backlog() {
            self.unacknowledged = self.unacknowledged.or(round.known.parked.map(|parked| parked + 1.0));
        }
        self.unacknowledged.take_if(|_| round.change(|it| it.parked) < 0.0);
        // The details may have shown the same message a round earlier.
        if round.has_risen(|it| it.parked) && self.first.is_some_and(|first| round.current.parked > Some(first.parked))
        {
            self.times.get_or_insert([round.at; 2])[1] = round.at;
        }
    }
}

impl Counts {
    pub(super) fn of_metrics(reading: &SubscriptionReading) -> Option<Self> {
        let parked = reading.parked?;
        let passed = reading.stream_checkpoint.map(|checkpoint| checkpoint - parked);
        Some(Self { delivered: reading.delivered?, in_flight: reading.in_flight?, parked, passed })
    }

    pub(super) fn of_details(details: &GroupDetails) -> Self {
        let (parked, checkpoint) = (details.parked as f64, details.checkpoint.filter(|_| !details.is_of_all));
        let passed = checkpoint.map(|checkpoint| checkpoint as f64 - parked - details.retries as f64);
        Self { delivered: details.delivered as f64, in_flight: details.in_flight as f64, parked, passed }
    }

    /// Returns whether parking explains the rise of the checkpoint. The first checkpoint can be a few finished messages behind.
    pub(super) fn has_passed_only_parked_since(self, first: Self) -> bool {
        self.parked > first.parked
            && self.passed.zip(first.passed).is_some_and(|(now, before)| now - before < MIN_CHECKPOINT)
    }

    /// Returns the deliveries that have ended, in any way.
    pub(super) fn ended_since(self, first: Self) -> f64 {
        (self.delivered - self.in_flight) - (first.delivered - first.in_flight)
    }

    /// Returns whether more deliveries have ended than parking explains. The server parks a message after `attempts`.
    pub(super) fn acknowledges_since(self, first: Self, attempts: f64) -> bool {
        let (ended, parked) = (self.ended_since(first), self.parked - first.parked);
        // With too few deliveries for all retries, the consumer parks the messages itself.
        let attempts = if ended < attempts * (parked - first.in_flight) { 1.0 } else { attempts };
        ended > explained_by_parking(parked, self.in_flight, attempts)
    }
}
