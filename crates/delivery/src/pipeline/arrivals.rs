//! Gives a recipient its whole `escalate_after` if an edit routes an old issue to it.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{IssueEvent, Name, time};

use super::recipient::{Path, Recipient};
use crate::handover::RecipientId;
use crate::lane::Fingerprint;

/// A recipient with an `escalate_after` for an issue. It is saved, because the edit can come with a restart.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Arrival {
    recipient: RecipientId,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    responders: Vec<Fingerprint>,
    /// The time of the edit; `None` if the recipient has had the issue without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) at: Option<DateTime<Utc>>,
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
        let at = match known.max_by_key(|known| known.recipient == id) {
            Some(known) => known.at,
            None if has_changed || recipient.is_upgraded() => time_of(before, &id.integration),
            None => Some(now),
        };
        // The clock may have been set back.
        arrivals.push(Arrival { recipient: id, responders, at: at.map(|at| time::truncate(at.min(now))) });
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

/// Returns when an edit has routed the issue to an integration.
pub(super) fn time_of(arrivals: &[Arrival], integration: &Name) -> Option<DateTime<Utc>> {
    find(arrivals, integration)?.at
}

pub(super) fn find<'a>(arrivals: &'a [Arrival], integration: &str) -> Option<&'a Arrival> {
    arrivals.iter().find(|arrival| *arrival.recipient.integration == *integration)
}
