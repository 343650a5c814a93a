//! The requests of the handle.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_delivery::{
    BatchLane, DeadLetter, Gate, Integration, Record, Replay, Replayed, RouterError, RouterErrorKind, SavedEvents,
    deletions, is_group, store_error as failed,
};
use tidegate_event::{Event, IssueEvent, Name, Resource};
use tidegate_store::{Change, Space, StoreError, StoreErrorKind};

use super::integrations::{IntegrationState, TaskResult};
use super::sink_issue::issue_key;
use super::{Engine, StoreFault};
use crate::handle::{Command, Request};
use crate::status::{IntegrationStatus, Snapshot, SourceStatus};

/// How long a request waits for the stores. Nothing else happens meanwhile.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

impl Engine {
    /// Answers a request. The caller may not wait for the answer any more.
    pub(super) async fn answer(&mut self, request: Request) {
        match request {
            Request::Change(command, reply) => {
                let result = self.execute(command).await;
                self.update_listeners();
                drop(reply.send(result));
            }
            Request::MuteEpisode(mute, reply) => self.request_episode_mute(&mute, reply),
            Request::Targets { connection, episode, reply } => drop(reply.send(self.targets(&connection, episode))),
            Request::Mute(change, reply) => self.request_mute_change(change, reply),
            Request::Acknowledgement(episodes, change, reply) => {
                self.request_acknowledgement(&episodes, &change, reply);
            }
            Request::Deliveries(reply) => {
                let all = self.integrations.iter();
                let all = all.map(|(name, state)| (name.clone(), state.pipeline.deliveries(&state.alerts)));
                drop(reply.send(all.collect()));
            }
            Request::Snapshot(reply) => drop(reply.send(self.snapshot())),
            Request::Alerts(reply) => drop(reply.send(self.alerts.list(&self.ledger))),
            Request::Rules(reply) => drop(reply.send(self.rules())),
            Request::Pause(reply) => _ = reply.send(self.pause()),
            Request::Integrations(reply) => {
                let integrations = self.integrations.values().map(|state| state.integration.clone());
                drop(reply.send(integrations.collect()));
            }
        }
    }

    /// Starts no more deliveries. Returns whether the running ones have ended.
    fn pause(&mut self) -> bool {
        self.integrations.values_mut().for_each(|integration| integration.gate.leave());
        self.former_calls.is_empty() && self.integrations.values().all(|integration| integration.gate.in_flight() == 0)
    }

    async fn execute(&mut self, command: Command) -> Result<(), RouterError> {
        match command {
            Command::Add(integration) => self.add(*integration).await,
            Command::Replace(integration) => self.replace(*integration).await,
            Command::Remove(name) => self.remove(&name).await,
            Command::Retell(name) => self.retell(&name),
            Command::Redeliver(name) => self.redeliver(&name).await,
            Command::Replay(name) => self.start_replay(&name).await,
            Command::EndTakeover => {
                if self.is_takeover {
                    self.close_orphans();
                }
                Ok(())
            }
            Command::SetMuteWindows(windows) => {
                self.mutes.set_windows(windows);
                self.check_mutes();
                Ok(())
            }
        }
    }

    fn integration(&mut self, name: &Name) -> Result<&mut IntegrationState, RouterError> {
        let missing = || RouterError::new(RouterErrorKind::NotFound, format!("there is no integration `{name}`"));
        self.integrations.get_mut(name).ok_or_else(missing)
    }

    async fn add(&mut self, integration: Integration) -> Result<(), RouterError> {
        integration.validate()?;
        let name = integration.name();
        if self.integrations.contains_key(name) {
            let context = format!("there is an integration `{name}` already; replace it");
            return Err(RouterError::new(RouterErrorKind::InvalidName, context));
        }
        if self.former_calls.contains_key(name) {
            let context = format!("the removed integration `{name}` still has running deliveries; add it later");
            return Err(RouterError::new(RouterErrorKind::Busy, context));
        }
        self.add_new(integration).await
    }

    async fn add_new(&mut self, integration: Integration) -> Result<(), RouterError> {
        let name = integration.name().clone();
        let state = Arc::clone(&self.stores.state);
        // Only the deliveries of a former integration need them.
        let saved = if self.removed_integrations.is_empty() {
            Ok(SavedEvents::default())
        } else {
            in_time(SavedEvents::load(&*state)).await
        };
        let saved = saved.map_err(|error| unchanged(&name, error))?;
        let added = in_time(self.add_integration(integration, &saved.events)).await;
        added.map_err(|error| unchanged(&name, error))
    }

