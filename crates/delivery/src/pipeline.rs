//! Decides who is notified, and when. The lane then sends.
//!
//! [`Pipeline::run`] compares the open issues with their delivered state. An event only marks the issues and groups to evaluate
//! again, so a restart, a reload or a failed request leads to the same result. A change costs time only for the issues that it
//! affects. The outbox does not depend on the pipeline.
//!
//! Each integration passes an issue through four stages, which read it as labels (`IssueEvent::label_view`):
//!
//! - **Select** (`select.rs`) applies the filters, and finds the first matching route. That route has the settings for the
//!   later stages.
//! - **Hold** applies mutes, silences, windows and inhibitions (`hold.rs`, `releases.rs`, `rise.rs`), `escalate_after`
//!   (`escalations.rs`, `chains.rs`), and the check for duplicates (`duplicates.rs`).
//! - **Group** (`groups.rs`) combines the issues with the same destination, filters, route and `group_by` values. The others
//!   are single issues (`singles.rs`).
//! - **Decide** (`thread.rs`, `decide.rs`) plans the next delivery and its time. `closes.rs` drops the closes that need no
//!   message.
//!
//! The integrations of an isolated tenant have runs of their own (`tenant.rs`), with the same holds.
//!
//! `docs/internals/alerting.md` has the terms, the promises and the decision table.

mod arrivals;
mod chains;
mod closes;
mod decide;
mod deliveries;
mod duplicates;
mod ends;
mod escalations;
mod group;
mod group_text;
mod groups;
mod hold;
mod incidents;
mod lead;
mod listings;
mod members;
mod party;
mod preview;
mod reason;
mod recipient;
mod releases;
mod rise;
mod saved;
mod select;
mod services;
mod single;
mod singles;
mod state;
mod targets;
mod tenant;
mod thread;
mod timers;

use std::collections::HashMap;
use std::mem::take;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::{Event, IssueEvent, IssueKey, Name, Origin, Resource};
use tidegate_store::Change;

pub(crate) use chains::Chain;
pub(crate) use deliveries::Due;
pub use deliveries::{OpenDeliveries, OpenDelivery};
pub use hold::{Hold, Holds};
pub use reason::HoldReason;
pub use recipient::Recipient;
pub use saved::SavedGroups;
pub(crate) use select::route_ids;
pub use select::{Selection, without_recipient};
pub use services::{listed_streams, with_listed};
pub(crate) use singles::Singles;
pub use state::{RecipientState, StepTime};
pub(crate) use tenant::TENANTS;
pub use tenant::TenantPipeline;
pub(crate) use thread::Placement;

use crate::{AlertLane, InhibitRule, Inhibitions, Mute};
use party::{Party, Shared};
use targets::Targets;

