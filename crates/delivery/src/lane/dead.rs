use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_base::Random;
use tidegate_event::{Event, Name, time};
use tidegate_sink::{Delivery, DeliveryId, Reason, Receipt};
use tidegate_store::{Change, Space};

use crate::saved::record::Record;

/// An event that a service has rejected.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DeadLetter {
    /// The id of the first delivery.
    pub id: DeliveryId,
    /// The event.
    pub event: Arc<Event>,
    /// The reason of the last rejection.
    pub reason: Reason,
    /// The time of the last rejection.
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    /// The destination.
    pub destination: Name,
    /// The receipt that was part of the delivery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prior: Option<Receipt>,
    /// Set if a retry has been requested: the salt for the id of the new delivery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub asked: Option<u64>,
    /// Whether a retry was skipped because the issue or notification has newer events.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub outdated: bool,
}

impl Record for DeadLetter {
    const SPACE: Space = Space::DeadLetter;
}

impl DeadLetter {
    /// `before`: the id of the letter that was delivered again.
    pub(crate) fn new(
        delivery: &Delivery,
        before: Option<DeliveryId>,
        destination: &Name,
        reason: Reason,
        at: DateTime<Utc>,
    ) -> Self {
        Self {
            id: before.unwrap_or(delivery.id),
            event: Arc::clone(&delivery.event),
            reason,
            at: time::truncate(at),
            destination: Name::clone(destination),
            prior: delivery.prior.clone(),
            asked: None,
            outdated: false,
        }
    }

    /// Requests a retry, and returns the change that saves the request. An earlier request stays, because it may be under way.
    #[doc(hidden)]
    pub fn request_retry(&mut self, integration: &str, random: &mut Random) -> Change {
        self.asked.get_or_insert_with(|| random.below(u64::MAX) | 1);
        self.outdated = false;
        self.change(integration)
    }

    /// Returns the change that saves it.
    pub(crate) fn change(&self, integration: &str) -> Change {
        self.put(format!("{integration}/{}", self.id))
    }

    /// Returns the letters whose retry was requested.
    #[doc(hidden)]
    pub fn requested(records: &[(String, Bytes)]) -> Vec<Self> {
        // There may be many letters, so look for the field before parsing.
        const SIGN: &[u8] = br#""asked":"#;
        let signed = records.iter().filter(|(_, bytes)| bytes.windows(SIGN.len()).any(|bytes| bytes == SIGN));
        let letters = signed.filter_map(|(key, bytes)| Self::read(key, bytes).ok());
        letters.filter(|letter| letter.asked.is_some()).collect()
    }

    /// Returns the deletion of the letter with this id.
    pub(crate) fn deletion(integration: &str, id: DeliveryId) -> Change {
        Change::delete(Space::DeadLetter, format!("{integration}/{id}"))
    }
}
