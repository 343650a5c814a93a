//! Distinguishes acknowledgements from parking. Both empty the buffers of a subscription and move its checkpoint.

use serde::{Deserialize, Serialize};

use crate::consumer_reading::{GroupDetails, SubscriptionReading};

/// The counts of a group at one moment, from its metrics or its details.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Counts {
    pub(super) delivered: f64,
    pub(super) in_flight: f64,
    pub(super) parked: f64,
}

impl Counts {
    pub(super) fn of_metrics(reading: &SubscriptionReading) -> Option<Self> {
        Some(Self { delivered: reading.delivered?, in_flight: reading.in_flight?, parked: reading.parked? })
    }

    pub(super) fn of_details(details: &GroupDetails) -> Self {
        Self { delivered: details.delivered as f64, in_flight: details.in_flight as f64, parked: details.parked as f64 }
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
        ended > if parked > 0.0 { attempts * (parked + self.in_flight) } else { 0.0 }
    }
}