    async fn replace(&mut self, integration: Integration) -> Result<(), RouterError> {
        integration.validate()?;
        let integration = integration.in_shard(self.shard.node.clone());
        let name = integration.name().clone();
        let profile = integration.sink().profile();
        let before = self.integration(&name)?;
        if before.alerts.destination() != profile.destination() {
            return self.add_new(integration).await;
        }
        if before.batch.is_some() != integration.has_batch_lane() {
            let mut changes = Vec::new();
            let state = &*self.stores.state;
            let bulk = self.stores.numbered_bulk();
            let batch = in_time(BatchLane::load(state, bulk, &integration, self.now(), &mut changes)).await;
            let batch = batch.map_err(|error| unchanged(&name, error))?;
            self.state.next().add(changes);
            self.integration(&name)?.batch = batch;
        }
        let gate = Gate::new(integration.sink().profile(), integration.policy(), self.random.fork());
        self.settings += 1;
        let settings = self.settings;
        let now = self.now();
        if let Some(state) = self.integrations.get_mut(&name) {
            state.pipeline.configure(&integration, &self.ledger);
            state.configure(integration, settings, gate, now);
        }
        self.reconcile();
        Ok(())
    }

    /// Removes an integration and its state. Its destination stays as it is.
    async fn remove(&mut self, name: &Name) -> Result<(), RouterError> {
        self.integration(name)?;
        let state = Arc::clone(&self.stores.state);
        let changes = in_time(deletions(&*state, name)).await.map_err(|error| unchanged(name, error))?;
        if let Some(mut removed) = self.integrations.remove(name) {
            self.retire_integration(&mut removed);
        }
        self.state.next().add(changes);
        let now = self.now();
        let event =
            self.ledger.close(&self.own_key(issue_key(name)), "The integration is not configured any more.", now);
        self.emit(event);
        Ok(())
    }

    /// Sends all open issues to an integration as new deliveries.
    fn retell(&mut self, name: &Name) -> Result<(), RouterError> {
        let open: Vec<Arc<Event>> = self.open_issues().map(|issue| Arc::new(Event::from(issue.clone()))).collect();
        let salt = self.random.below(u64::MAX) | 1;
        self.integration(name)?;
        self.offer_again(name, &open, salt);
        Ok(())
    }

    fn offer_again(&mut self, name: &Name, events: &[Arc<Event>], salt: u64) {
        let now = self.now();
        if let Some(integration) = self.integrations.get_mut(name) {
            for event in events {
                // The key of a group does not name its integration.
                let is_foreign = matches!(&**event, Event::Issue(issue) if is_group(&issue.key)
                    && !integration.alerts.has_issue(&issue.key, issue.episode)
                    && (!issue.is_closed() || integration.integration.excludes(event).is_some()));
                if !is_foreign {
                    integration.alerts.offer_again(event, salt, now);
                }
            }
        }
        // The lane has not seen the holds of the issues that it did not have.
        self.reconcile();
    }

    /// Returns the last events of the open issues and groups.
    fn open_issues(&self) -> impl Iterator<Item = &IssueEvent> {
        self.ledger.open().chain(self.integrations.values().flat_map(|state| state.pipeline.open_groups()))
    }

    /// Delivers the dead letters again whose retry was requested.
    async fn redeliver(&mut self, name: &Name) -> Result<(), RouterError> {
        self.integration(name)?;
        let state = Arc::clone(&self.stores.state);
        let records = in_time(state.load(Space::DeadLetter, &format!("{name}/"))).await;
        let records = records.map_err(|error| failed("cannot read the dead letters", error))?;
        self.offer_letters(name, DeadLetter::requested(&records));
        Ok(())
    }

    pub(super) fn offer_letters(&mut self, name: &Name, letters: Vec<DeadLetter>) {
        let now = self.now();
        let Some(integration) = self.integrations.get_mut(name) else { return };
        let is_line = |letter: &DeadLetter| matches!(*letter.event, Event::Log(_) | Event::Metric(_));
        let notifications = &self.notifications;
        let has_newer = |letter: &DeadLetter| match &*letter.event {
            Event::Notification(notification) => notifications.has_newer(notification),
            _ => false,
        };
        let (lines, alerts): (Vec<_>, Vec<_>) = letters.into_iter().partition(is_line);
        if let Some(batch) = &mut integration.batch {
            batch.offer_again(lines, now);
        }
        let has_alerts = !alerts.is_empty();
        let outdated = alerts.into_iter().filter_map(|letter| {
            let has_newer = has_newer(&letter);
            integration.alerts.offer_letter(letter, has_newer, now)
        });
        self.state.next().add(outdated);
        if has_alerts {
            self.state.next().request();
        }
    }

