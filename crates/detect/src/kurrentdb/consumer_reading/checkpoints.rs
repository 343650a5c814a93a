//! Recognises the checkpoints of a persistent subscription that show progress. A group with such checkpoints needs no details.
//!
//! A checkpoint also passes parked messages, and the events that a filter drops.

use serde::{Deserialize, Serialize};

use super::{GroupDetails, SubscriptionReading};

/// How often the server repeats a message by default.
const DEFAULT_RETRIES: u32 = 10;

/// The work of a group since its last checkpoint.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Checkpoints {
    last: Option<f64>,
    deliveries: f64,
    parked: f64,
    max_retries: Option<u64>,
}

impl Checkpoints {
    /// Takes the settings of the group.
    pub fn configure(&mut self, details: &GroupDetails) {
        self.max_retries = Some(details.max_retries);
    }

    /// Returns the deliveries after which the server parks a message.
    pub(crate) fn attempts(&self) -> f64 {
        self.max_retries.unwrap_or(DEFAULT_RETRIES.into()) as f64 + 1.0
    }

    /// Adds a scrape. Returns whether it has a new checkpoint after acknowledged messages.
    pub fn add(&mut self, now: &SubscriptionReading, before: &SubscriptionReading) -> bool {
        self.deliveries =
            if now.has_restarted(before) { 0.0 } else { self.deliveries + now.further_deliveries(before) };
        self.parked += now.parked_since(before);
        // A new leader reports 0 until it has read the checkpoint.
        let Some(checkpoint) = now.checkpoint().filter(|checkpoint| *checkpoint > 0.0) else { return false };
        if self.last.replace(checkpoint).or(before.checkpoint()).is_none_or(|last| checkpoint <= last) {
            return false;
        }
        let (deliveries, parked) = (std::mem::take(&mut self.deliveries), std::mem::take(&mut self.parked));
        deliveries > explained_by_parking(parked, now.in_flight.unwrap_or_default(), self.attempts())
            || now.delivered.is_none()
    }
}

/// Returns the most deliveries that a group can have made without an acknowledgement, while it has parked messages.
pub(crate) fn explained_by_parking(parked: f64, in_flight: f64, attempts: f64) -> f64 {
    if parked > 0.0 { attempts * (parked + in_flight) } else { 0.0 }
}
