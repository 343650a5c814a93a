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
mod listings;
mod members;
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
mod thread;
mod timers;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::internal::is_own_or_raised;
use tidegate_event::{Event, IssueEvent, IssueKey, Name, Origin, Resource, Severity};
use tidegate_store::Change;

pub(crate) use chains::Chain;
pub(crate) use closes::{drop_unsent, find_unsent};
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
pub(crate) use thread::Placement;

use crate::routing::RecipientFilter;
use crate::{AlertLane, InhibitRule, Inhibitions, Mute, sooner};
use chains::Chains;
use escalations::{Escalation, Step};
use recipient::{Path, separate_ids};
use rise::Rise;
use targets::Targets;

/// The part of the decision that all integrations share: the holds, and the issues to look at again.
#[derive(Debug)]
pub struct Pipeline {
    holds: Holds,
    targets: Targets,
    chains: Chains,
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
            chains: Chains::default(),
            events: Vec::new(),
            marked: BTreeSet::new(),
            random,
        };
        for issue in ledger.open() {
            pipeline.index(issue);
            pipeline.chains.observe(issue);
        }
        pipeline
    }

    /// Continues the escalations from before a restart.
    #[must_use]
    pub fn with_saved(mut self, saved: &mut SavedGroups) -> Self {
        self.chains.resume(take(&mut saved.chains));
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
        // One for each recipient.
        let mut paths = Vec::new();
        let filter = RecipientFilter::of_steps(recipients.iter().map(Recipient::integration));
        for (event, reason) in self.take_changed(recipients, filter, ledger, now) {
            let Some(issue) = as_issue(&event) else { continue };
            let before = self.chains.observe(issue);
            let rise = before.and_then(|before| Rise::new(issue, before, recipients, filter, &self.holds, now));
            for recipient in recipients.iter_mut() {
                recipient.pass_on(issue, &self.holds, ledger, now);
                if let Some(rise) = &rise {
                    recipient.follow_rise(issue, rise, &self.holds, now, &mut effects);
                }
                paths.push(recipient.route(&self.holds, issue, now, &mut effects));
            }
            separate_ids(recipients, &paths, issue);
            let steps = steps(recipients, &paths, filter, issue, now);
            effects.changes.extend(rise.as_ref().and_then(|rise| self.chains.unmute(issue, rise, now)));
            if issue.is_closed() {
                effects.changes.extend(self.chains.close(issue, longest_delay(recipients, filter, &steps, issue)));
            } else {
                let is_new = reason == Reason::NewEvent && issue.sequence == 1;
                if is_new && !steps.is_empty() {
                    effects.changes.extend(self.join_service(issue, recipients, ledger));
                }
                let has_changed = before.is_some() || is_new;
                let arrivals =
                    arrivals::update(issue, self.chains.arrivals(&issue.key), recipients, &paths, has_changed, now);
                effects.changes.extend(self.chains.set_arrivals(issue, arrivals));
            }
            let restarts = rise.is_some_and(|rise| rise.begins_chain);
            let escalations = if issue.is_closed() || !has_delay(&paths) {
                BTreeMap::new()
            } else {
                let start = self.chains.start(issue, &steps, restarts, now, &mut effects.changes);
                self.escalations(issue, recipients, &paths, &steps, start, now)
            };
            for (index, (recipient, path)) in recipients.iter_mut().zip(paths.drain(..)).enumerate() {
                if reason != Reason::MarkedByLogService || Role::of(recipient, filter) == Role::LogService {
                    recipient.process(&self.holds, &event, path, escalations.get(&index).copied(), now, &mut effects);
                }
            }
        }
        effects.changes.extend(self.chains.expire(ledger, now));
        effects.wake = self.chains.wake();
        for recipient in recipients {
            recipient.decide(&self.holds, ledger, &mut self.random, durable, now, &mut effects);
            effects.wake = sooner(effects.wake, recipient.wake());
        }
        effects
    }

    /// Adds an event of an issue for the next run.
    pub fn observe(&mut self, issue: IssueEvent) {
        self.index(&issue);
        self.events.push(Arc::new(issue.into()));
    }

    /// Forgets the escalations of a deleted resource. Call it after the run with the closes of its issues.
    pub fn forget(&mut self, resource: &Resource) -> Vec<Change> {
        self.chains.forget(resource)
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
                self.marked.insert(issue.key.clone());
            }
        }
    }

    /// Includes all open issues in the next run, because an integration is new or has changed.
    pub fn mark_all(&mut self, ledger: &Ledger) {
        self.marked.extend(ledger.open().map(|issue| issue.key.clone()));
    }

    /// Like [`mark_all`](Self::mark_all), without the clusters of other integrations. Each issue costs time for all of them.
    pub fn mark_for(&mut self, state: &RecipientState, lane: &AlertLane, ledger: &Ledger) {
        // An issue that has left its scope must lose its time of arrival.
        let concerns = |issue: &&IssueEvent| {
            state.concerns(issue, lane)
                || arrivals::find(self.chains.arrivals(&issue.key), lane.outbox.integration()).is_some()
        };
        self.marked.extend(ledger.open().filter(concerns).map(|issue| issue.key.clone()));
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

    /// Lets a new stream of a stopped service escalate together with the alert that has listed it.
    fn join_service(&mut self, stream: &IssueEvent, recipients: &[Recipient<'_>], ledger: &Ledger) -> Option<Change> {
        services::shared_incident(&stream.key)?;
        let earlier = ledger.open().filter(|other| other.opened_at < stream.opened_at);
        let integrations: Vec<_> = recipients.iter().map(Recipient::integration).collect();
        let (first, _) = listed_streams(earlier, [stream], &integrations).pop()?;
        self.chains.join(stream, first)
    }

    /// Returns the escalation of an open issue for each integration that selects it, by the index of the recipient.
    fn escalations<'a>(
        &self,
        issue: &IssueEvent,
        recipients: &[Recipient<'_>],
        paths: &[Option<Path>],
        steps: &'a [Step],
        start: DateTime<Utc>,
        now: DateTime<Utc>,
    ) -> BTreeMap<usize, Escalation<'a>> {
        let escalation = |index: usize| {
            let integration = recipients[index].integration();
            let arrival = arrivals::find(self.chains.arrivals(&issue.key), integration.name());
            let arrival = arrival.and_then(|arrival| arrival.start(now));
            let is_own = |step: &Step| {
                integration.subscription().backs_up(recipients[step.recipient].integration().subscription())
            };
            (index, Escalation::new(arrival.map_or(start, |at| at.max(start)), steps, is_own, now))
        };
        let is_selected = |index: &usize| paths[*index].as_ref().is_some_and(|path| path.is_selected);
        (0..paths.len()).filter(is_selected).map(escalation).collect()
    }

    /// Returns the new events, and then the last event of each marked issue.
    fn take_changed<'l>(
        &mut self,
        recipients: &mut [Recipient<'_>],
        filter: RecipientFilter,
        ledger: &'l Ledger,
        now: DateTime<Utc>,
    ) -> impl Iterator<Item = (Arc<Event>, Reason)> + use<'l> {
        let has_new_failure = recipients.iter().any(|one| Role::of(one, filter) == Role::Step && one.has_new_failure());
        let mut marked = take(&mut self.marked);
        marked.extend(awaited_deliveries(recipients, filter, Role::Step).cloned());
        let mut for_logs: BTreeSet<_> = awaited_deliveries(recipients, filter, Role::LogService).cloned().collect();
        for recipient in recipients {
            let keys = recipient.take_marked(has_new_failure, now);
            match Role::of(recipient, filter) {
                Role::Step => marked.extend(keys),
                Role::LogService => for_logs.extend(keys),
            }
        }
        for_logs.retain(|key| !marked.contains(key));
        let last_events = |keys: BTreeSet<IssueKey>, reason| {
            keys.into_iter().filter_map(move |key| Some((Arc::new(ledger.find(&key)?.clone().into()), reason)))
        };
        let new = take(&mut self.events).into_iter().map(|event| (event, Reason::NewEvent));
        new.chain(last_events(marked, Reason::Marked)).chain(last_events(for_logs, Reason::MarkedByLogService))
    }
}

