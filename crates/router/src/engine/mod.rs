//! The engine: one task that turns signals into issues, and delivers issues and notifications.
//!
//! Everything that an intake changes is saved in one transaction: the issues, the deliveries of every integration and
//! the position of the source. Only then the source gets its acknowledgement, and the integrations their events. So a
//! crash never separates what belongs together.

mod acknowledgements;
mod alerts;
mod catalog;
mod changes;
mod detectors;
mod error_text;
mod intake;
mod integrations;
mod links;
mod listeners;
mod mute_requests;
mod mutes;
mod orphans;
mod pace;
mod readers;
mod refusal_issue;
mod requests;
mod results;
mod series;
mod shard;
mod sink_issue;
mod sources;
mod start;
mod steering;
mod store_issue;
mod stories;
mod suspension;
mod writer;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use futures_util::FutureExt;
use tidegate_base::Random;
use tidegate_delivery::{
    BatchLane, Effects, Notifications, Pipeline, Recipient, RemovedIntegrations, SavedGroups, Unsaved, end_of, later,
    sooner,
};
use tidegate_detect::{Condition, Finding, Ledger, Ratios};
use tidegate_event::{IssueKey, Name};
use tidegate_store::{Append, Position};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior};

pub(crate) use self::acknowledgements::{AcknowledgementChange, Episodes, Scope};
use self::alerts::Alerts;
pub(crate) use self::alerts::{Refusal, size as alert_size};
use self::catalog::Catalog;
use self::changes::Changes;
use self::intake::{Closed, Lines};
use self::integrations::{Done, IntegrationState};
use self::links::Links;
use self::listeners::Listeners;
use self::mutes::Mutes;
use self::pace::Pace;
use self::requests::UnsavedRequest;
use self::shard::Shard;
pub(crate) use self::shard::is_about_unloaded_integrations;
pub(crate) use self::sources::SourceState;
use self::store_issue::StoreFault;
use self::stories::Stories;
use self::suspension::Suspension;
use self::writer::{Batch, Writer, Written};
use crate::handle::Request;
use crate::intake_queue::{INPUTS, Input};
use crate::lease::{LeaseWatch, STOPPED};
use crate::source_task::SourceTask;
use crate::stores::Stores;
use crate::{Handle, Leftover, Readings, RouterError, RouterErrorKind};

/// How long a router that stops waits for a failing store.
const LAST_SAVE: Duration = Duration::from_secs(5);
/// The time between two checks of a store without changes.
const STORE_CHECK: TimeDelta = TimeDelta::seconds(10);
/// The most issues that an error names.
const MAX_NAMED: usize = 10;

pub(crate) struct Engine {
    stores: Stores,
    random: Random,
    detectors: detectors::Detectors,
    ratios: Ratios,
    readings: Readings,
    findings: Vec<Finding>,
    ledger: Ledger,
    notifications: Notifications,
    catalog: Catalog,
    closed: Closed,
    stories: Stories,
    sources: Vec<SourceState>,
    integrations: BTreeMap<Name, IntegrationState>,
    links: Links,
    listeners: Listeners,
    /// For the sources and the listeners.
    handle: Handle,
    acknowledgement_timeout: Option<Duration>,
    mutes: Mutes,
    /// The oldest first.
    unsaved_requests: VecDeque<UnsavedRequest>,
    alerts: Alerts,
    /// When a new alert was last refused.
    alerts_refused_at: Option<DateTime<Utc>>,
    pipeline: Pipeline,
    /// The number of the last settings of an integration.
    settings: u64,
    removed_integrations: RemovedIntegrations,
    /// The running calls of integrations that were removed, and of former destinations.
    former_calls: BTreeMap<Name, usize>,
    /// The calls of sinks, and the reads of the bulk log.
    tasks: JoinSet<Done>,
    sink_runtime: Option<tokio::runtime::Handle>,
    /// Deletes what is delivered from the bulk log.
    releases: JoinSet<()>,
    state: Writer<Changes>,
    bulk: Writer<Lines>,
    pace: Pace,
    /// The most bytes in memory while a store fails.
    reserve: usize,
    drops_lines: bool,
    unsaved: Unsaved,
    stores_well_since: Option<DateTime<Utc>>,
    /// The time of the last save without changes.
    store_checked_at: DateTime<Utc>,
    /// The events before it were deleted from the bulk log.
    released: Position,
    /// The number of invalid signals.
    refused: u64,
    is_stopping: bool,
    lease: LeaseWatch,
    suspension: Suspension,
    shard: Shard,
    /// Whether it keeps the issues that its configuration does not cover.
    is_takeover: bool,
    /// The open groups of the integrations that it lacks, during a takeover.
    unclaimed_groups: SavedGroups,
}

