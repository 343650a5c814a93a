use tidegate_event::{EpisodeId, Event, IssueKey, Severity};
use uuid::Uuid;

/// The start of the record names of issues.
pub(crate) const ISSUES: &str = "issue/";
/// The start of the record names of notifications.
pub(crate) const NOTIFICATIONS: &str = "notification/";

/// Events of one subject are delivered in order: all episodes of an issue, or all revisions of a notification.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Subject {
    Issue(IssueKey),
    /// With the [`hash`] of its id.
    Notification(u128),
}

impl Subject {
    /// Returns the subject of an event; `None` for logs and metrics.
    pub(crate) fn of(event: &Event) -> Option<Self> {
        match event {
            Event::Issue(issue) => Some(Self::Issue(issue.key.clone())),
            Event::Notification(notification) => Some(Self::Notification(hash(&notification.id))),
            Event::Log(_) | Event::Metric(_) => None,
        }
    }

    /// Returns the name of the records of an episode, or of a notification.
    pub(crate) fn record(&self, episode: EpisodeId) -> String {
        match self {
            Self::Issue(_) => format!("{ISSUES}{episode}"),
            Self::Notification(hash) => format!("{NOTIFICATIONS}{hash:032x}"),
        }
    }
}

/// Returns the first half of the SHA-256 of a text, such as the id of a notification, which can be very long.
pub(crate) fn hash(text: &str) -> u128 {
    let bytes = hmac_sha256::Hash::hash(text.as_bytes());
    bytes.iter().take(16).fold(0, |value, byte| value << 8 | u128::from(*byte))
}

/// The properties of an event that order it in a queue.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Stamp {
    /// All revisions of a notification have the same episode.
    pub(crate) episode: EpisodeId,
    /// Increases within the episode.
    pub(crate) order: u64,
    pub(crate) closes: bool,
    pub(crate) severity: Severity,
}

impl Stamp {
    pub(crate) fn of(event: &Event) -> Self {
        let episode = EpisodeId::from(Uuid::nil());
        match event {
            Event::Issue(issue) => Self {
                episode: issue.episode,
                order: u64::from(issue.sequence),
                closes: issue.is_closed(),
                severity: issue.severity,
            },
            Event::Notification(notification) => Self {
                episode,
                order: u64::from(notification.revision) + 1,
                closes: false,
                severity: notification.severity,
            },
            Event::Log(_) | Event::Metric(_) => Self { episode, order: 0, closes: false, severity: Severity::Info },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_saved_hash_never_changes() {
        assert_eq!(format!("{:032x}", hash("acme")), "822b33ad87c148a0a20a5ba7cd5ebcaa");
    }
}
