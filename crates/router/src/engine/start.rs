//! Restores the engine from the stores.
//!
//! The state has the last event of each episode (`issue/<episode>`) and its delivered state (`<integration>/issue/<episode>`).
//! In `tidegate-delivery`, `lane/outbox/restore.rs` and `pipeline/saved.rs` read these records.
//!
//! Plans and timers are not saved: the pipeline decides on each open issue again. The time of a reminder follows from the saved
//! time of the last page, which is `Delivered::notified_at` or else `Delivered::accepted`.
//!
//! # If the process dies
//!
//! - **Before the save:** nothing was sent, and the source repeats the intake.
//! - **After the save:** the events are sent after the restart.
//! - **During a delivery, or before its outcome is saved:** the event or reminder is sent again. It has the same delivery ID
//!   unless the issue has a newer event. The delivery indicates to the sink that the destination may already have the alert.
//! - **While a reminder waits:** it is sent at its time, or at once if that time has passed. Several missed reminders become
//!   one. A rejected reminder counts as missed.
//! - **Between the save and the write to the bulk log:** the source repeats the intake, and the ledger ignores the events that
//!   it already has.
//! - **After the write to the bulk log:** the batch lane continues at its last saved position. It sends the lines of the last
//!   second again, with the same IDs: at most 10,000 lines, or one batch for each running call. If a line was waiting for a
//!   retry or a response, all lines after it are sent again.

use std::sync::Arc;

use tidegate_base::Clock;
use tidegate_delivery::{Events, Integration, RouterError, SavedEvents, migrate, store_error as failed};
use tidegate_detect::ClusterRounds;
use tidegate_event::Name;

use super::Engine;
use super::additions::Additions;
use super::clocks::Clocks;
use super::freezes::Freezes;
use super::history::History;
use super::integrations::{FormerAlerts, Integrations, NextSave, SavedDrops};
use super::issue_counts::IssueCounts;
use super::issues::Issues;
use super::listeners::Listeners;
use super::log_losses::LogLosses;
use super::mutes::Mutes;
use super::sources::Sources;
use super::storage::Storage;
use super::timers::NamedTimers;
use crate::stores::{Stores, number_of};
use crate::{Handle, RouterBuilder};