/// The receiving ends of the handle.
#[derive(Debug)]
pub(crate) struct Channels {
    pub(crate) inbox: mpsc::Receiver<Input>,
    pub(crate) requests: mpsc::Receiver<Request>,
    pub(crate) stopping: watch::Receiver<bool>,
}

impl Engine {
    fn now(&self) -> DateTime<Utc> {
        self.stores.clock.now()
    }

    /// Runs until the router is stopped or its lease is lost.
    pub(crate) async fn run(mut self, channels: Channels, grace: Duration) -> Result<Leftover, RouterError> {
        let mut sources = JoinSet::new();
        let ended = tokio::select! {
            biased;
            () = self.lease.clone().lost() => None,
            result = self.serve(&mut sources, channels, grace) => Some(result),
        };
        // The stores can be opened again once nobody uses them.
        self.tasks.shutdown().await;
        self.listeners.tasks.shutdown().await;
        self.releases.shutdown().await;
        sources.shutdown().await;
        match ended {
            Some(Ok(leftover)) => Ok(leftover),
            Some(Err(error)) if !self.lease.is_lost() => Err(error),
            _ => Err(RouterError::new(RouterErrorKind::Fenced, format!("{STOPPED}{}", self.report_unsaved()))),
        }
    }

    /// Logs the issues that were sent unsaved, because the next router cannot close them. Returns the end of an error message.
    fn report_unsaved(&self) -> String {
        let mut unsaved = BTreeSet::new();
        for (integration, state) in &self.integrations {
            for issue in state.alerts.sent_unsaved().map(IssueKey::id) {
                tracing::warn!(%integration, issue, "the router stops; this issue was sent unsaved and can stay open");
                unsaved.insert(issue);
            }
        }
        if unsaved.is_empty() {
            return String::new();
        }
        let mut names: Vec<String> = unsaved.iter().take(MAX_NAMED).cloned().collect();
        names.extend((unsaved.len() > MAX_NAMED).then(|| format!("and {} more in the log", unsaved.len() - MAX_NAMED)));
        format!("; issues that were sent unsaved can stay open ({})", names.join(", "))
    }

