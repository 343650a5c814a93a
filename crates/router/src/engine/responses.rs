//! The requests that give or take back acknowledgements. The ledger has the rules for how long they last.
//!
//! A request for a group or the digest applies to the members that fire at that moment. One that comes from a destination covers only
//! the members in the last event that the destination has accepted, unless they have become more severe.

use chrono::{DateTime, Utc};
use tidegate_delivery::{TenantPipeline, with_listed};
use tidegate_event::internal::{Given, GivenFor, Owner};
use tidegate_event::{Acknowledgement, EpisodeId, IssueEvent};

use super::Engine;
use super::effects::Effects;
use super::issues::{AcknowledgementChange, Episodes};
use super::storage::{ACKNOWLEDGEMENT_STAYS, Requested};
use crate::{RouterError, RouterErrorKind};

const OF_OPERATOR: &str = "this acknowledgement applies to everyone, so only the operator can take it back";
const OF_MEMBER: &str =
    "the group shows the acknowledgement of a single alert or a selection; take it back on those alerts";

/// The acknowledgement of one owner for one issue, before a request changes it.
pub(crate) struct Target {
    pub(super) owner: Owner,
    pub(super) issue: IssueEvent,
}

impl Target {
    fn given(&self) -> Option<Given> {
        self.issue.given_by(&self.owner)
    }

    fn is_for(&self, subject: GivenFor) -> bool {
        self.given().is_some_and(|given| given.given_for == subject)
    }
}

impl Engine {
    /// Applies the request of the operator, or of an isolated `tenant`.
    pub(super) fn acknowledge(
        &mut self,
        episodes: &Episodes,
        change: &AcknowledgementChange,
        tenant: Option<&str>,
    ) -> Result<Requested, RouterError> {
        let owner = TenantPipeline::owner(tenant);
        let issues = self.integrations.select(episodes, change.origin(), self.issues.ledger())?;
        let group = self.integrations.group_of(episodes);
        let requested = match (episodes, group) {
            (Episodes::One(..), None) => issues.first().map(|issue| issue.episode),
            _ => None,
        };
        let issues = with_listed(issues, self.issues.ledger().open(), self.integrations.of_owner(&owner));
        change.validate(self.clocks.machine.now())?;
        let targets = match change {
            AcknowledgementChange::Give(new) => to_give(issues, requested, &owner, new),
            AcknowledgementChange::TakeBack(_) => to_take_back(&issues, group, &owner)?,
        };
        self.storage.check_state(ACKNOWLEDGEMENT_STAYS)?;
        self.step(|engine| match change {
            AcknowledgementChange::Give(new) => engine.give(&targets, new, group),
            AcknowledgementChange::TakeBack(author) => engine.take_back(&targets, author),
        });
        Ok(Requested::Acknowledgement(targets))
    }

    fn give(&mut self, targets: &[Target], new: &Acknowledgement, group: Option<EpisodeId>) -> Effects {
        let now = self.clocks.machine.now();
        let acknowledgement = self.issues.with_default_end(new.clone(), now);
        let given = Given { acknowledgement, given_for: group.map_or(GivenFor::Issue, GivenFor::Group) };
        self.issues.acknowledge(targets, Some(&given), now)
    }

    fn take_back(&mut self, targets: &[Target], author: &str) -> Effects {
        let mut effects = self.issues.acknowledge(targets, None, self.clocks.machine.now());
        effects.changes.extend(self.history.take_back(&effects.events, author));
        effects
    }

    /// Undoes a request that could not be saved.
    pub(super) fn restore_acknowledgements(&mut self, targets: &[Target], now: DateTime<Utc>) {
        let mut effects = self.issues.restore_acknowledgements(targets, now);
        effects.changes.extend(effects.events.iter().filter_map(|event| self.history.undo_acknowledgement(event)));
        self.apply(effects);
    }
}

/// Returns the acknowledgements that a `new` one sets or replaces. It replaces another person's only on the `requested` issue itself.
fn to_give(issues: Vec<IssueEvent>, requested: Option<EpisodeId>, owner: &Owner, new: &Acknowledgement) -> Vec<Target> {
    let applies = |issue: &IssueEvent| {
        let may_replace = |old: &Acknowledgement| requested == Some(issue.episode) || old.author == new.author;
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
    // A group with one member stands for that issue.
    if let (Some(group), [_, _, ..]) = (group, issues) {
        targets = of_group(targets, group, shown_subject(issues, by))?;
    }
    // The operator's event comes last, so that a tenant does not see its own acknowledgement in it.
    targets.sort_by_key(|target| target.owner == Owner::Operator);
    Ok(targets)
}

/// Returns the subject of the latest acknowledgement by `owner`, if the group is shown to it as acknowledged.
fn shown_subject(members: &[IssueEvent], owner: &Owner) -> Option<GivenFor> {
    if members.iter().any(|member| member.seen_by(owner).acknowledgement().is_none()) {
        return None;
    }
    let latest = members.iter().filter_map(|member| member.given_by(owner)).max_by_key(|it| it.acknowledgement.at);
    latest.map(|given| given.given_for)
}

/// Selects the acknowledgements that end with the take-back of a group.
fn of_group(mut all: Vec<Target>, group: EpisodeId, shown: Option<GivenFor>) -> Result<Vec<Target>, RouterError> {
    let is_own = |target: &Target| target.is_for(GivenFor::Group(group)) || target.is_for(GivenFor::Unknown);
    match shown {
        _ if all.iter().any(is_own) => all.retain(is_own),
        None => all.clear(),
        // A chat and a pager have separate groups for the same alerts.
        Some(other @ GivenFor::Group(_)) => all.retain(|target| target.is_for(other)),
        Some(GivenFor::Issue | GivenFor::Unknown) => {
            return Err(RouterError::new(RouterErrorKind::InvalidAcknowledgement, OF_MEMBER));
        }
    }
    Ok(all)
}
