//! The integrations: the pipeline that decides for them, their lanes, and the calls of their sinks.

mod call_sequence;
mod closing;
mod commands;
mod departure;
mod drops;
mod former_alerts;
mod lines;
mod links;
mod open_issues;
mod parties;
mod results;
mod selection;
mod sending;
mod sink_issue;
mod state;
mod status;
mod stop;
mod tenant_text;
mod tenants;
mod timers;
mod unsaved;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;
use tidegate_delivery::{
    Events, Holds, Inhibitions, Integration, Mute, OpenDeliveries, Pipeline, Recipient, RemovedIntegrations,
    RouterError, SavedGroups, Standing, TenantPipeline, is_group, sooner, store_error as failed,
};
use tidegate_detect::Ledger;
use tidegate_detect::internal::Essentials;
use tidegate_event::internal::Owner;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Name, Resource};
use tidegate_store::{Change, Position};
use tokio::runtime;
use tokio::task::{JoinError, JoinSet};

pub(super) use self::closing::Surroundings;
pub(super) use self::commands::{NextSave, not_found};
pub(super) use self::departure::FormerAlerts;
pub(super) use self::drops::{DropCount, Drops, SavedDrops, Totals};
use self::links::Links;
use self::open_issues::OpenIssues;
use self::parties::{Parties, Party};
pub(super) use self::sink_issue::issue_key;
use self::state::{Done, IntegrationState, Wake};
pub(super) use self::timers::IntegrationTimers;
use super::effects::Effects;
use super::issues::Issues;
use super::storage::StoreFault;
use crate::lease::LeaseWatch;
use crate::status::IntegrationStatus;
use crate::stores::Stores;
use crate::{FormerPagers, RouterBuilder};

/// The end of a task of an integration.
pub(super) type Finished = Result<Done, JoinError>;

pub(super) struct Integrations {
    all: Parties,
    /// The names of those that were added, replaced or removed since the engine last asked.
    changed: BTreeSet<Name>,
    pipeline: Pipeline,
    has_decided: bool,
    /// The events of the tenants' responses since the last run, each with the ID of its tenant.
    responses: Vec<(Name, IssueEvent)>,
    /// `None` until there is an isolated integration.
    open_issues: Option<OpenIssues>,
    essentials: Essentials,
    /// The integrations that select the essential metrics.
    with_essentials: BTreeSet<Name>,
    /// The end of the bulk log after the last write.
    written_to: Position,
    ticks: usize,
    /// Only for reading.
    stores: Stores,
    links: Links,
    /// The calls of sinks, and the reads of the bulk log.
    tasks: JoinSet<Done>,
    sink_runtime: Option<runtime::Handle>,
    lease: LeaseWatch,
    /// The node that stands for the shard in the keys of groups.
    shard: Option<Name>,
    /// The name that distinguishes its alerts in a pager from those of other routers.
    agent: Option<Name>,
    /// How far the machine's clock is ahead of the steady one.
    clock_offset: TimeDelta,
    random: Random,
    /// The number of the last settings of an integration.
    settings: u64,
    removed: RemovedIntegrations,
    /// Those whose alerts the program closes after a reload.
    former_pagers: FormerPagers,
    /// The removed integrations and former destinations that still have running calls, or closes to send. The oldest is first.
    former: Vec<IntegrationState>,
    /// The removed integrations whose records are not deleted yet, each with the number of that save.
    deleted_with: BTreeMap<Name, u64>,
    /// The open groups of the integrations that it lacks, during a takeover.
    unclaimed_groups: SavedGroups,
    /// Whether remedies can name the commands of the agent.
    has_commands: bool,
    is_stopping: bool,
}

