//! Requests to acknowledge issues. An acknowledgement is part of the events of its issue, so the ledger keeps it.
//!
//! The ledger emits an update when an acknowledgement is given, is taken back or expires, and drops it when the severity rises.
//! So an acknowledgement needs no record of its own, and ends with its episode.
//!
//! A request for a group or the digest acknowledges the members that fire at that moment. An acknowledgement or a mute that
//! comes from a destination covers only the members in the last event that the destination has accepted, unless they have
//! become more severe.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_delivery::later;
use tidegate_event::{Acknowledgement, EpisodeId, IssueEvent, Name, Severity, time};

use super::Issues;
use crate::engine::effects::Effects;
use crate::{RouterError, RouterErrorKind};

/// A request to give an acknowledgement, or to take it back.
#[derive(Debug)]
pub(crate) enum AcknowledgementChange {
    Give(Acknowledgement),
    /// With the author.
    TakeBack(String),
}

/// The episodes that a request applies to.
#[derive(Debug)]
pub(crate) enum Episodes {
    /// An issue or a group. It must be open, and at most this severe.
    One(EpisodeId, Severity),
    /// Issues, each with its highest severity. Groups, closed episodes and more severe ones are skipped.
    Many(BTreeMap<EpisodeId, Severity>),
}

impl AcknowledgementChange {
    /// Returns the destination in which an acknowledgement was given.
    pub(in crate::engine) fn origin(&self) -> Option<&Name> {
        match self {
            Self::Give(given) => given.origin.as_ref(),
            Self::TakeBack(_) => None,
        }
    }

    pub(in crate::engine) fn validate(&self, now: DateTime<Utc>) -> Result<(), RouterError> {
        let Self::Give(acknowledgement) = self else { return Ok(()) };
        let invalid = |context| Err(RouterError::new(RouterErrorKind::InvalidAcknowledgement, context));
        if acknowledgement.author.trim().is_empty() {
            return invalid("the author is empty; give the name of the person".to_owned());
        }
        match acknowledgement.until {
            Some(until) if until <= now => invalid(format!("the end {} is not in the future", time::format(until))),
            _ => Ok(()),
        }
    }
}

impl Issues {
    /// Changes the acknowledgement of `issues`. Removes those from the list that stay as they are.
    pub(in crate::engine) fn acknowledge(
        &mut self,
        issues: &mut Vec<IssueEvent>,
        change: &AcknowledgementChange,
    ) -> Effects {
        let now = self.clock.now();
        let mut effects = Effects::default();
        let acknowledgement = match change {
            AcknowledgementChange::Give(new) => {
                issues.retain(|issue| issue.acknowledgement().is_none_or(|old| replaces(new, old)));
                Some(self.with_default_end(new.clone(), now))
            }
            AcknowledgementChange::TakeBack(_) => {
                issues.retain(|issue| issue.acknowledgement().is_some());
                None
            }
        };
        for issue in issues {
            effects.events.extend(self.ledger.acknowledge(&issue.key, acknowledgement.clone(), now));
        }
        effects
    }

    /// Gives issues the acknowledgement of their event `before`, because the change could not be saved.
    pub(in crate::engine) fn restore_acknowledgements(&mut self, before: &[IssueEvent]) -> Effects {
        let now = self.clock.now();
        let mut effects = Effects::default();
        for before in before {
            let Some(issue) = self.ledger.find_episode(&before.key, before.episode) else {
                continue;
            };
            let acknowledgement = before.acknowledgement().filter(|_| issue.severity <= before.severity);
            effects.events.extend(self.ledger.acknowledge(&before.key, acknowledgement.cloned(), now));
        }
        effects
    }

    pub(in crate::engine) fn with_default_end(
        &self,
        acknowledgement: Acknowledgement,
        now: DateTime<Utc>,
    ) -> Acknowledgement {
        match self.acknowledgement_timeout {
            Some(timeout) if acknowledgement.until.is_none() => acknowledgement.with_until(later(now, timeout)),
            _ => acknowledgement,
        }
    }
}

/// Returns whether an acknowledgement has a new note or end. Otherwise the first one stays: a pager reports ours as its own.
fn replaces(new: &Acknowledgement, old: &Acknowledgement) -> bool {
    let has_new_note = !new.note.is_empty() && new.note != old.note;
    let has_new_end = new.until.is_some() && new.until != old.until;
    new.origin.is_none() && (has_new_note || has_new_end)
}
