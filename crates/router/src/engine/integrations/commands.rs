//! Adds and replaces integrations, and lets them deliver events again.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tidegate_delivery::{
    BatchLane, DeadLetter, Events, Gate, Integration, Record, Replay, Replayed, RouterError, RouterErrorKind,
    SavedLanes, is_group, store_error as failed,
};
use tidegate_detect::Ledger;
use tidegate_event::{Event, IssueEvent, Name};
use tidegate_store::{Change, Space, StateStore, StoreError, StoreErrorKind};

use super::Integrations;
use super::departure::FormerAlerts;
use super::state::{IntegrationState, TaskResult};
use super::unsaved::WithUnsaved;
use crate::engine::effects::Effects;
use crate::engine::issues::Latest;
use crate::stores::unique_number;

/// How long a request waits for the stores. Nothing else happens meanwhile.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

/// The save that gets the records of a new integration.
pub(in crate::engine) struct NextSave {
    pub(in crate::engine) number: u64,
    /// The earlier changes of these records that are not saved yet, such as the removal of an integration of this name.
    pub(in crate::engine) unsaved: Vec<Change>,
}

impl Integrations {
    pub(in crate::engine) async fn add(
        &mut self,
        integration: Integration,
        save: NextSave,
        latest: Latest<'_>,
    ) -> Result<Effects, RouterError> {
        integration.validate()?;
        let name = integration.name();
        if self.all.contains(name) {
            let context = format!("there is an integration `{name}` already; replace it");
            return Err(RouterError::new(RouterErrorKind::InvalidName, context));
        }
        if self.former.iter().any(|former| former.integration.name() == name) {
            let context = format!("the removed integration `{name}` still has running deliveries; add it later");
            return Err(RouterError::new(RouterErrorKind::Busy, context));
        }
        self.add_new(integration, save, &mut FormerAlerts::Keep, latest).await
    }

    async fn add_new(
        &mut self,
        integration: Integration,
        save: NextSave,
        former: &mut FormerAlerts,
        latest: Latest<'_>,
    ) -> Result<Effects, RouterError> {
        let name = integration.name().clone();
        let events = self.removed.events_for(&integration);
        let added = in_time(self.load(integration, &events, save, former, latest)).await;
        added.map_err(|error| unchanged(&name, error))
    }

    /// Adds an integration with its saved deliveries. It receives the open issues that it does not have yet.
    pub(in crate::engine) async fn load(
        &mut self,
        integration: Integration,
        events: &Events,
        save: NextSave,
        former: &mut FormerAlerts,
        latest: Latest<'_>,
    ) -> Result<Effects, StoreError> {
        let now = self.stores.clock.now();
        let name = integration.name().clone();
        let events = &*integration.view_all(events);
        // Other unsaved deletions are from the start, and an integration that is added right after it continues those records.
        let is_changed = self.all.contains(&name) || self.deleted_with.contains_key(&name);
        let state = &WithUnsaved { store: &*self.stores.state, changes: if is_changed { &save.unsaved } else { &[] } };
        let integration = SavedLanes::locate(state, integration.in_shard(self.shard.clone())).await?;
        let mut effects = Effects::default();
        let changes = &mut effects.changes;
        let (saved, singles) = if self.all.contains(&name) {
            SavedLanes::load_without_alerts(state, state.store, &integration, &self.removed, now, changes).await?
        } else {
            let (removed, is_changing) = (&mut self.removed, !save.unsaved.is_empty());
            SavedLanes::load(state, &integration, events, removed, is_changing, now, changes).await?
        };
        let SavedLanes { mut alerts, retention, letters, is_known, is_moved } = saved;
        if !is_known {
            changes.extend(alerts.set_id_salt(unique_number(&self.random, &*self.stores.clock)));
        }
        alerts.set_clock_offset(self.clock_offset);
        alerts.set_agent(self.agent.as_deref());
        let batch = BatchLane::load(state, self.stores.numbered_bulk(), &integration, now, changes).await?;
        if let Some(before) = self.all.get(&name) {
            alerts.take_waiting(&before.alerts, &integration, now);
        }
        let mut pipeline = self.unclaimed_groups.claim(&integration, &alerts, is_known, latest.ledger);
        pipeline.resume(singles);
        self.settings += 1;
        // Nothing is sent to another destination before that is saved. After a crash, it would be the old one again.
        let saved_with = match self.all.get(&name) {
            Some(before) if before.alerts.continues_as(&integration) => before.saved_with,
            _ if is_moved => save.number,
            _ => 0,
        };
        let gate = self.new_gate(&integration);
        let version = (self.settings, saved_with);
        let limits = (gate, self.lease.clone());
        let integration = IntegrationState::new(integration, version, limits, alerts, pipeline, batch, retention);
        if let Some(before) = self.insert(integration) {
            self.retire_destination(before, former, latest.ledger, &mut effects);
        }
        self.reconcile(&name, latest.ledger, &mut effects);
        self.offer_letters(&name, letters, latest, &mut effects);
        Ok(effects)
    }