impl Integrations {
    /// Restores the pipeline, without any integration yet. Also returns the deletions of the records of removed integrations.
    pub(super) async fn restore(
        parts: &mut RouterBuilder,
        stores: Stores,
        events: &Events,
        ledger: &Ledger,
        shard: Option<Name>,
    ) -> Result<(Self, Vec<Change>), RouterError> {
        let groups = SavedGroups::load(&*stores.state, events).await;
        let mut groups = groups.map_err(|error| failed("cannot read the groups", error))?;
        let mut deletions = Vec::new();
        let removed = RemovedIntegrations::find(&*stores.state, &parts.integrations, events, &mut deletions).await;
        let tenants = TenantPipeline::load(&*stores.state).await;
        let rules = std::mem::take(&mut parts.inhibit_rules);
        let integrations = Self {
            all: Parties::new(tenants.map_err(|error| failed("cannot read the escalations of the tenants", error))?),
            changed: BTreeSet::new(),
            has_decided: false,
            responses: Vec::new(),
            open_issues: None,
            with_essentials: BTreeSet::new(),
            written_to: Position::START,
            ticks: 0,
            essentials: Essentials::default(),
            pipeline: Pipeline::new(rules, ledger, parts.random.fork()).with_saved(&mut groups),
            stores,
            links: Links {
                guide: parts.guide.take(),
                external_url: parts.external_url.take(),
                acknowledge_command: parts.acknowledge_command.take(),
                invocation: parts.invocation.clone(),
            },
            tasks: JoinSet::new(),
            sink_runtime: parts.sink_runtime.clone(),
            lease: parts.lease.clone(),
            shard,
            agent: parts.agent.take(),
            clock_offset: TimeDelta::zero(),
            random: parts.random.fork(),
            settings: 0,
            removed: removed.map_err(|error| failed("cannot read old integrations", error))?,
            former_pagers: parts.former_pagers.clone(),
            former: Vec::new(),
            deleted_with: BTreeMap::new(),
            unclaimed_groups: groups,
            has_commands: parts.has_commands,
            is_stopping: false,
        };
        Ok((integrations, deletions))
    }

    /// Records that this start has changed the labels of open issues.
    pub(super) fn set_relabelled(&mut self) {
        self.all.values_mut().for_each(|state| state.pipeline.set_relabelled());
    }

    pub(super) fn end_start(&mut self) {
        self.removed.end_start();
    }

    /// Closes the groups that no integration has claimed.
    pub(super) fn close_unclaimed_groups(&mut self) -> Effects {
        self.removed.warn(&self.former_pagers.names());
        let mut effects = Effects::default();
        effects
            .add_pipeline(std::mem::take(&mut self.unclaimed_groups).finish(&mut self.random, self.stores.clock.now()));
        effects
    }

    /// Returns the changes that loading the groups has caused. The unclaimed ones stay open.
    pub(super) fn keep_unclaimed_groups(&mut self) -> Effects {
        Effects::of_changes(self.unclaimed_groups.take_changes())
    }

    /// Returns the integrations, sorted by name.
    pub(super) fn all(&self) -> impl Iterator<Item = &Integration> {
        self.sorted().map(|state| &state.integration)
    }

    fn sorted(&self) -> impl Iterator<Item = &IntegrationState> {
        let mut states: Vec<_> = self.all.values().collect();
        states.sort_by(|one, other| one.integration.name().cmp(other.integration.name()));
        states.into_iter()
    }

    pub(super) fn get(&self, name: &Name) -> Option<&Integration> {
        self.all.get(name).map(|state| &state.integration)
    }

    /// Adds an integration. Returns the one that had its name.
    fn insert(&mut self, mut state: IntegrationState) -> Option<IntegrationState> {
        let (name, subscription) = (state.integration.name(), state.integration.subscription());
        let before = self.take(name);
        self.pipeline.set_tenant(name, subscription.isolated_tenant());
        self.with_essentials.extend(subscription.metrics().has_essential().then(|| name.clone()));
        state.read_until = subscription.isolated_tenant().map(|_| state.read_until.unwrap_or(self.written_to));
        self.all.insert(state);
        before
    }

    fn take(&mut self, name: &Name) -> Option<IntegrationState> {
        self.changed.insert(name.clone());
        self.with_essentials.remove(name);
        self.pipeline.set_tenant(name, None);
        self.all.remove(name)
    }

