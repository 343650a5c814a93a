use std::collections::{BTreeMap, VecDeque};

use chrono::DateTime;
use tidegate_delivery::{
    BatchLane, Events, Gate, Integration, Pipeline, Record, RemovedIntegrations, RouterError, SavedEvents, SavedGroups,
    SavedLanes, Unsaved, is_group, migrate, store_error as failed,
};
use tidegate_detect::{Ledger, Ratios};
use tidegate_event::{Cursor, Event, Name};
use tidegate_store::{Mark, Position, StoreError};
use tokio::task::JoinSet;

use super::alerts::Alerts;
use super::catalog::Catalog;
use super::detectors::Detectors;
use super::intake::closed_entry;
use super::integrations::IntegrationState;
use super::links::Links;
use super::listeners::Listeners;
use super::mutes::Mutes;
use super::pace::Pace;
use super::shard::Shard;
use super::store_issue::Store;
use super::stories::Stories;
use super::suspension::Suspension;
use super::writer::Writer;
use super::{Engine, SourceState};
use crate::stores::{Stores, number_of};
use crate::{Handle, RouterBuilder};

impl Engine {
    /// Restores the saved state and adds the integrations.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub(crate) async fn start(parts: RouterBuilder, handle: Handle) -> Result<Self, RouterError> {
        let RouterBuilder { bulk, state, clock, mut random, integrations, .. } = parts;
        let bulk_number = number_of(&*bulk, &random, &*clock).await;
        let bulk_number = bulk_number.map_err(|error| failed("cannot read the log of logs and metrics", error))?;
        let stores = Stores { bulk, bulk_number, state, clock };
        if let Some(journal) = parts.journal {
            let now = stores.clock.now();
            migrate(&*journal, &stores.state, &integrations, random.fork(), now).await?;
        }
        let catalog = Catalog::find(&*stores.state, Catalog::KEY).await;
        let catalog = catalog.map_err(|error| failed("cannot read the catalog", error))?.unwrap_or_default();
        let mutes = Mutes::load(&*stores.state, parts.mute_windows).await;
        let mutes = mutes.map_err(|error| failed("cannot read the mutes", error))?;
        let mut ledger = Ledger::new(random.fork());
        ledger.set_steady_issues(parts.has_steady_issues);
        // Before the issues, because each call reads all of them.
        for (resource, why) in &catalog.retired {
            ledger.retire(resource, why, stores.clock.now());
        }
        let mut saved =
            SavedEvents::load(&*stores.state).await.map_err(|error| failed("cannot read the open issues", error))?;
        let issues = saved.events.values().filter_map(|event| match &**event {
            Event::Issue(issue) if !issue.is_closed() && !is_group(&issue.key) => Some((**issue).clone()),
            _ => None,
        });
        ledger.restore(issues);
        let groups = SavedGroups::load(&*stores.state, &saved.events).await;
        let mut groups = groups.map_err(|error| failed("cannot read the groups", error))?;
        let mut engine = Self {
            pipeline: Pipeline::new(parts.inhibit_rules, &ledger, random.fork()).with_saved(&mut groups),
            shard: Shard::new(parts.shard.as_deref(), &ledger),
            ledger,
            random,
            stories: Stories::load(&*stores.state, &saved.events)
                .await
                .map_err(|error| failed("cannot read the stories", error))?,
            stores,
            detectors: Detectors::new(parts.detectors),
            ratios: Ratios::standard(),
            readings: parts.readings,
            findings: Vec::new(),
            notifications: std::mem::take(&mut saved.notifications),
            catalog,
            closed: VecDeque::new(),
            sources: parts.sources,
            integrations: BTreeMap::new(),
            links: Links { guide: parts.guide, external_url: parts.external_url },
            listeners: Listeners::default(),
            handle,
            acknowledgement_timeout: parts.acknowledgement_timeout,
            mutes,
            unsaved_requests: VecDeque::new(),
            alerts: Alerts::new(parts.alerts),
            alerts_refused_at: None,
            settings: 0,
            removed_integrations: RemovedIntegrations::default(),
            former_calls: BTreeMap::new(),
            tasks: JoinSet::new(),
            sink_runtime: parts.sink_runtime,
            releases: JoinSet::new(),
            state: Writer::new(if parts.shard.is_some() { Store::SharedState } else { Store::State }),
            bulk: Writer::new(Store::Bulk),
            pace: Pace::default(),
            reserve: parts.reserve,
            drops_lines: false,
            unsaved: Unsaved::Wait,
            stores_well_since: None,
            store_checked_at: DateTime::UNIX_EPOCH,
            released: Position::START,
            refused: 0,
            is_stopping: false,
            lease: parts.lease,
            suspension: Suspension::default(),
            is_takeover: parts.is_takeover,
            unclaimed_groups: groups,
        };
        engine.restore_state(&saved).await.map_err(|error| failed("cannot read the open issues", error))?;
        engine.restore_integrations(integrations, &saved.events).await?;
        engine.close_detector_issues();
        if engine.is_takeover {
            engine.keep_orphans();
        } else {
            engine.close_orphans();
        }
        engine.restore_source_issues();
        engine.show_open_issues(|_| true);
        Ok(engine)
    }

    /// Adds the integrations, and starts the replays that were requested.
    async fn restore_integrations(
        &mut self,
        integrations: Vec<Integration>,
        events: &Events,
    ) -> Result<(), RouterError> {
        let mut deletions = Vec::new();
        let removed = RemovedIntegrations::find(&*self.stores.state, &integrations, events, &mut deletions).await;
        self.removed_integrations = removed.map_err(|error| failed("cannot read old integrations", error))?;
        if !self.is_takeover {
            self.state.next().add_later(deletions);
        }
        self.check_mutes();
        for integration in integrations {
            let context = format!("cannot read the deliveries of the integration `{}`", integration.name());
            self.add_integration(integration, events).await.map_err(|error| failed(context, error))?;
        }
        let names: Vec<Name> = self.integrations.keys().cloned().collect();
        for name in &names {
            if let Err(error) = self.start_replay(name).await {
                tracing::error!(integration = %name, error = &error as &dyn std::error::Error, "cannot start a replay");
            }
        }
        Ok(())
    }

    fn restore_source_issues(&mut self) {
        for index in 0..self.sources.len() {
            let key = self.own_key(self.sources[index].issue_key());
            self.sources[index].has_issue = self.ledger.find(&key).is_some();
        }
        self.update_resting();
    }

    /// Restores the closed issues, the positions of the sources, the retired resources and the alerts.
    async fn restore_state(&mut self, saved: &SavedEvents) -> Result<(), StoreError> {
        for event in saved.events.values() {
            if let Event::Issue(issue) = &**event
                && issue.is_closed()
            {
                self.closed.push_back(closed_entry(issue));
            }
        }
        for (name, position) in saved.positions()? {
            self.restore_position(name, position.number, position.cursor);
        }
        self.closed.make_contiguous().sort_unstable_by_key(|(at, episode, _)| (*at, *episode));
        for Mark { name, number, cursor } in self.stores.bulk.marks().await? {
            let source = self.sources.iter_mut().find(|source| source.name == name);
            match source.filter(|source| self.catalog.is_shared && source.cursor.is_some()) {
                // Another machine may have continued since, with lower numbers.
                Some(source) => source.number = source.number.max(number),
                None => self.restore_position(&name, number, cursor),
            }
        }
        if self.catalog.is_shared != self.shard.is_shared() {
            self.adopt_positions();
        }
        let has_retired_issue = self.ledger.open().any(|issue| self.ledger.is_retired(issue.key.resource()));
        for (resource, why) in self.catalog.retired.clone().into_iter().filter(|_| has_retired_issue) {
            let events = self.ledger.retire(&resource, &why, self.stores.clock.now());
            self.emit(events);
        }
        self.alerts.restore(&*self.stores.state, &self.ledger, self.stores.clock.now()).await
    }

    /// Saves the positions after an import or export, because the next start chooses between state and log by the other rule.
    fn adopt_positions(&mut self) {
        for source in &mut self.sources {
            if let Some(cursor) = source.cursor.clone() {
                source.number += 1;
                source.save_position(source.number, cursor);
            }
        }
        self.catalog.is_shared = self.shard.is_shared();
        self.save_catalog();
    }

    /// Restores a position, unless a later one is known. The state and the bulk log have one each.
    fn restore_position(&mut self, name: &str, number: u64, cursor: Cursor) {
        let is_older = |source: &&mut SourceState| *source.name == *name && number > source.number;
        if let Some(source) = self.sources.iter_mut().find(is_older) {
            source.number = number;
            source.cursor = Some(cursor);
        }
    }

    /// Adds an integration with its saved deliveries. It receives the open issues that it does not have yet.
    pub(super) async fn add_integration(
        &mut self,
        integration: Integration,
        events: &Events,
    ) -> Result<(), StoreError> {
        let now = self.now();
        let integration = integration.in_shard(self.shard.node.clone());
        let name = integration.name().clone();
        // The removal of an integration of this name may not be saved yet.
        let prefix = format!("{name}/");
        let is_changing = self.state.unsaved().any(|changes| changes.concern(&prefix));
        let state = &*self.stores.state;
        let removed_integrations = &mut self.removed_integrations;
        let mut changes = Vec::new();
        let SavedLanes { alerts, retention, letters, is_known, is_moved } =
            SavedLanes::load(state, &integration, events, removed_integrations, is_changing, now, &mut changes).await?;
        let batch = BatchLane::load(state, self.stores.numbered_bulk(), &integration, now, &mut changes).await?;
        self.state.next().add(changes);
        let pipeline = self.unclaimed_groups.claim(&integration, &alerts, is_known, &self.ledger);
        self.settings += 1;
        // Nothing is sent to another destination before that is saved. After a crash, it would be the old one again.
        let saved_with = if is_moved { self.state.number() } else { 0 };
        let gate = Gate::new(integration.sink().profile(), integration.policy(), self.random.fork());
        let version = (self.settings, saved_with);
        let limits = (gate, self.lease.clone());
        let integration = IntegrationState::new(integration, version, limits, alerts, pipeline, batch, retention);
        if let Some(mut before) = self.integrations.insert(name.clone(), integration) {
            self.retire_integration(&mut before);
        }
        self.reconcile();
        self.offer_letters(&name, letters);
        Ok(())
    }

    /// Deletes the deliveries of an integration that is removed or gets another destination. Its calls end by themselves.
    pub(super) fn retire_integration(&mut self, before: &mut IntegrationState) {
        let closed = before.pipeline.close_groups(&mut self.random, self.stores.clock.now());
        self.save_effects(closed);
        self.state.next().add(before.alerts.deletions());
        let calls = before.gate.in_flight();
        if calls > 0 {
            *self.former_calls.entry(before.integration.name().clone()).or_default() += calls;
        }
    }

    /// Lets a new or changed integration receive the open issues that it does not have yet.
    pub(super) fn reconcile(&mut self) {
        self.pipeline.mark_all(&self.ledger);
        self.state.next().request();
    }

    /// Saves the configured and the retired resources.
    pub(super) fn save_catalog(&mut self) {
        self.catalog.retired = self.retired();
        self.state.next().add([self.catalog.put(Catalog::KEY)]);
    }
}