    /// Starts the replay that was requested for an integration, if any.
    pub(super) async fn start_replay(&mut self, name: &Name) -> Result<(), RouterError> {
        let state = Arc::clone(&self.stores.state);
        let bulk = Arc::clone(&self.stores.bulk);
        let cursor = self.integration(name)?.batch.as_ref().map(BatchLane::cursor);
        let key = Replay::key(name);
        let request = in_time(Replay::find(&*state, &key)).await;
        let request = request.map_err(|error| failed("cannot read the request to send events again", error))?;
        if let (Some(request), Some(integration)) = (request, self.integrations.get(name)) {
            let read = Replayed::read(request, name.clone(), state, bulk, cursor);
            integration.spawn(&mut self.tasks, async move { TaskResult::Replay(read.await) });
        }
        Ok(())
    }

    /// Delivers events again.
    pub(super) fn replay(&mut self, name: &Name, replayed: Replayed) {
        let Replayed { request, mut events, lines, letters } = replayed;
        // The issues may have changed since.
        let is_final = |issue: &IssueEvent| {
            let is_open_group = is_group(&issue.key) && self.open_issues().any(|open| open.key == issue.key);
            issue.is_closed() && self.ledger.find(&issue.key).is_none() && !is_open_group
        };
        events.retain(|event| !matches!(&**event, Event::Issue(issue) if !is_final(issue)));
        let open = self.open_issues().filter(|issue| issue.at >= request.since);
        events.extend(open.map(|issue| Arc::new(Event::from(issue.clone()))));
        tracing::info!(integration = %name, events = events.len(), "sending issues and notifications again");
        let Some(integration) = self.integrations.get_mut(name) else { return };
        let mut changes = vec![Change::delete(Space::Lane, Replay::key(name))];
        if let Some((first, end)) = lines {
            // A read at the end of the log would wait for new events.
            integration.stop_reading();
            let batch = integration.batch.as_mut();
            changes.extend(batch.map(|batch| batch.rewind(first, end, request.salt)));
        }
        self.offer_again(name, &events, request.salt);
        self.state.next().add(changes);
        self.offer_letters(name, letters);
    }

    /// Returns the retired resources with the reasons.
    pub(super) fn retired(&self) -> Vec<(Resource, String)> {
        self.ledger.retired().map(|(resource, why)| (resource.clone(), why.to_owned())).collect()
    }

    fn snapshot(&self) -> Snapshot {
        let now = self.now();
        let groups = self.integrations.values().flat_map(|state| state.pipeline.present_groups());
        let mut issues: Vec<IssueEvent> = self.ledger.open().cloned().chain(groups).collect();
        issues.sort_by(|a, b| a.key.cmp(&b.key));
        Snapshot {
            issues,
            retired: self.retired(),
            sources: self.sources.iter().map(source_status).collect(),
            integrations: self.integrations.iter().map(integration_status).collect(),
            mutes: self.mutes.list(now),
            expired_silences: self.mutes.expired(),
            inhibitions: self.pipeline.holds().inhibitions().clone(),
            store_failing: self.failure(now).map(|fault| fault.why),
            bulk_bytes: self.stores.bulk.size_bytes(),
            refused: self.refused,
            times_to_acknowledge: self.stories.times_to_acknowledge.clone(),
            times_to_resolve: self.stories.times_to_resolve.clone(),
        }
    }

    pub(super) fn failure(&self, now: DateTime<Utc>) -> Option<StoreFault> {
        self.store_faults().into_iter().find(|fault| fault.is_failure(now))
    }
}

fn source_status(source: &super::SourceState) -> SourceStatus {
    SourceStatus {
        name: source.name.clone(),
        away: source.unavailable.clone(),
        last_data_at: source.last_data_at,
        resting: *source.resting.borrow(),
        ended: source.has_ended,
    }
}

fn integration_status((name, integration): (&Name, &IntegrationState)) -> IntegrationStatus {
    let alerts = &integration.alerts;
    let batch = integration.batch.as_ref();
    let results = &integration.results;
    IntegrationStatus {
        name: name.clone(),
        health: integration.gate.health(),
        issues_waiting: alerts.waiting(),
        escalations: integration.pipeline.escalations(),
        batch_waiting: batch.map_or(0, BatchLane::waiting),
        waiting_bytes: alerts.waiting_bytes() + batch.map_or(0, BatchLane::waiting_bytes),
        delivered: results.delivered,
        rejected: results.rejected,
        lost: batch.map_or(0, BatchLane::lost),
        given_up: alerts.given_up(),
        dead_letters: integration.retention.dead_letters(),
        calls: results.calls.clone(),
        last_success: results.last_success,
        last_error: results.last_error.clone(),
    }
}

/// Waits for the stores, but not for long.
async fn in_time<T>(work: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
    let late = |_| Err(StoreError::new(StoreErrorKind::Io, "the store does not respond"));
    tokio::time::timeout(STORE_TIMEOUT, work).await.unwrap_or_else(late)
}

fn unchanged(name: &str, error: StoreError) -> RouterError {
    failed(format!("cannot read the state of the integration `{name}`; nothing was changed"), error)
}
