//! The requests to acknowledge issues, and their way into the ledger.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_delivery::later;
use tidegate_event::internal::Given;
use tidegate_event::{Acknowledgement, EpisodeId, Name, Severity, time};

use super::Issues;
use crate::engine::effects::Effects;
use crate::engine::responses::Target;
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
    /// They are a selection, or members of the group with this episode.
    Many(BTreeMap<EpisodeId, Severity>, Option<EpisodeId>),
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
    /// Sets the acknowledgements of the `targets`, or with `None` ends them.
    pub(in crate::engine) fn acknowledge(
        &mut self,
        targets: &[Target],
        given: Option<&Given>,
        now: DateTime<Utc>,
    ) -> Effects {
        let mut effects = Effects::default();
        for Target { owner, issue } in targets {
            effects.add_updates(self.ledger.acknowledge_as(owner, &issue.key, given.cloned(), now));
        }
        effects
    }

    /// Gives the `targets` their former acknowledgements.
    pub(in crate::engine) fn restore_acknowledgements(&mut self, targets: &[Target], now: DateTime<Utc>) -> Effects {
        let mut effects = Effects::default();
        for Target { owner, issue } in targets {
            effects.add_updates(self.ledger.restore_acknowledgement(owner, issue, now));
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