    /// Returns the names of those that were added, replaced or removed since the last call.
    pub(super) fn take_changed(&mut self) -> BTreeSet<Name> {
        std::mem::take(&mut self.changed)
    }

    pub(super) fn contains(&self, name: &Name) -> bool {
        self.all.contains(name)
    }

    /// Adds an event of an issue for the next run of the pipeline.
    pub(super) fn observe(&mut self, event: IssueEvent) {
        self.pipeline.observe(event);
    }

    /// Records an event of an issue or a group for the integrations that may be added later.
    pub(super) fn keep_for_absent(&mut self, event: &IssueEvent) {
        self.removed.observe_issue(event);
        self.unclaimed_groups.observe(event);
    }

    /// Forgets the escalations of a deleted cluster.
    pub(super) fn forget(&mut self, cluster: &Resource) -> Vec<Change> {
        let is_gone = |resource: &Resource| cluster.covers(resource);
        self.all.wake_if(|party| party.tenant.as_mut().is_some_and(|tenant| tenant.forget(is_gone)));
        self.pipeline.forget(cluster)
    }

    pub(super) fn step_clock(&mut self, step: TimeDelta) {
        self.clock_offset += step;
        self.all.values_mut().for_each(|state| state.alerts.set_clock_offset(self.clock_offset));
    }

    /// Sets the mutes in effect, with the earliest end first.
    pub(super) fn set_mutes(&mut self, active: Vec<Mute>, ledger: &Ledger) {
        self.pipeline.set_mutes(active, ledger);
    }

    pub(super) fn add_mute(&mut self, mute: Mute, ledger: &Ledger) {
        self.pipeline.add_mute(mute, ledger);
    }

    /// Offers a notification. Returns the dead letters of the `forgotten` one, if it was still queued.
    pub(super) fn offer(
        &mut self,
        notification: &Arc<Event>,
        forgotten: Option<u128>,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        self.removed.observe(notification);
        let mut letters = Vec::new();
        self.all.wake_if(|party| {
            for state in party.states_mut() {
                letters.extend(forgotten.and_then(|hash| state.alerts.forget(hash, now)));
                state.alerts.offer(notification, now);
            }
            party.states().any(|state| state.alerts.has_changes())
        });
        letters
    }

    /// Returns each integration with the rule by which it does not subscribe to a notification.
    pub(super) fn exclusions(
        &self,
        notification: &Arc<Event>,
    ) -> impl Iterator<Item = (&Integration, Option<&'static str>)> {
        self.all.values().map(|state| (&state.integration, state.alerts.excludes(notification)))
    }

    pub(super) fn holds(&self) -> &Holds {
        self.pipeline.holds()
    }

    /// Includes the open issues that concern an integration in the next run of its party.
    fn mark_for(&mut self, name: &Name, ledger: &Ledger) {
        match (self.all.tenant_of(name).cloned(), self.all.get(name)) {
            (Some(id), _) => self.mark_for_tenant(&id, name, ledger),
            (None, Some(state)) => self.pipeline.mark_for(&state.pipeline, &state.alerts, ledger),
            (None, None) => {}
        }
    }

    /// Returns the integrations of an owner.
    pub(super) fn of_owner(&self, owner: &Owner) -> Vec<&Integration> {
        let party = match owner {
            Owner::Operator => Some(self.all.operator()),
            Owner::Tenant(id) => self.all.tenant(id),
        };
        party.into_iter().flat_map(Party::configured).collect()
    }