    fn new_gate(&mut self, integration: &Integration) -> Gate {
        let mut gate = Gate::new(integration.profile(), integration.policy(), self.random.fork());
        if let Some(error) = integration.failure() {
            gate.failed(error, self.stores.clock.now());
        }
        gate
    }

    pub(in crate::engine) async fn replace(
        &mut self,
        integration: Integration,
        save: NextSave,
        former: &mut FormerAlerts,
        latest: Latest<'_>,
    ) -> Result<Effects, RouterError> {
        integration.validate()?;
        let integration = integration.in_shard(self.shard.clone());
        let name = integration.name().clone();
        let before = self.find(&name)?;
        let integration = integration.or_destination(before.alerts.destination().clone());
        let closes_former_key = matches!(former, FormerAlerts::Close(_)) && before.alerts.has_other_key(&integration);
        if closes_former_key || !before.alerts.continues_as(&integration) {
            return self.add_new(integration, save, former, latest).await;
        }
        let mut effects = Effects::default();
        // A running read skips the events that only the new filters select.
        before.stop_reading();
        if before.batch.is_some()
            && integration.has_batch_lane()
            && integration.subscription().has_lost_clusters(before.integration.subscription())
        {
            effects.changes.extend(before.batch.as_mut().map(BatchLane::filter_again));
        }
        if before.batch.is_some() != integration.has_batch_lane() {
            let (state, bulk) = (&*self.stores.state, self.stores.numbered_bulk());
            let batch = BatchLane::load(state, bulk, &integration, self.stores.clock.now(), &mut effects.changes);
            let batch = in_time(batch).await.map_err(|error| unchanged(&name, error))?;
            let state = self.find(&name)?;
            let former = std::mem::replace(&mut state.batch, batch);
            state.earlier_rejections += former.as_ref().map_or(0, BatchLane::rejected);
        }
        let gate = self.new_gate(&integration);
        self.settings += 1;
        if let Some(mut state) = self.take(&name) {
            let now = self.stores.clock.now();
            state.configure(integration, self.settings, gate, now);
            let open = latest.ledger.open().chain(state.pipeline.open_groups());
            let open = open.map(|issue| Arc::new(state.integration.view(issue).into_owned().into()));
            effects.changes.extend(state.alerts.hand_over(&state.integration, open, now));
            effects.add_pipeline(state.pipeline.close_dropped_groups(&state.alerts, &mut self.random, now));
            state.pipeline.configure(&state.integration, latest.ledger);
            self.insert(state);
        }
        self.reconcile(&name, latest.ledger, &mut effects);
        Ok(effects)
    }

    /// Offers the notifications that have arrived between the start and the addition of an integration.
    pub(in crate::engine) fn offer_missed(&mut self, name: &Name, notifications: &[Arc<Event>]) {
        let Some(state) = self.all.get_mut(name) else { return };
        for notification in notifications {
            state.alerts.offer(notification, self.stores.clock.now());
        }
    }

