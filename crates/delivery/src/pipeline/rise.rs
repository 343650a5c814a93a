//! The effects of a higher severity on the mutes and the escalation of an issue.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, Name};
use tidegate_sink::Keeps;

use super::chains::Before;
use super::{Hold, Holds, Recipient};

/// A change of an open issue to a higher severity.
pub(super) struct Rise {
    /// The integrations whose mute matches only the lower severity, with the `escalate_after` of those that still need the issue.
    pub(super) unmuted: BTreeMap<Name, Option<Duration>>,
    /// Whether it ends an acknowledgement, or brings in an integration without `escalate_after`. Of the unmuted ones, only a
    /// pager counts: the quiet hours of a chat must not delay a page.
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
        let mut rise = Self { unmuted: BTreeMap::new(), begins_chain: before.was_acknowledged };
        for recipient in recipients {
            let name = recipient.integration().name();
            let is_muted = |issue| !holds.mutes.is_empty() && matches!(holds.reason(issue, name), Some(Hold::Mute(_)));
            let former_delay = recipient.escalate_after(&lower);
            let delay = recipient.escalate_after(issue).filter(|_| !recipient.has_alert(issue, None, now));
            let is_unmuted = is_muted(&lower) && !is_muted(issue) && former_delay.is_some();
            rise.unmuted.extend(is_unmuted.then(|| (name.clone(), delay)));
            let is_pager = recipient.integration().profile().keeps() == Keeps::Alerts;
            rise.begins_chain |= delay == Some(Duration::ZERO) && (former_delay != delay || (is_unmuted && is_pager));
        }
        Some(rise)
    }
}