    /// Decides what each integration sends. Also returns when to do so again.
    pub(super) fn decide(&mut self, ledger: &Ledger, durable: u64, now: DateTime<Utc>) -> (Effects, Wake) {
        self.all.wake_due(now);
        let is_first_run = !std::mem::replace(&mut self.has_decided, true);
        self.inform_tenants(ledger, is_first_run);
        let (mut effects, mut wake) = (Effects::default(), None);
        for party in self.all.awake_mut() {
            let states = party.integrations.values_mut();
            let mut recipients: Vec<Recipient<'_>> = states.map(|state| state.recipient(now)).collect();
            let decided = match &mut party.tenant {
                Some(tenant) => self.pipeline.run_tenant(tenant, &mut recipients, ledger, durable, now),
                None => self.pipeline.run(&mut recipients, ledger, durable, now),
            };
            (party.is_changed, party.wake) = (false, decided.wake);
            wake = sooner(wake, decided.wake);
            effects.add_pipeline(decided);
            for state in party.states_mut() {
                effects.needs_save |= state.alerts.take_save_request();
            }
        }
        (effects, wake)
    }

    /// Adds the changed deliveries to the save `number`.
    pub(super) fn take_changes(&mut self, number: u64, changes: &mut Vec<Change>) {
        for party in self.all.awake_mut().filter(|party| party.states().any(|state| state.alerts.has_changes())) {
            party.saved_with = number;
            party.states_mut().for_each(|state| state.alerts.take_changes(number, changes));
        }
    }

    /// Ends a turn: the tenants without work rest. Returns when the first one has more.
    pub(super) fn rest(&mut self, durable: u64) -> Wake {
        if self.is_stopping || !self.lease.is_valid() {
            return None;
        }
        // The end of their calls and closes can unblock their successors.
        for former in &self.former {
            self.all.wake_party_of(former.integration.name());
        }
        self.all.rest(durable)
    }

    /// Opens and closes the issues of integrations, and logs a warning for expensive ones.
    pub(super) fn check(&mut self, issues: &Issues, saved: &SavedDrops, now: DateTime<Utc>) -> Effects {
        let oldest = self.stores.bulk.oldest().unwrap_or(Position::START);
        let mut effects = Effects::default();
        self.all.wake_if(|party| {
            for state in party.states_mut() {
                state.count_losses(&*self.stores.bulk, now);
                state.skip_dropped(oldest, self.written_to);
                let integration = state.integration.name();
                state.issue.restore(|| issues.find_own(issue_key(integration)), saved, state.batch.as_ref(), now);
                if let Some(warning) = state.series.tick(state.integration.sink().profile(), now) {
                    tracing::warn!(%integration, "{warning}");
                }
            }
            let severities: Vec<_> =
                party.states().map(|state| sink_issue::severity(state, party.states(), now)).collect();
            let check =
                |(state, severity)| sink_issue::check(state, severity, self.has_commands, now, self.clock_offset);
            effects.reports.extend(party.states_mut().zip(severities).flat_map(check));
            false
        });
        effects
    }

    /// Returns the drops of the integrations that have any.
    pub(super) fn drop_counts(&self) -> impl Iterator<Item = DropCount> {
        self.all.values().filter_map(sink_issue::drop_count)
    }

    /// Limits the memory of the lanes, and wakes those that need a tick. Returns the changes of dead letters and history.
    pub(super) fn clean_up(&mut self, now: DateTime<Utc>) -> Vec<Change> {
        self.skip_lines_of_others();
        let mut changes = Vec::new();
        self.all.wake_if(|party| {
            for state in party.states_mut() {
                let mut letters = state.alerts.clean_up(now);
                state.retention.follow(&mut letters, now);
                changes.extend(letters);
            }
            party.states().any(IntegrationState::needs_ticks)
        });
        changes
    }

    /// Returns whether a present or a removed integration has yet to close an episode.
    pub(super) fn needs(&self, issue: &IssueKey, episode: EpisodeId) -> bool {
        self.all.values().any(|state| state.alerts.has_issue(issue, episode)) || self.removed.needs(episode)
    }

    /// Returns whether an integration has sent an issue that is not saved yet.
    pub(super) fn has_sent_unsaved(&self, issue: &IssueKey) -> bool {
        self.all.values().any(|state| state.alerts.sent_unsaved().any(|sent| sent == issue))
    }

