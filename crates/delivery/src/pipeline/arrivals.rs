//! Gives a recipient its whole `escalate_after` if an edit routes an old issue to it.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Name, time};

use super::recipient::{Path, Recipient};
use crate::handover::RecipientId;

/// A recipient with an `escalate_after` for an issue. It is saved, because the edit can come with a restart.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Arrival {
    recipient: RecipientId,
    /// The time of the edit; `None` if the recipient has had the issue without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) at: Option<DateTime<Utc>>,
}

/// Returns the arrivals for the present `paths`. `has_changed`: the issue is new or has another severity, which explains new
/// recipients without an edit.
pub(super) fn update(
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
        let known = before.iter().filter(|known| known.recipient.is_same(&id));
        let at = match known.max_by_key(|known| known.recipient == id) {
            Some(known) => known.at,
            None if has_changed || recipient.is_upgraded() => time_of(before, &id.integration),
            None => Some(now),
        };
        // The clock may have been set back.
        arrivals.push(Arrival { recipient: id, at: at.map(|at| time::truncate(at.min(now))) });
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
    arrivals.iter().find(|arrival| arrival.recipient.integration == *integration)?.at
}
