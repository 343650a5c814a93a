use serde::{Deserialize, Serialize};

use crate::lane::Purpose;

/// The kind of a [`StoryEntry`](crate::StoryEntry).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum StoryKind {
    /// The issue opened.
    Opened,
    /// An integration received the alert, a higher severity, or a new member of a group.
    Notified,
    /// An integration received a reminder.
    Reminded,
    /// An integration with `escalate_after` received the alert.
    Escalated,
    /// Someone acknowledged the issue.
    Acknowledged,
    /// The acknowledgement was taken back, or ended by itself.
    Unacknowledged,
    /// A mute began to hold the issue.
    Muted,
    /// A mute ended.
    Unmuted,
    /// The issue closed.
    Resolved,
}

impl StoryKind {
    /// Returns how a story shows a delivery, if that notifies people.
    pub(crate) fn of_delivery(purpose: Purpose) -> Option<Self> {
        match purpose {
            Purpose::Escalate => Some(Self::Escalated),
            Purpose::Remind => Some(Self::Reminded),
            other => other.notifies().then_some(Self::Notified),
        }
    }
}