/// The reason for which a run processes an issue.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    NewEvent,
    /// A hold, an integration, or a timer or delivery of a step has changed.
    Marked,
    /// Only the log services process it, because a step may seem to have failed at that moment.
    MarkedByLogService,
}

/// The role of a recipient in escalations.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Step,
    /// It can wait for the steps, but does not affect them.
    LogService,
}

impl Role {
    fn of(recipient: &Recipient<'_>, steps: RecipientFilter) -> Self {
        if steps.includes(recipient.integration()) { Self::Step } else { Self::LogService }
    }
}

/// Returns whether an issue stands for several others in one integration: a group of alerts, or the digest.
#[doc(hidden)]
pub fn is_group(issue: &IssueKey) -> bool {
    issue.origin() == Origin::Group || **issue.kind() == *crate::ISSUE_DIGEST
}

/// Returns whether any of the `paths` has an `escalate_after`.
fn has_delay<'a>(paths: impl IntoIterator<Item = &'a Option<Path>>) -> bool {
    paths.into_iter().flatten().any(|path| !path.escalate_after().is_zero())
}

/// Returns the steps of an issue in their order; none if no recipient has an `escalate_after` for it.
fn steps(
    recipients: &[Recipient<'_>],
    paths: &[Option<Path>],
    filter: RecipientFilter,
    issue: &IssueEvent,
    now: DateTime<Utc>,
) -> Vec<Step> {
    let included =
        || recipients.iter().zip(paths).enumerate().filter(|(_, (one, _))| filter.includes(one.integration()));
    if !has_delay(included().map(|(_, (_, path))| path)) {
        return Vec::new();
    }
    let mut steps: Vec<Step> =
        included().filter_map(|(index, (one, path))| one.step(index, issue, path.as_ref(), now)).collect();
    steps.sort_by_key(|step| step.escalate_after);
    steps
}

/// Returns the longest `escalate_after` of an issue with `steps`, at any severity that its episodes can have.
fn longest_delay(
    recipients: &[Recipient<'_>],
    filter: RecipientFilter,
    steps: &[Step],
    issue: &IssueEvent,
) -> Duration {
    let mut longest = steps.last().map_or(Duration::ZERO, |step| step.escalate_after);
    // The severity of an alert is a part of its key.
    if is_own_or_raised(&issue.key) {
        let mut issue = issue.clone();
        for severity in Severity::ALL {
            issue.severity = severity;
            let included = recipients.iter().filter(|recipient| filter.includes(recipient.integration()));
            let delays = included.filter_map(|recipient| recipient.escalate_after(&issue));
            longest = delays.fold(longest, Duration::max);
        }
    }
    longest
}

/// Returns the issues whose delivery to a step has ended, if a recipient with the role `waiting` waits for that.
fn awaited_deliveries<'a>(
    recipients: &'a [Recipient<'_>],
    filter: RecipientFilter,
    waiting: Role,
) -> impl Iterator<Item = &'a IssueKey> {
    let select = move |role| recipients.iter().filter(move |one| Role::of(one, filter) == role);
    let has_waiting = select(waiting).any(Recipient::has_escalations);
    let only_rejected = !select(waiting).any(Recipient::awaits_step);
    let ended =
        select(Role::Step).filter(move |_| has_waiting).flat_map(move |one| one.ended_deliveries(only_rejected));
    let matters =
        move |(issue, is_rejected): &(&IssueKey, bool)| select(waiting).any(|one| one.awaits(issue, *is_rejected));
    ended.filter(matters).map(|(issue, _)| issue)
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
