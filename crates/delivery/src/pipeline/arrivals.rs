//! Gives a recipient its whole `escalate_after` if an edit routes an old issue to it, or its own mute ends.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{IssueEvent, time};

use super::HoldReason;
use super::recipient::{Path, Recipient};
use crate::handover::RecipientId;
use crate::lane::Fingerprint;

/// A recipient with an `escalate_after` for an issue. It is saved, because the edit can come with a restart.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Arrival {
    pub(super) recipient: RecipientId,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    responders: Vec<Fingerprint>,
    /// The time of the edit or the end of the mute; `None` if the recipient has had the issue without these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) at: Option<DateTime<Utc>>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_muted: bool,
}

impl Arrival {
    /// Returns the earliest time from which the recipient's `escalate_after` counts.
    pub(super) fn start(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        if self.is_muted { Some(now) } else { self.at }
    }

    pub(super) fn unmute(&mut self, start: Option<DateTime<Utc>>) {
        (self.is_muted, self.at) = (false, start.map(time::truncate));
    }
}

/// Returns the arrivals for the present `paths`. `has_changed`: the issue is new or has another severity, which explains new
/// recipients without an edit.
pub(super) fn update(
    issue: &IssueEvent,
    before: &[Arrival],
    recipients: &[Recipient<'_>],
    paths: &[Option<Path>],
    has_changed: bool,
    now: DateTime<Utc>,
) -> Vec<Arrival> {
    let mut arrivals = Vec::new();
    for (recipient, path) in recipients.iter().zip(paths) {
        let Some(path) = path.as_ref().filter(|path| !path.escalate_after().is_zero()) else { continue };
        let id = recipient.id(path);
        let responders = recipient.integration().responders_of(issue);
        // Their old alert ends at once, so a second delay would leave them without one.
        let keeps_responder = |known: &Arrival| {
            let may_be_own_team = known.responders.is_empty() && recipient.integration().profile().has_shared_ids();
            known.recipient.integration == id.integration
                && (may_be_own_team || known.responders.iter().any(|one| responders.contains(one)))
                && known.recipient.shares_destination(&id)
        };
        let known = before.iter().filter(|known| known.recipient.is_same(&id) || keeps_responder(known));
        let is_muted = matches!(path.hold, Some(HoldReason::Mute(_)));
        let released_at = if let Some(HoldReason::Delay(end)) = path.hold { end } else { now };
        let at = match known.max_by_key(|known| known.recipient == id) {
            Some(known) if known.is_muted && !is_muted => Some(released_at),
            Some(known) => known.at,
            None if has_changed || recipient.is_upgraded() => {
                find(before, &id.integration).and_then(|it| it.start(now))
            }
            None => Some(now),
        };
        // The clock may have been set back.
        let at = at.map(|at| time::truncate(at.min(released_at)));
        arrivals.push(Arrival { recipient: id, responders, at, is_muted });
    }
    // A program may not have added all integrations again yet.
    let is_absent = |known: &&Arrival| {
        arrivals.iter().all(|arrival| !arrival.recipient.is_same(&known.recipient))
            && recipients.iter().all(|recipient| *recipient.integration().name() != known.recipient.integration)
    };
    let absent: Vec<Arrival> = before.iter().filter(is_absent).cloned().collect();
    arrivals.extend(absent);
    arrivals
}

pub(super) fn find<'a>(arrivals: &'a [Arrival], integration: &str) -> Option<&'a Arrival> {
    arrivals.iter().find(|arrival| *arrival.recipient.integration == *integration)
}