/// The part of the decision that all integrations share: the holds, and the issues to look at again.
#[derive(Debug)]
pub struct Pipeline {
    holds: Holds,
    targets: Targets,
    /// The integrations that are not isolated.
    operator: Party,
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
    /// The held members that an integration has received. Their group is about to forget that.
    #[doc(hidden)]
    pub held_members: Vec<(IssueKey, Name)>,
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
            operator: Party::default(),
            random,
        };
        for issue in ledger.open() {
            pipeline.index(issue);
            pipeline.operator.chains.observe(issue);
        }
        pipeline
    }

    /// Continues the escalations from before a restart.
    #[must_use]
    pub fn with_saved(mut self, saved: &mut SavedGroups) -> Self {
        self.operator.chains.resume(take(&mut saved.chains));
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
        let shared = Shared { holds: &self.holds, ledger, durable, now };
        self.operator.run(recipients, shared, &mut self.random)
    }

    /// Adds an event of an issue for the next run.
    pub fn observe(&mut self, issue: IssueEvent) {
        self.index(&issue);
        self.operator.events.push(Arc::new(issue.into()));
    }

    /// Forgets the escalations of a deleted resource. Call it after the run with the closes of its issues.
    pub fn forget(&mut self, resource: &Resource) -> Vec<Change> {
        self.operator.chains.forget(|other| resource.covers(other))
    }

    /// Sets the mutes in effect, with the earliest end first.
    pub fn set_mutes(&mut self, mutes: Vec<Mute>, ledger: &Ledger) {
        let before = std::mem::take(&mut self.holds.mutes);
        let changed: Vec<&Mute> = difference(&mutes, &before).chain(difference(&before, &mutes)).collect();
        self.mark_muted(&changed, ledger);
        self.holds.mutes = mutes;
    }

    /// Adds a mute with a new ID to those in effect, without comparing the others.
    pub fn add_mute(&mut self, mute: Mute, ledger: &Ledger) {
        self.mark_muted(&[&mute], ledger);
        let position = self.holds.mutes.partition_point(|other| other.end <= mute.end);
        self.holds.mutes.insert(position, mute);
    }

    /// Includes the issues that the `changed` mutes match in the next run.
    fn mark_muted(&mut self, changed: &[&Mute], ledger: &Ledger) {
        if changed.iter().any(|mute| hold::is_for_groups(mute)) {
            return self.mark_all(ledger);
        }
        for issue in ledger.open().take_while(|_| !changed.is_empty()) {
            let labels = issue.label_view();
            if changed.iter().any(|mute| mute.matcher.holds_episode(issue, &labels, None)) {
                self.operator.marked.insert(issue.key.clone());
            }
        }
    }

    /// Includes all open issues in the next run, because an integration is new or has changed.
    pub fn mark_all(&mut self, ledger: &Ledger) {
        self.operator.marked.extend(ledger.open().map(|issue| issue.key.clone()));
    }

    /// Like [`mark_all`](Self::mark_all), without the clusters of other integrations. Each issue costs time for all of them.
    pub fn mark_for(&mut self, state: &RecipientState, lane: &AlertLane, ledger: &Ledger) {
        // An issue that has left its scope must lose its time of arrival.
        let concerns = |issue: &&IssueEvent| state.concerns(issue, lane) || self.operator.has_arrival(issue, lane);
        let issues: Vec<_> = ledger.open().filter(concerns).map(|issue| issue.key.clone()).collect();
        self.operator.marked.extend(issues);
    }

    /// Returns the events since the last run. The tenants need them too.
    #[doc(hidden)]
    pub fn events(&self) -> impl Iterator<Item = &IssueEvent> {
        self.operator.events.iter().filter_map(|event| as_issue(event))
    }

    /// Returns the issues that the next run includes because their hold may have changed. The tenants need them too.
    #[doc(hidden)]
    pub fn marked(&self) -> impl Iterator<Item = &IssueKey> {
        self.operator.marked.iter()
    }

    /// Returns the holds in effect.
    pub fn holds(&self) -> &Holds {
        &self.holds
    }

    /// Records an issue for inhibitions and incidents, and marks the issues that it may hold or release.
    fn index(&mut self, issue: &IssueEvent) {
        self.operator.marked.extend(self.holds.incidents.update(issue));
        self.targets.update(issue);
        for scope in self.holds.inhibitions.update(issue) {
            self.operator.marked.extend(self.targets.of(&scope).cloned());
        }
    }
}

/// Returns whether an issue stands for several others in one integration: a group of alerts, or the digest.
#[doc(hidden)]
pub fn is_group(issue: &IssueKey) -> bool {
    issue.origin() == Origin::Group || **issue.kind() == *crate::ISSUE_DIGEST
}

fn as_issue(event: &Event) -> Option<&IssueEvent> {
    match event {
        Event::Issue(issue) => Some(issue),
        _ => None,
    }
}

/// Returns the `mutes` that are not in `others`, or differ there.
fn difference<'a>(mutes: &'a [Mute], others: &'a [Mute]) -> impl Iterator<Item = &'a Mute> {
    let others: HashMap<_, _> = others.iter().map(|mute| (&mute.id, mute)).collect();
    mutes.iter().filter(move |mute| others.get(&mute.id) != Some(mute))
}

#[cfg(test)]
mod tests;
