//! The effects of a higher severity on the mutes and the escalation of an issue.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, Name};

use super::chains::Before;
use super::{Hold, Holds, Recipient};
use crate::routing::RecipientFilter;

/// A change of an open issue to a higher severity.
#[derive(Default)]
pub(super) struct Rise {
    /// The integrations whose mute matches only the lower severity.
    pub(super) unmuted: BTreeSet<Name>,
    /// The steps among them, with the `escalate_after` of those that still need the issue.
    pub(super) unmuted_steps: BTreeMap<Name, Option<Duration>>,
    /// Whether it ends an acknowledgement, or brings in a step without `escalate_after`. Of the unmuted ones, only a pager
    /// counts: the quiet hours of a chat must not delay a page.
    pub(super) begins_chain: bool,
}

impl Rise {
    /// Returns `None` if the severity has fallen.
    pub(super) fn new(
        issue: &IssueEvent,
        before: Before,
        recipients: &[Recipient<'_>],
        filter: RecipientFilter,
        holds: &Holds,
        now: DateTime<Utc>,
    ) -> Option<Self> {
        let lower =
            (before.severity < issue.severity).then(|| IssueEvent { severity: before.severity, ..issue.clone() })?;
        let mut rise = Self { begins_chain: before.was_acknowledged, ..Self::default() };
        for recipient in recipients {
            let integration = recipient.integration();
            let name = integration.name();
            let is_muted = |issue| !holds.mutes.is_empty() && matches!(holds.reason(issue, name), Some(Hold::Mute(_)));
            let former_delay = recipient.escalate_after(&lower);
            let is_unmuted = is_muted(&lower) && !is_muted(issue) && former_delay.is_some();
            rise.unmuted.extend(is_unmuted.then(|| name.clone()));
            if filter.includes(integration) {
                let delay = recipient.escalate_after(issue).filter(|_| !recipient.has_alert(issue, None, now));
                rise.unmuted_steps.extend(is_unmuted.then(|| (name.clone(), delay)));
                let is_brought_in = former_delay != delay || (is_unmuted && integration.is_pager());
                rise.begins_chain |= delay == Some(Duration::ZERO) && is_brought_in;
            }
        }
        Some(rise)
    }
}