    /// Returns a test whether an integration has yet to close an episode, also in a group.
    pub(super) fn awaits_close(&self) -> impl Fn(&IssueKey, EpisodeId) -> bool {
        let grouped =
            LazyCell::new(|| self.all.values().flat_map(|state| state.pipeline.unsent_ends()).collect::<BTreeSet<_>>());
        move |issue, episode| self.needs(issue, episode) || grouped.contains(issue)
    }

    /// Returns the position up to which an integration has read the bulk log; `None` if it is unavailable.
    pub(super) fn read_to(&self, name: &Name, now: DateTime<Utc>) -> Option<Position> {
        self.all.get(name)?.read_to(now)
    }

    /// Returns the position before which all have delivered the bulk log; `None` if none reads it.
    pub(super) fn delivered_to(&self) -> Option<Position> {
        let batches = self.all.values().filter_map(|state| state.batch.as_ref());
        batches.map(|batch| batch.durable_position().unwrap_or(Position::START)).min()
    }

    /// Returns the errors of the last reads of the bulk log.
    pub(super) fn read_faults(&self) -> impl Iterator<Item = StoreFault> {
        self.all.values().filter_map(|state| state.read_fault.clone())
    }

    /// Returns the open groups with their present acknowledgement.
    pub(super) fn groups(&self) -> impl Iterator<Item = IssueEvent> {
        self.all.values().flat_map(|state| state.pipeline.present_groups())
    }

    pub(super) fn inhibitions(&self) -> &Inhibitions {
        self.pipeline.holds().inhibitions()
    }

    /// Returns the open issues that an integration has received.
    pub(super) fn received_by(&self, name: &Name, ledger: &Ledger) -> Vec<IssueKey> {
        let Some(state) = self.all.get(name) else { return Vec::new() };
        let deliveries = state.pipeline.deliveries(&state.alerts);
        let received = ledger.open().filter(|issue| deliveries.get(issue.episode).accepted.is_some());
        received.map(|issue| issue.key.clone()).collect()
    }

    /// Returns the delivery states of all open issues, or `only` of one.
    pub(super) fn deliveries(&self, only: Option<&IssueEvent>) -> BTreeMap<Name, OpenDeliveries> {
        let deliveries = |state: &IntegrationState| {
            let found = match only {
                Some(issue) => OpenDeliveries::of_one(issue.episode, state.pipeline.delivery(issue, &state.alerts)),
                None => state.pipeline.deliveries(&state.alerts),
            };
            found.with_error(state.error()).shifted(self.clock_offset)
        };
        self.all.values().map(|state| (state.integration.name().clone(), deliveries(state))).collect()
    }

    /// Returns the standings of an issue that has just closed, before the pipeline sees that; none for other events.
    pub(super) fn standings_at_close(&self, event: &IssueEvent) -> Vec<Standing> {
        if !event.is_closed() || is_group(&event.key) {
            return Vec::new();
        }
        let standing = |state: &IntegrationState| {
            let delivery = state.pipeline.delivery(event, &state.alerts);
            let error = if delivery.accepted.is_some() { None } else { state.error() };
            Standing::of(&state.integration, event, &delivery, error.as_deref(), self.pipeline.holds())
        };
        let tenants = self.all.concerned(&event.key);
        let parties = std::iter::once(self.all.operator()).chain(tenants.iter().filter_map(|id| self.all.tenant(id)));
        parties.flat_map(Party::states).map(standing).collect()
    }

    pub(super) fn status(&self) -> Vec<IntegrationStatus> {
        let now = self.stores.clock.now();
        self.sorted().map(|state| self.status_at(state, now)).collect()
    }

    pub(super) fn status_of(&self, name: &Name) -> Option<IntegrationStatus> {
        Some(self.status_at(self.all.get(name)?, self.stores.clock.now()))
    }

    fn status_at(&self, state: &IntegrationState, now: DateTime<Utc>) -> IntegrationStatus {
        let former = self.former.iter().find(|former| former.closing.is_some() && state.must_follow(former));
        state.status(former, now + self.clock_offset).shifted(self.clock_offset)
    }
}