    /// Runs until the router is stopped. Then the sources end, and the integrations deliver for the grace period.
    async fn serve(
        &mut self,
        sources: &mut JoinSet<()>,
        mut channels: Channels,
        grace: Duration,
    ) -> Result<Leftover, RouterError> {
        for (number, state) in self.sources.iter().enumerate() {
            let source = Arc::clone(&state.source);
            let resting = state.resting.subscribe();
            let queue = self.handle.intake_queue.clone();
            let task = SourceTask { number, source, queue, random: self.random.fork(), resting };
            sources.spawn(task.run(state.cursor.clone()));
        }
        self.update_listeners();
        let mut inputs = Vec::new();
        let mut seconds = tokio::time::interval(Duration::from_secs(1));
        seconds.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            let wake = self.act();
            let has_room = self.has_room();
            tokio::select! {
                biased;
                // The router keeps a handle, so this is no error.
                _ = async { channels.stopping.wait_for(|is_stopping| *is_stopping).await.is_ok() } => break,
                _ = seconds.tick() => self.tick(),
                () = self.lease.changed() => {}
                Some(request) = channels.requests.recv() => self.answer(request).await,
                result = self.state.ended() => self.saved(result),
                result = self.bulk.ended() => self.appended(result),
                _ = channels.inbox.recv_many(&mut inputs, INPUTS), if has_room => {
                    inputs.drain(..).for_each(|input| self.take(input));
                }
                Some(done) = self.tasks.join_next() => self.finish(done),
                () = tokio::time::sleep_until(wake) => {}
            }
            // Inputs must not delay the tasks that have ended meanwhile.
            while let Some(done) = self.tasks.try_join_next() {
                self.finish(done);
            }
        }
        self.listeners.tasks.abort_all();
        sources.shutdown().await;
        channels.inbox.close();
        channels.requests.close();
        while channels.inbox.recv_many(&mut inputs, INPUTS).await > 0 {
            inputs.drain(..).for_each(|input| self.take(input));
        }
        self.stop(grace).await
    }

    /// Delivers until everything is sent or the grace period is over, and saves the rest.
    async fn stop(&mut self, grace: Duration) -> Result<Leftover, RouterError> {
        self.pace.complete_all();
        self.close_store_issue();
        self.is_stopping = true;
        let end = tokio::time::timeout(LAST_SAVE, end_of(&*self.stores.bulk)).await.ok().and_then(Result::ok);
        let deadline = later(self.now(), grace);
        self.integrations.values_mut().filter_map(|integration| integration.batch.as_mut()).for_each(BatchLane::flush);
        let mut delivered_at = None;
        loop {
            let wake = self.act();
            let now = self.now();
            if now >= deadline || self.integrations.values().all(|integration| integration.is_flushed(end, now)) {
                let is_saved = self.state.is_done() && self.bulk.is_done();
                if is_saved || now >= later(*delivered_at.get_or_insert(now), LAST_SAVE) {
                    break;
                }
                if self.state.next().due().is_some() {
                    // No more outcomes will come.
                    self.state.next().request();
                }
            }
            tokio::select! {
                biased;
                result = self.state.ended() => self.saved(result),
                result = self.bulk.ended() => self.appended(result),
                Some(done) = self.tasks.join_next() => self.finish(done),
                () = tokio::time::sleep_until(wake.min(Instant::now() + Duration::from_millis(100))) => {}
            }
        }
        if !self.state.is_done() {
            let context = "the router was stopped while a store failed; unacknowledged events are not saved";
            return Err(RouterError::new(RouterErrorKind::Store, format!("{context}{}", self.report_unsaved())));
        }
        let now = self.now();
        let is_left = |one: &IntegrationState| !one.is_flushed(end, now) || !one.is_idle();
        let left =
            self.integrations.iter().filter(|(_, integration)| is_left(integration)).map(|(name, integration)| {
                let batch = integration.batch.as_ref().map_or(0, BatchLane::waiting);
                (name.clone(), integration.alerts.waiting(), batch)
            });
        Ok(Leftover { integrations: left.collect() })
    }

    /// Closes the issue for a failing store if it may have been sent without being saved. Nobody would close it later.
    fn close_store_issue(&mut self) {
        let now = self.now();
        if self.unsaved == Unsaved::Wait {
            return;
        }
        self.unsaved = Unsaved::SendLastWord;
        let cause = "tidegate was stopped while the store failed, and no longer checks it.";
        let event = self.ledger.close(&self.own_key(store_issue::key()), cause, now);
        self.emit(event);
    }

    /// Starts all writes and deliveries that are possible now. Returns when something else is due.
    fn act(&mut self) -> Instant {
        // Before the write, so that its results are saved with the issues that have caused them.
        let next_run = self.run_pipeline();
        self.write();
        let now = self.now();
        let wake = sooner(next_run, self.act_integrations(now))
            .map(|at| Instant::now() + (at - now).to_std().unwrap_or_default());
        let hour = Instant::now() + Duration::from_hours(1);
        [wake, self.state.ready_at(), self.bulk.ready_at()].into_iter().flatten().fold(hour, Instant::min)
    }

    /// Decides what each integration sends. Returns when to do so again.
    fn run_pipeline(&mut self) -> Option<DateTime<Utc>> {
        let now = self.now();
        let mut recipients: Vec<Recipient<'_>> =
            self.integrations.values_mut().map(|integration| integration.recipient(now)).collect();
        let effects = self.pipeline.run(&mut recipients, &self.ledger, self.state.durable(), now);
        for integration in self.integrations.values_mut() {
            if integration.alerts.take_save_request() {
                self.state.next().request();
            }
        }
        let wake = effects.wake;
        self.save_effects(effects);
        wake
    }

    fn save_effects(&mut self, effects: Effects) {
        for event in &effects.events {
            self.save_event(event);
        }
        self.state.next().add(effects.changes);
    }

    /// Starts the next write of each store.
    fn write(&mut self) {
        let now = self.now();
        if self.state.is_ready() {
            self.collect_changes();
            let state = Arc::clone(&self.stores.state);
            self.state.start(now, |changes| {
                let changes = changes.share();
                async move { state.save(&changes).await.map(|()| Position::START) }.boxed()
            });
        }
        if self.bulk.is_ready() {
            let bulk = Arc::clone(&self.stores.bulk);
            let mark = self.stores.bulk_mark();
            self.bulk.start(now, |lines| {
                let marks = lines.marks.iter().cloned().chain([mark]).collect();
                let append = Append::new().with_events(lines.events.clone()).with_marks(marks);
                async move { bulk.append(append).await }.boxed()
            });
        }
    }

    /// Adds the changed deliveries and source positions to the next save.
    fn collect_changes(&mut self) {
        let number = self.state.number();
        let changes = self.state.next().list();
        self.integrations.values_mut().for_each(|integration| integration.alerts.take_changes(number, changes));
        // The positions are last: a store that applies changes one by one then repeats events instead of losing them.
        changes.extend(self.sources.iter_mut().filter_map(|source| source.unsaved.take()));
    }

    fn saved(&mut self, result: Written) {
        if let Some((changes, _)) = self.state.settle(result) {
            self.unsaved = Unsaved::Wait;
            self.write_lines(changes.lines);
            self.confirm_saved_requests();
            // The saved events go out before the pipeline replaces them by later ones.
            self.act_integrations(self.now());
        } else {
            self.refuse_unsaved_requests();
        }
    }

    fn appended(&mut self, result: Written) {
        if let Some((lines, end)) = self.bulk.settle(result) {
            self.share_positions(&lines.marks);
            self.complete(lines, end);
        }
    }

    /// Returns whether there is memory for more changes of issues. Otherwise all sources wait until some are saved.
    fn has_room(&self) -> bool {
        self.state.bytes() < self.reserve
    }

    fn tick(&mut self) {
        let now = self.now();
        // First, so that the pipeline has seen each close while its mute was in effect.
        self.mutes.end_resolved(&self.ledger, now);
        let is_catching_up = self.is_catching_up(now);
        if self.state.fault().is_some_and(|fault| fault.is_failure(now)) {
            self.state.next().merge();
        }
        if self.has_room() {
            if !is_catching_up {
                self.call_detectors(None, |detector, findings| detector.tick(now, findings));
            }
            let events = self.ledger.tick(now);
            self.emit(events);
            self.check_sources(now);
            self.check_integrations(now);
            self.check_listeners();
            let effects = self.alerts.check(&mut self.ledger, now);
            self.apply_effects(effects);
            self.check_refusal_issue(now);
        } else {
            self.alerts.postpone(now);
        }
        if self.lease.is_valid() {
            self.check_stores(now);
        }
        self.refuse_unsaved_requests();
        self.check_mutes();
        for integration in self.integrations.values_mut() {
            let mut letters = integration.alerts.clean_up(now);
            integration.retention.follow(&mut letters, now);
            self.state.next().add_later(letters);
        }
        self.forget_closed(now);
        self.state.next().add_later(self.stories.log.expire(now));
        self.complete_paced();
        self.release_bulk();
        if self.state.is_done() && (now - self.store_checked_at).abs() >= STORE_CHECK {
            // A save without changes only checks the store. Otherwise, a deleted state folder would go unnoticed.
            self.store_checked_at = now;
            self.state.next().request();
        }
    }

    /// Applies a finding about the router itself. `key` is without the shard.
    fn report_own(&mut self, key: IssueKey, condition: Condition) {
        self.report(self.own_key(key), condition);
    }

    /// Applies a finding that no detector has made.
    fn report(&mut self, key: IssueKey, condition: Condition) {
        let at = self.now();
        self.findings.push(Finding { key, condition, at });
        self.apply_findings();
    }

    /// Returns the errors of the stores, the oldest first.
    fn store_faults(&self) -> Vec<StoreFault> {
        let reads = self.integrations.values().filter_map(|integration| integration.read_fault.clone());
        let mut store_faults: Vec<StoreFault> =
            self.state.fault().into_iter().chain(self.bulk.fault()).chain(reads).collect();
        store_faults.sort_by_key(|fault| fault.since);
        store_faults
    }

    /// Opens and closes the issue for a failing store. If issues cannot be saved for long, they are sent without that.
    fn check_stores(&mut self, now: DateTime<Utc>) {
        if self.state.fault().is_some_and(|fault| fault.has_lasted(now)) {
            self.unsaved = Unsaved::SendNewIssues;
        }
        let is_open = self.ledger.find(&self.own_key(store_issue::key())).is_some();
        if let Some(condition) = store_issue::condition(self.store_faults(), is_open, &mut self.stores_well_since, now)
        {
            self.report_own(store_issue::key(), condition);
        }
    }

    /// Lets the bulk log delete what every integration has delivered.
    fn release_bulk(&mut self) {
        let batches = self.integrations.values().filter_map(|integration| integration.batch.as_ref());
        let least = batches.map(|batch| batch.durable_position().unwrap_or(Position::START)).min();
        if let Some(position) = least.filter(|position| *position > self.released) {
            self.released = position;
            let bulk = Arc::clone(&self.stores.bulk);
            while self.releases.try_join_next().is_some() {}
            self.releases.spawn(async move {
                if let Err(error) = bulk.release(position).await {
                    tracing::warn!(error = &error as &dyn std::error::Error, "cannot delete old logs and metrics");
                }
            });
        }
    }
}
