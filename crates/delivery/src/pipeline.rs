//! Decides who is notified, and when: select, hold, group, decide. The lane then sends.
//!
//! Each step is a function of the present state. An event only marks the issues and groups to look at again, so a restart,
//! a reload or a failed request leads to the same result.

mod closes;
mod decide;
mod deliveries;
mod duplicates;
mod ends;
mod escalations;
mod flapping;
mod group;
mod group_text;
mod groups;
mod hold;
mod incidents;
mod listings;
mod members;
mod preview;
mod recipient;
mod releases;
mod saved;
mod select;
mod single;
mod singles;
mod targets;
mod thread;
mod timers;

use std::collections::{BTreeSet, HashMap};
use std::mem::take;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::{Event, IssueEvent, IssueKey, Origin};
use tidegate_store::Change;

pub(crate) use closes::{drop_unsent, find_unsent};
pub use deliveries::{OpenDeliveries, OpenDelivery};
pub(crate) use flapping::Continuation;
pub use hold::{Hold, Holds};
pub use recipient::{Recipient, RecipientState};
pub use saved::SavedGroups;
pub use select::Selection;
pub(crate) use select::route_ids;
pub(crate) use singles::Singles;

use crate::{InhibitRule, Inhibitions, Mute, sooner};
use escalations::Escalation;
use flapping::Flapping;
use targets::Targets;

/// The part of the decision that all integrations share: the holds, and the issues to look at again.
#[derive(Debug)]
pub struct Pipeline {
    holds: Holds,
    targets: Targets,
    flapping: Flapping,
    /// The events of issues since the last run, in order.
    events: Vec<Arc<Event>>,
    /// The open issues whose route or hold may have changed.
    marked: BTreeSet<IssueKey>,
    random: Random,
}

/// The results of a run. They belong into the same save as the events that caused them.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Effects {
    /// The new events of groups.
    pub events: Vec<IssueEvent>,
    /// The changes of other records.
    pub changes: Vec<Change>,
    /// When the next run is due.
    pub wake: Option<DateTime<Utc>>,
}

impl Pipeline {
    /// Creates the pipeline with the issues that are open in `ledger`. `random` generates the episodes of groups.
    pub fn new(rules: Vec<InhibitRule>, ledger: &Ledger, random: Random) -> Self {
        let inhibitions = Inhibitions::new(rules);
        let mut pipeline = Self {
            targets: Targets::new(&inhibitions),
            holds: Holds::new(Vec::new(), inhibitions),
            flapping: Flapping::default(),
            events: Vec::new(),
            marked: BTreeSet::new(),
            random,
        };
        for issue in ledger.open() {
            pipeline.index(issue);
        }
        pipeline
    }

    /// Continues the escalations of the issues that were flapping before a restart.
    #[must_use]
    pub fn with_saved(mut self, saved: &mut SavedGroups) -> Self {
        self.flapping = take(&mut saved.flapping);
        self
    }

