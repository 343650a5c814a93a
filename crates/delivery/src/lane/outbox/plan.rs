use chrono::{DateTime, Utc};
use tidegate_event::Notice;

/// Why and when an event is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Plan {
    pub(crate) purpose: Purpose,
    /// `None`: at once. A time in the past gives the event an earlier place in the queue.
    pub(crate) at: Option<DateTime<Utc>>,
}

/// The reason for a delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Open,
    /// The first message to an integration with `escalate_after`.
    Escalate,
    RaiseSeverity,
    /// A member has become more severe, or a critical one has joined the group of a pager.
    RaiseMember,
    AnnounceMember,
    Remind,
    Edit,
    /// An edit of a held alert. It shows an acknowledgement or a mute, and the event stays for the end of the hold.
    ShowResponse,
    Close,
    /// The end of an alert whose issue starts again with other recipients.
    Move,
}

impl Plan {
    pub(crate) fn at_once(purpose: Purpose) -> Self {
        Self { purpose, at: None }
    }
}

impl Purpose {
    /// Returns whether the delivery notifies people.
    pub(crate) fn notifies(self) -> bool {
        !matches!(self, Self::Edit | Self::ShowResponse | Self::Close | Self::Move)
    }

    pub(super) fn notice(self) -> Option<Notice> {
        match self {
            Self::RaiseMember => Some(Notice::HigherSeverity),
            Self::AnnounceMember => Some(Notice::NewAlert),
            Self::Remind => Some(Notice::Reminder),
            Self::Open
            | Self::Escalate
            | Self::RaiseSeverity
            | Self::Edit
            | Self::ShowResponse
            | Self::Close
            | Self::Move => None,
        }
    }
}
