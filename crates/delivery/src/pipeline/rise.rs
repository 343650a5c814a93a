//! The effects of a higher severity on the mutes and the escalation of an issue.

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, Name};

use super::chains::Before;
use super::{Hold, Holds, Recipient};

/// A change of an open issue to a higher severity.
pub(super) struct Rise {
    /// The integrations whose mute matches only the lower severity. It counts as a filter, and so delays nothing.
    pub(super) unmuted: Vec<Name>,
    /// Whether it ends an acknowledgement, or brings in an integration without `escalate_after`.
    pub(super) begins_chain: bool,
}

impl Rise {
    /// Returns `None` if the severity has fallen.
    pub(super) fn new(
        issue: &IssueEvent,
        before: Before,
        recipients: &[Recipient<'_>],
        holds: &Holds,
        now: DateTime<Utc>,
    ) -> Option<Self> {
        let lower =
            (before.severity < issue.severity).then(|| IssueEvent { severity: before.severity, ..issue.clone() })?;
        let mut rise = Self { unmuted: Vec::new(), begins_chain: before.was_acknowledged };
        for recipient in recipients {
            let name = recipient.integration().name();
            let is_muted = |issue| !holds.mutes.is_empty() && matches!(holds.reason(issue, name), Some(Hold::Mute(_)));
            let is_first = |issue| recipient.escalate_after(issue).is_some_and(|delay| delay.is_zero());
            let is_unmuted = is_muted(&lower) && !is_muted(issue) && recipient.escalate_after(&lower).is_some();
            rise.unmuted.extend(is_unmuted.then(|| name.clone()));
            rise.begins_chain |=
                is_first(issue) && (is_unmuted || !is_first(&lower)) && !recipient.has_alert(issue, None, now);
        }
        Some(rise)
    }
}