    /// Sends all open issues to an integration as new deliveries.
    pub(in crate::engine) fn retell(&mut self, name: &Name, ledger: &Ledger) -> Result<Effects, RouterError> {
        self.find(name)?;
        let mut effects = Effects::default();
        self.offer_open(name, ledger, &mut effects);
        Ok(effects)
    }

    pub(super) fn offer_open(&mut self, name: &Name, ledger: &Ledger, effects: &mut Effects) {
        let open: Vec<Arc<Event>> =
            self.open_issues(ledger).map(|issue| Arc::new(Event::from(issue.clone()))).collect();
        let salt = self.random.below(u64::MAX) | 1;
        self.offer_again(name, &open, salt, ledger, effects);
    }

    /// Delivers the dead letters again whose retry was requested.
    pub(in crate::engine) async fn redeliver(
        &mut self,
        name: &Name,
        latest: Latest<'_>,
    ) -> Result<Effects, RouterError> {
        let records = self.read_letters(name, &[]).await?;
        let mut effects = Effects::default();
        self.offer_letters(name, DeadLetter::requested(&records), latest, &mut effects);
        Ok(effects)
    }

    /// Requests a retry of all dead letters of an integration, and starts it. Also returns their number.
    pub(in crate::engine) async fn retry_letters(
        &mut self,
        name: &Name,
        save: NextSave,
        latest: Latest<'_>,
    ) -> Result<(Effects, usize), RouterError> {
        // Delivered letters must not come back.
        let records = self.read_letters(name, &save.unsaved).await?;
        let mut letters: Vec<_> = records.iter().filter_map(|(key, bytes)| DeadLetter::read(key, bytes).ok()).collect();
        letters.sort_by_key(|letter| letter.at);
        let new = letters.iter_mut().filter(|letter| letter.asked.is_none());
        let mut effects = Effects::of_changes(new.map(|letter| letter.request_retry(name, &mut self.random)));
        let count = letters.len();
        self.offer_letters(name, letters, latest, &mut effects);
        Ok((effects, count))
    }

    async fn read_letters(&mut self, name: &Name, changes: &[Change]) -> Result<Vec<(String, Bytes)>, RouterError> {
        self.find(name)?;
        let state = WithUnsaved { store: &*self.stores.state, changes };
        let records = in_time(state.load(Space::DeadLetter, &format!("{name}/"))).await;
        records.map_err(|error| failed("cannot read the dead letters", error))
    }

    /// Starts the replay that was requested for an integration, if any.
    pub(in crate::engine) async fn start_replay(&mut self, name: &Name) -> Result<(), RouterError> {
        let state = Arc::clone(&self.stores.state);
        let bulk = Arc::clone(&self.stores.bulk);
        let cursor = self.find(name)?.batch.as_ref().map(BatchLane::cursor);
        let key = Replay::key(name);
        let request = in_time(Replay::find(&*state, &key)).await;
        let request = request.map_err(|error| failed("cannot read the request to send events again", error))?;
        if let (Some(request), Some(integration)) = (request, self.all.get(name)) {
            let read = Replayed::read(request, name.clone(), state, bulk, cursor);
            integration.spawn(&mut self.tasks, async move { TaskResult::Replay(read.await) });
        }
        Ok(())
    }

    /// Delivers the events of a replay again.
    pub(super) fn replay(&mut self, name: &Name, replayed: Replayed, latest: Latest<'_>, effects: &mut Effects) {
        let Replayed { request, mut events, lines, letters } = replayed;
        // The issues may have changed since.
        let is_final = |issue: &IssueEvent| {
            let is_open_group =
                is_group(&issue.key) && self.open_issues(latest.ledger).any(|open| open.key == issue.key);
            issue.is_closed() && latest.ledger.find(&issue.key).is_none() && !is_open_group
        };
        events.retain(|event| !matches!(&**event, Event::Issue(issue) if !is_final(issue)));
        let open = self.open_issues(latest.ledger).filter(|issue| issue.at >= request.since);
        events.extend(open.map(|issue| Arc::new(Event::from(issue.clone()))));
        tracing::info!(integration = %name, events = events.len(), "sending issues and notifications again");
        let Some(integration) = self.all.get_mut(name) else { return };
        effects.changes.push(Change::delete(Space::Lane, Replay::key(name)));
        if let Some((first, end)) = lines {
            // A read at the end of the log would wait for new events.
            integration.stop_reading();
            let batch = integration.batch.as_mut();
            effects.changes.extend(batch.map(|batch| batch.rewind(first, end, request.salt)));
        }
        self.offer_again(name, &events, request.salt, latest.ledger, effects);
        self.offer_letters(name, letters, latest, effects);
    }