impl Engine {
    /// Restores the saved state and adds the integrations.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub(crate) async fn start(mut parts: RouterBuilder, handle: Handle) -> Result<Self, RouterError> {
        let clocks = Clocks::new(&parts.clock);
        parts.clock = Arc::clone(&clocks.machine);
        let stores = open_stores(&mut parts, Arc::clone(&clocks.steady)).await?;
        let unreadable = |error| failed("cannot read the open issues", error);
        let mut saved = SavedEvents::load(&*stores.state).await.map_err(unreadable)?;
        let converted = saved.convert_responses(&*stores.state).await.map_err(unreadable)?;
        let additions = Additions::load(&mut parts, &saved.events, &saved.notifications, clocks.steady.now()).await;
        let (additions, changes) =
            additions.map_err(|error| failed("cannot read the added sources and integrations", error))?;
        let history = History::load(&mut parts, &mut saved).await?;
        let issues = Issues::load(&mut parts, &handle, &mut saved, history.deleted()).await?;
        let (integrations, deletions) =
            Integrations::restore(&mut parts, stores.clone(), &saved.events, issues.ledger(), issues.shard()).await?;
        let mutes = Mutes::load(&*stores.state, parts.mute_windows).await;
        let is_shared = parts.shard.is_some();
        let queue = handle.intake_queue.clone();
        let mut sources =
            Sources::new(parts.sources, is_shared, queue, parts.random.fork()).with_alerts(parts.alert_source);
        let marks = stores.bulk.marks().await.map_err(unreadable)?;
        let mut storage = Storage::new(stores.clone(), parts.store_location, is_shared, parts.reserve, &handle);
        let unsaved = storage.restore_log_issues(&marks);
        sources.restore(&saved, marks, issues.was_shared()).map_err(unreadable)?;
        let saved_drops = SavedDrops::load(&*stores.state).await;
        let saved_drops = saved_drops.map_err(|error| failed("cannot read the counts of dropped events", error))?;
        let mut engine = Self {
            sources,
            log_losses: LogLosses::restore(issues.ledger(), &saved_drops, clocks.steady.now()),
            saved_drops,
            issues,
            history,
            rounds: ClusterRounds::default(),
            issue_counts: IssueCounts::default(),
            mutes: mutes.map_err(|error| failed("cannot read the mutes", error))?,
            integrations,
            listeners: Listeners::new(
                handle,
                Arc::clone(&parts.clock),
                parts.lease.clone(),
                parts.sink_runtime,
                parts.random,
            ),
            storage,
            clocks,
            lease: parts.lease,
            freezes: Freezes::default(),
            inherited: NamedTimers::default(),
            timer_slot: parts.readings.timers.clone(),
            is_takeover: parts.is_takeover || additions.is_waiting(),
            additions,
            is_volatile: parts.is_volatile,
            has_service_change: true,
        };
        engine.storage.add(converted.into_iter().chain(changes));
        let effects = engine.issues.resume(&*stores.state).await?;
        engine.apply(effects);
        let effects = engine.issues.apply_settings(parts.detector_settings);
        engine.apply(effects);
        if !engine.is_takeover {
            engine.storage.add_later(deletions);
        }
        engine.check_mutes();
        engine.load_integrations(parts.integrations, &saved.events).await?;
        let effects = engine.issues.reopen(unsaved);
        engine.storage.keep_log_issues(&effects.events);
        engine.apply(effects);
        engine.resume_issues();
        engine.resume_timers(&parts.changed_integrations);
        Ok(engine)
    }

    /// Adds the integrations, and starts the replays that were requested.
    async fn load_integrations(&mut self, integrations: Vec<Integration>, events: &Events) -> Result<(), RouterError> {
        for integration in integrations {
            let context = format!("cannot read the deliveries of the integration `{}`", integration.name());
            self.issues.set_tenant(integration.name(), integration.subscription().tenant().cloned());
            // A new destination need not wait for a save, because a restart reads it from the configuration again.
            let save = NextSave { number: 0, ..self.next_save(integration.name()) };
            let effects =
                self.integrations.load(integration, events, save, &mut FormerAlerts::Keep, self.issues.latest()).await;
            self.apply(effects.map_err(|error| failed(context, error))?);
        }
        self.integrations.end_start();
        let names: Vec<Name> = self.integrations.all().map(|integration| integration.name().clone()).collect();
        for name in &names {
            if let Err(error) = self.integrations.start_replay(name).await {
                tracing::error!(integration = %name, error = &error as &dyn std::error::Error, "cannot start a replay");
            }
        }
        Ok(())
    }

    /// Closes the issues that nothing would close now, and passes the others to their sources and detectors.
    fn resume_issues(&mut self) {
        let dropped = self.issues.dropped_resources(&self.sources.resources());
        self.step(|engine| engine.issues.close_at_start());
        if self.is_takeover {
            self.step(|engine| engine.integrations.keep_unclaimed_groups());
            self.step(|engine| engine.issues.keep_orphans(engine.sources.resources()));
            self.relabel();
        } else {
            self.end_takeover();
        }
        self.sources.restore_issues(|key| self.issues.has_own(key));
        self.step(|engine| engine.sources.update_resting(&engine.issues));
        self.issues.show_open_issues(|_| true);
        self.issues
            .restore_progress(&self.sources.names().into_iter().chain(self.additions.awaited_sources()).collect());
        if !self.additions.is_waiting() {
            self.issues.forget(&dropped);
        }
    }
}

/// Identifies the bulk log, and converts a state of format 1.
async fn open_stores(parts: &mut RouterBuilder, clock: Arc<dyn Clock>) -> Result<Stores, RouterError> {
    let (bulk, state) = (Arc::clone(&parts.bulk), Arc::clone(&parts.state));
    let bulk_number = number_of(&*bulk, &parts.random, &*clock).await;
    let bulk_number = bulk_number.map_err(|error| failed("cannot read the log of logs and metrics", error))?;
    if let Some(journal) = parts.journal.take() {
        migrate(&*journal, &state, &parts.integrations, parts.random.fork(), clock.now()).await?;
    }
    Ok(Stores { bulk, bulk_number, state, clock })
}
