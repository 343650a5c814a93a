//! One run of the pipeline, for the integrations that escalate together: the operator's, or those of an isolated tenant.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::internal::{Owner, is_own_or_raised};
use tidegate_event::{Event, IssueEvent, IssueKey, Severity};
use tidegate_store::Change;

use super::chains::Chains;
use super::escalations::{Escalation, Step};
use super::recipient::{Path, separate_ids};
use super::rise::Rise;
use super::{Effects, Holds, Recipient, arrivals, as_issue, listed_streams, services};
use crate::integration::view::map_issue;
use crate::routing::RecipientFilter;
use crate::{AlertLane, sooner};

/// The escalations of a party, and the issues that its next run must process.
#[derive(Debug, Default)]
pub(super) struct Party {
    pub(super) owner: Owner,
    pub(super) chains: Chains,
    /// The events of issues since the last run, in order.
    pub(super) events: Vec<Arc<Event>>,
    /// The open issues whose route or hold may have changed.
    pub(super) marked: BTreeSet<IssueKey>,
}

/// The inputs that a run only reads.
#[derive(Clone, Copy)]
pub(super) struct Shared<'a> {
    pub(super) holds: &'a Holds,
    pub(super) ledger: &'a Ledger,
    /// The number of the last save that has ended.
    pub(super) durable: u64,
    pub(super) now: DateTime<Utc>,
}

impl Party {
    pub(super) fn run(&mut self, recipients: &mut [Recipient<'_>], shared: Shared<'_>, random: &mut Random) -> Effects {
        let Shared { holds, ledger, durable, now, .. } = shared;
        let mut effects = Effects::default();
        // One for each recipient.
        let mut paths = Vec::new();
        let filter = RecipientFilter::of_steps(recipients.iter().map(Recipient::integration));
        for (event, reason) in self.take_changed(recipients, filter, shared) {
            let Some(issue) = as_issue(&event) else { continue };
            let before = self.chains.observe(issue);
            let rise = before.and_then(|before| Rise::new(issue, before, recipients, filter, holds, now));
            for recipient in recipients.iter_mut() {
                recipient.pass_on(issue, holds, ledger, now);
                if let Some(rise) = &rise {
                    recipient.follow_rise(issue, rise, holds, now, &mut effects);
                }
                paths.push(recipient.route(holds, issue, now, &mut effects));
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
                    recipient.process(holds, &event, path, escalations.get(&index).copied(), now, &mut effects);
                }
            }
        }
        effects.changes.extend(self.chains.expire(ledger, now));
        effects.wake = self.chains.wake();
        for recipient in recipients {
            recipient.decide(holds, ledger, random, durable, now, &mut effects);
            effects.wake = sooner(effects.wake, recipient.wake());
        }
        effects
    }

    /// Returns whether the integration of a lane has had an `escalate_after` for an issue.
    pub(super) fn has_arrival(&self, issue: &IssueEvent, lane: &AlertLane) -> bool {
        arrivals::find(self.chains.arrivals(&issue.key), lane.outbox.integration()).is_some()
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

    /// Returns the new events, and then the last event of each marked issue, as its owner sees them.
    fn take_changed<'l>(
        &mut self,
        recipients: &mut [Recipient<'_>],
        filter: RecipientFilter,
        Shared { ledger, now, .. }: Shared<'l>,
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
        let all =
            new.chain(last_events(marked, Reason::Marked)).chain(last_events(for_logs, Reason::MarkedByLogService));
        let owner = self.owner.clone();
        all.map(move |(event, reason)| (map_issue(event, |issue| issue.seen_by(&owner)), reason))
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