    pub(super) fn find(&mut self, name: &Name) -> Result<&mut IntegrationState, RouterError> {
        self.all.get_mut(name).ok_or_else(|| not_found(name))
    }

    /// Lets a new or changed integration receive the open issues that it does not have yet.
    fn reconcile(&mut self, name: &Name, ledger: &Ledger, effects: &mut Effects) {
        self.mark_for(name, ledger);
        effects.needs_save = true;
    }

    fn offer_again(&mut self, name: &Name, events: &[Arc<Event>], salt: u64, ledger: &Ledger, effects: &mut Effects) {
        let now = self.stores.clock.now();
        let Some(to) = self.get(name) else { return };
        let events: Vec<_> = events.iter().map(|event| to.view_event(event)).collect();
        if let Some(integration) = self.all.get_mut(name) {
            for event in &events {
                // The key of a group does not name its integration.
                let is_other_group = matches!(&**event, Event::Issue(issue) if is_group(&issue.key)
                    && !integration.alerts.has_issue(&issue.key, issue.episode)
                    && (!issue.is_closed() || integration.integration.excludes(event).is_some()));
                if !is_other_group {
                    integration.alerts.offer_again(event, salt, now);
                }
            }
        }
        // The lane has not seen the holds of the issues that it did not have.
        self.reconcile(name, ledger, effects);
    }

    /// Returns the last events of the open issues and groups.
    fn open_issues<'a>(&'a self, ledger: &'a Ledger) -> impl Iterator<Item = &'a IssueEvent> {
        ledger.open().chain(self.all.values().flat_map(|state| state.pipeline.open_groups()))
    }

    fn offer_letters(&mut self, name: &Name, mut letters: Vec<DeadLetter>, latest: Latest<'_>, effects: &mut Effects) {
        let now = self.stores.clock.now();
        let Some(integration) = self.all.get_mut(name) else { return };
        // Dead letters outlive their integration, and another team may have its name now.
        let foreign = letters.extract_if(.., |letter| !integration.alerts.may_receive(&letter.event));
        if let letters @ 1.. = foreign.count() {
            tracing::warn!(integration = %name, letters, "dead letters outside of its clusters and routes are not sent again");
        }
        let is_line = |letter: &DeadLetter| matches!(*letter.event, Event::Log(_) | Event::Metric(_));
        let (lines, alerts): (Vec<_>, Vec<_>) = letters.into_iter().partition(is_line);
        if let Some(batch) = &mut integration.batch {
            batch.offer_again(lines, now);
        }
        for mut letter in alerts {
            letter.event = integration.integration.view_event(&letter.event);
            let has_newer = matches!(&*letter.event, Event::Notification(one) if latest.notifications.has_newer(one));
            effects.changes.extend(integration.alerts.offer_letter(letter, has_newer, now));
            effects.needs_save = true;
        }
    }
}

/// Waits for the stores, but not for long.
pub(super) async fn in_time<T>(work: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
    let late = |_| Err(StoreError::new(StoreErrorKind::Io, "the store does not respond"));
    tokio::time::timeout(STORE_TIMEOUT, work).await.unwrap_or_else(late)
}

pub(in crate::engine) fn not_found(name: &str) -> RouterError {
    RouterError::new(RouterErrorKind::NotFound, format!("there is no integration `{name}`"))
}

pub(super) fn unchanged(name: &str, error: StoreError) -> RouterError {
    failed(format!("cannot read the state of the integration `{name}`; nothing was changed"), error)
}