    /// Brings the lanes of `recipients` up to date. `durable`: the number of the last save that has ended.
    ///
    /// Call it after each event, save and delivery, and at [`Effects::wake`].
    pub fn run(
        &mut self,
        recipients: &mut [Recipient<'_>],
        ledger: &Ledger,
        durable: u64,
        now: DateTime<Utc>,
    ) -> Effects {
        let mut effects = Effects::default();
        let events = self.take_changed(recipients, ledger, now);
        let escalate = |event: &Arc<Event>| self.escalate(recipients, as_issue(event)?, now, &mut effects.changes);
        let escalations: Vec<Option<Escalation>> = events.iter().map(escalate).collect();
        effects.changes.extend(self.flapping.expire(ledger, now));
        effects.wake = self.flapping.wake();
        for recipient in recipients {
            for (event, escalation) in events.iter().zip(&escalations) {
                recipient.process(&self.holds, event, *escalation, now, &mut effects);
            }
            recipient.decide(&self.holds, &mut self.random, durable, now, &mut effects);
            effects.wake = sooner(effects.wake, recipient.wake());
        }
        effects
    }

    /// Adds an event of an issue for the next run.
    pub fn observe(&mut self, issue: IssueEvent) {
        self.index(&issue);
        self.events.push(Arc::new(issue.into()));
    }

    /// Sets the mutes in effect, with the earliest end first.
    pub fn set_mutes(&mut self, mutes: Vec<Mute>, ledger: &Ledger) {
        let before = std::mem::replace(&mut self.holds.mutes, mutes);
        let now = &self.holds.mutes;
        let changed: Vec<&Mute> = difference(now, &before).chain(difference(&before, now)).collect();
        if changed.iter().any(|mute| hold::is_for_groups(mute)) {
            return self.mark_all(ledger);
        }
        for issue in ledger.open().take_while(|_| !changed.is_empty()) {
            let labels = issue.label_view();
            if changed.iter().any(|mute| mute.matcher.holds_episode(issue, &labels, None)) {
                self.marked.insert(issue.key.clone());
            }
        }
    }

    /// Includes all open issues in the next run, because an integration is new or has changed.
    pub fn mark_all(&mut self, ledger: &Ledger) {
        self.marked.extend(ledger.open().map(|issue| issue.key.clone()));
    }

    /// Returns the holds in effect.
    pub fn holds(&self) -> &Holds {
        &self.holds
    }

    /// Records an issue for inhibitions and incidents, and marks the issues that it may hold or release.
    fn index(&mut self, issue: &IssueEvent) {
        self.marked.extend(self.holds.incidents.update(issue));
        self.targets.update(issue);
        for scope in self.holds.inhibitions.update(issue) {
            self.marked.extend(self.targets.of(&scope).cloned());
        }
    }

    /// Returns the escalation of an open issue. For a closed one, records whether the next episode can continue it.
    fn escalate(
        &mut self,
        recipients: &[Recipient<'_>],
        issue: &IssueEvent,
        now: DateTime<Utc>,
        changes: &mut Vec<Change>,
    ) -> Option<Escalation> {
        let since = self.flapping.start(issue, now);
        if issue.is_closed() {
            changes.extend(match continues_until(recipients, issue, since, now) {
                Some(until) => Some(self.flapping.keep(&issue.key, since, until)),
                None => self.flapping.forget(&issue.key),
            });
            return None;
        }
        // The steps matter only while one fails.
        let has_failure = recipients.iter().any(Recipient::is_failing);
        let steps = recipients.iter().filter(|_| has_failure).filter_map(|recipient| recipient.escalation_step(issue));
        Some(Escalation::new(since, steps.collect(), now))
    }

    /// Returns the new events, then the last event of each marked issue.
    fn take_changed(
        &mut self,
        recipients: &mut [Recipient<'_>],
        ledger: &Ledger,
        now: DateTime<Utc>,
    ) -> Vec<Arc<Event>> {
        let has_new_failure = recipients.iter().any(Recipient::has_new_failure);
        for recipient in recipients {
            self.marked.extend(recipient.take_marked(has_new_failure, now));
        }
        let mut events = take(&mut self.events);
        let marked = take(&mut self.marked);
        events.extend(marked.iter().filter_map(|key| ledger.find(key)).map(|issue| Arc::new(issue.clone().into())));
        events
    }
}

/// Returns whether an issue stands for several others in one integration: a group of alerts, or the digest.
pub fn is_group(issue: &IssueKey) -> bool {
    issue.origin() == Origin::Group || **issue.kind() == *crate::ISSUE_DIGEST
}

/// Returns the time before which a closed issue must return to continue its escalation; `None` if that has ended.
fn continues_until(
    recipients: &[Recipient<'_>],
    closed: &IssueEvent,
    since: DateTime<Utc>,
    now: DateTime<Utc>,
) -> Option<DateTime<Utc>> {
    let mut steps = recipients.iter().filter_map(|recipient| recipient.escalation_step(closed));
    if closed.acknowledgement().is_some() || steps.all(|step| step.escalate_after.is_zero()) {
        return None;
    }
    recipients.iter().filter_map(|recipient| recipient.continues_until(closed, since, now)).max()
}

fn as_issue(event: &Event) -> Option<&IssueEvent> {
    match event {
        Event::Issue(issue) => Some(issue),
        _ => None,
    }
}

/// Returns the `mutes` that are not in `others` with the same criteria.
fn difference<'a>(mutes: &'a [Mute], others: &'a [Mute]) -> impl Iterator<Item = &'a Mute> {
    let others: HashMap<_, _> = others.iter().map(|mute| (&mute.id, &mute.matcher)).collect();
    mutes.iter().filter(move |mute| others.get(&mute.id) != Some(&&mute.matcher))
}
