//! The requests that give or take back acknowledgements. The ledger has the rules for how long they last.
//!
//! A request for a group or the digest applies to the members that fire at that moment. One that comes from a destination covers only
//! the members in the last event that the destination has accepted, unless they have become more severe.

use chrono::{DateTime, Utc};
use tidegate_delivery::{TenantPipeline, with_listed};
use tidegate_event::internal::{GivenFor, Owner};
use tidegate_event::{Acknowledgement, EpisodeId, IssueEvent, Name};

use super::issues::{AcknowledgementChange, Episodes};
use super::storage::{ACKNOWLEDGEMENT_STAYS, Requested};
use super::{Engine, services};
use crate::{RouterError, RouterErrorKind};

const OF_OPERATOR: &str = "this acknowledgement applies to everyone, so only the operator can take it back";
const ONE_BY_ONE: &str =
    "these alerts were not acknowledged as a group; take them back one by one, or with `ack --undo --all`";

/// The acknowledgement of one owner for one issue, before a request changes it.
pub(crate) struct Target {
    pub(super) owner: Owner,
    pub(super) issue: IssueEvent,
}

impl Engine {
    /// Applies the request of the operator, or of an isolated `tenant`.
    pub(super) fn acknowledge(
        &mut self,
        episodes: &Episodes,
        change: &AcknowledgementChange,
        tenant: Option<&str>,
    ) -> Result<Requested, RouterError> {
        let (owner, now) = (TenantPipeline::owner(tenant), self.clocks.machine.now());
        let issues = self.integrations.select(episodes, change.origin(), self.issues.ledger())?;
        let group = self.integrations.group_of(episodes);
        let named = match (episodes, group) {
            (Episodes::One(..), None) => issues.first().map(|issue| issue.episode),
            _ => None,
        };
        let issues = with_listed(issues, self.issues.ledger().open(), self.integrations.party(&owner));
        change.validate(now)?;
        let (targets, given) = match change {
            AcknowledgementChange::Give(new) => {
                let given_for = group.map_or(GivenFor::Issue, GivenFor::Group);
                (to_give(issues, named, &owner, new), Some((self.issues.with_default_end(new.clone(), now), given_for)))
            }
            AcknowledgementChange::TakeBack(_) => (to_take_back(&issues, group, &owner)?, None),
        };
        self.storage.check_state(ACKNOWLEDGEMENT_STAYS)?;
        let mut effects = self.issues.acknowledge(&targets, given.as_ref(), now);
        if let AcknowledgementChange::TakeBack(author) = change {
            effects.changes.extend(self.history.take_back(&effects.events, author));
        }
        self.apply(effects);
        Ok(Requested::Acknowledgement(targets))
    }

    /// Undoes a request that could not be saved.
    pub(super) fn restore_acknowledgements(&mut self, targets: &[Target], now: DateTime<Utc>) {
        let mut effects = self.issues.restore_acknowledgements(targets, now);
        effects.changes.extend(effects.events.iter().filter_map(|event| self.history.undo_acknowledgement(event)));
        self.apply(effects);
    }

    /// Saves an event in which only the response of a tenant has changed, and passes it to that tenant.
    pub(super) fn apply_response(&mut self, tenant: Name, mut event: IssueEvent) {
        // A later event of the same step has this response too.
        let last = self.issues.ledger().find_episode(&event.key, event.episode);
        if last.is_none_or(|last| last.sequence != event.sequence) {
            return;
        }
        self.history.add_problems(std::slice::from_mut(&mut event), self.issues.ledger());
        self.storage.add([self.history.save(&event)]);
        self.has_service_change |= services::is_stream(&event);
        self.integrations.keep_for_absent(&event);
        self.integrations.observe_response(tenant, event);
    }
}

/// Returns the acknowledgements that a `new` one sets or replaces. It replaces another person's only on the issue that is `named`.
fn to_give(issues: Vec<IssueEvent>, named: Option<EpisodeId>, owner: &Owner, new: &Acknowledgement) -> Vec<Target> {
    let applies = |issue: &IssueEvent| {
        let may_replace = |old: &Acknowledgement| named == Some(issue.episode) || old.author == new.author;
        issue.seen_by(owner).acknowledgement().is_none_or(|old| may_replace(old) && replaces(new, old))
    };
    issues.into_iter().filter(applies).map(|issue| Target { owner: owner.clone(), issue }).collect()
}

/// Returns whether an acknowledgement has a new note or end. Otherwise the first one stays: a pager reports ours as its own.
fn replaces(new: &Acknowledgement, old: &Acknowledgement) -> bool {
    let has_new_note = !new.note.is_empty() && new.note != old.note;
    let has_new_end = new.until.is_some() && new.until != old.until;
    new.origin.is_none() && (has_new_note || has_new_end)
}

/// Returns the acknowledgements that end. The operator can end those of everyone, and a tenant only its own.
fn to_take_back(issues: &[IssueEvent], group: Option<EpisodeId>, by: &Owner) -> Result<Vec<Target>, RouterError> {
    let is_operator = *by == Owner::Operator;
    if !is_operator && issues.iter().all(|issue| issue.acknowledgement().is_some()) {
        return Err(RouterError::new(RouterErrorKind::InvalidAcknowledgement, OF_OPERATOR));
    }
    let mut targets = Vec::new();
    for issue in issues {
        let owners = issue.acknowledgements().map(|(owner, _)| owner).filter(|owner| is_operator || owner == by);
        targets.extend(owners.map(|owner| Target { owner, issue: issue.clone() }));
    }
    if let Some(group) = group {
        let is_acknowledged = issues.iter().all(|issue| issue.seen_by(by).acknowledgement().is_some());
        targets = given_for_group(targets, group, is_acknowledged)?;
    }
    // The operator's event comes last, so that a tenant does not see its own acknowledgement in it.
    targets.sort_by_key(|target| target.owner == Owner::Operator);
    Ok(targets)
}

/// Selects the acknowledgements that a group has given, and those from before the upgrade. `is_acknowledged`: each member has one.
///
/// A chat and a pager have separate groups for the same alerts. So a group that has given none ends those of the group that it shows.
fn given_for_group(mut all: Vec<Target>, group: EpisodeId, is_acknowledged: bool) -> Result<Vec<Target>, RouterError> {
    let given = |target: &Target| target.issue.given_by(&target.owner);
    let is_for = |target: &Target, kinds: &[GivenFor]| given(target).is_some_and(|(_, it)| kinds.contains(&it));
    let own: Vec<_> =
        all.extract_if(.., |target| is_for(target, &[GivenFor::Group(group), GivenFor::Unknown])).collect();
    if !own.is_empty() || !is_acknowledged {
        return Ok(own);
    }
    match all.iter().filter_map(given).max_by_key(|(acknowledgement, _)| acknowledgement.at) {
        Some((_, shown @ GivenFor::Group(_))) => {
            Ok(all.into_iter().filter(|target| is_for(target, &[shown])).collect())
        }
        _ => Err(RouterError::new(RouterErrorKind::InvalidAcknowledgement, ONE_BY_ONE)),
    }
}
