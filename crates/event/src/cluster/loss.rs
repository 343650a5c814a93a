use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::{Name, time};

/// A loss of committed events: a new leader has a shorter log than an earlier one had committed.
///
/// Its JSON form is a stored format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct EventLoss {
    /// The ID of the first epoch without the events. It identifies the loss.
    pub epoch: Name,
    /// The leader of that epoch.
    pub leader: Name,
    /// The log position at which that epoch begins.
    pub from: u64,
    /// The last commit position of the earlier leader that the source has seen.
    pub to: u64,
    /// When the source last saw that position.
    #[serde(with = "time")]
    pub last_seen_at: DateTime<Utc>,
    /// Whether all voting nodes are new, so that the events may be in a former cluster.
    pub may_be_migration: bool,
    /// The nodes that may still have the events. Each can erase them when it restarts and joins the new leader.
    pub copies: Vec<Name>,
}
