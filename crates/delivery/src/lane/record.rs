use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::Name;
use tidegate_store::{Position, Space};

use super::outbox::Unproven;
use crate::Integration;
use crate::handover::Scope;
use crate::saved::record::Record;

/// The record of a lane: its destination, and how far it has delivered the bulk log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LaneRecord {
    /// Everything before it in the bulk log was delivered. Unused by issues and notifications.
    pub(crate) position: Position,
    /// With another destination, the lane starts anew.
    pub(crate) destination: Name,
    /// With another one, the lane sends the open issues again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) address_hash: Option<u32>,
    /// With another one and other clusters, the integration belongs to another team.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) credential_hash: Option<u32>,
    /// When the lane started with this destination, or with this bulk log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) started_at: Option<DateTime<Utc>>,
    /// The part of the bulk log that is delivered again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rewound: Option<Rewound>,
    /// The number of the bulk log that `position` belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) log: Option<u64>,
    /// `None` in the records of earlier versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) scope: Option<Scope>,
    /// A random part of the delivery IDs of issues. Lanes from before 0.1.6 have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) id_salt: Option<u64>,
    /// The rejections of alerts that no accepted one has followed.
    #[serde(default, skip_serializing_if = "Unproven::is_unused")]
    pub(crate) unproven: Unproven,
}

/// Events before `until` are delivered again, with ids derived from `salt`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rewound {
    pub(crate) until: Position,
    pub(crate) salt: u64,
}

impl Record for LaneRecord {
    const SPACE: Space = Space::Lane;
}

impl LaneRecord {
    /// Returns whether the destination has alerts that somebody must close. Standard output only has lines.
    pub(crate) fn keeps_alerts(&self) -> bool {
        &*self.destination != "stdout"
    }

    pub(crate) fn new(position: Position, destination: Name) -> Self {
        Self {
            position,
            destination,
            address_hash: None,
            credential_hash: None,
            started_at: None,
            rewound: None,
            log: None,
            scope: None,
            id_salt: None,
            unproven: Unproven::default(),
        }
    }

    /// Creates the first record of an integration's alert lane.
    pub(crate) fn of(integration: &Integration) -> Self {
        let profile = integration.profile();
        Self {
            address_hash: profile.address_hash(),
            credential_hash: profile.credential_hash(),
            scope: Some(Scope::of(integration.subscription())),
            ..Self::new(Position::START, profile.destination().clone())
        }
    }
}

/// Returns the key of the lane of issues and notifications.
pub(crate) fn alerts_key(integration: &str) -> String {
    format!("{integration}/issues")
}

/// Returns the key of the lane of logs and metrics.
pub(crate) fn batch_key(integration: &str) -> String {
    format!("{integration}/batch")
}

/// Returns the key of that lane in a shared state, where each machine has a bulk log of its own.
pub(crate) fn shared_batch_key(integration: &str, log: u64) -> String {
    format!("{}/{log:016x}", batch_key(integration))
}
