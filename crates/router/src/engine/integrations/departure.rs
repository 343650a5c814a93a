//! Removes integrations, and keeps former destinations until their calls and closes have ended.

use tidegate_delivery::{RouterError, deletions, sooner, validate_name};
use tidegate_detect::Ledger;
use tidegate_event::Name;
use tidegate_store::{Change, Space};

use super::closing::Surroundings;
use super::commands::{in_time, not_found, unchanged};
use super::parties::Party;
use super::state::{IntegrationState, Wake};
use super::unsaved::WithUnsaved;
use super::{Integrations, NextSave};
use crate::engine::effects::Effects;
use crate::engine::storage::{LineCounts, Reply};

/// The treatment of the alerts in the former destination of a replaced integration.
pub(in crate::engine) enum FormerAlerts {
    Keep,
    /// The caller gets the result of the closes. The router takes it from here if there is a former destination.
    Close(Option<Reply>),
}

impl Integrations {
    /// Removes an integration and its state, or the state of one that has not returned after a restart.
    pub(in crate::engine) async fn remove(&mut self, name: &Name, save: &NextSave) -> Result<Effects, RouterError> {
        let mut effects = Effects::of_changes(self.deletions(name, save).await?);
        self.removed.remove(name);
        self.deleted_with.insert(name.clone(), save.number);
        if let Some(mut removed) = self.take(name) {
            removed.end_removal(self.stores.clock.now());
            self.retire(removed, &mut effects);
        }
        Ok(effects)
    }

    /// Returns the deletions of the records of an integration, including those that are not saved yet.
    async fn deletions(&self, name: &Name, save: &NextSave) -> Result<Vec<Change>, RouterError> {
        // A name with a slash would select the records of another integration.
        validate_name("integration", name).map_err(|_| not_found(name))?;
        let state = WithUnsaved { store: &*self.stores.state, changes: &save.unsaved };
        let deletions = in_time(deletions(&state, name)).await.map_err(|error| unchanged(name, error))?;
        if deletions.is_empty() && !self.contains(name) { Err(not_found(name)) } else { Ok(deletions) }
    }

    /// Returns whether an integration that has not returned after a restart may have open alerts.
    pub(in crate::engine) fn has_absent_alerts(&self, name: &Name) -> bool {
        self.removed.has_alerts(name)
    }

    /// Deletes only the dead letters of an integration.
    pub(in crate::engine) async fn delete_letters(&self, name: &Name, save: &NextSave) -> Result<Effects, RouterError> {
        let deletions = self.deletions(name, save).await?;
        Ok(Effects::of_changes(deletions.into_iter().filter(|change| change.space == Space::DeadLetter)))
    }

    /// Starts to close the alerts of an integration, and then to remove it.
    pub(in crate::engine) fn begin_removal(&mut self, name: &Name, caller: Reply, lines: LineCounts) {
        if let Some(state) = self.all.get_mut(name) {
            state.begin_removal(caller, lines, self.stores.clock.now());
        }
    }

    /// Returns an integration whose alerts are closed, so that it must be removed.
    ///
    /// Its last call must have ended, so that the program can add it again at once.
    pub(in crate::engine) fn removable(&self) -> Option<Name> {
        let idle = self.all.awake().flat_map(Party::states).filter(|state| state.gate.in_flight() == 0);
        let mut closing = idle.filter_map(|state| Some((state.integration.name(), state.closing.as_ref()?)));
        closing.find(|(_, closing)| closing.is_removable(self.stores.clock.now())).map(|(name, _)| name.clone())
    }

    pub(in crate::engine) fn fail_removal(&mut self, name: &Name, error: &RouterError) {
        if let Some(state) = self.all.get_mut(name) {
            state.fail_removal(error, self.stores.clock.now());
        }
    }

    /// Retires the former destination of an integration. It closes its alerts for `FormerAlerts::Close`, or during a removal.
    pub(super) fn retire_destination(
        &mut self,
        mut before: IntegrationState,
        alerts: &mut FormerAlerts,
        ledger: &Ledger,
        effects: &mut Effects,
    ) {
        let caller = match alerts {
            FormerAlerts::Keep => None,
            FormerAlerts::Close(caller) => caller.take(),
        };
        if let Some(successor) = self.all.get_mut(before.integration.name()) {
            successor.earlier_rejections = before.rejected();
            successor.retention = std::mem::take(&mut before.retention);
            if caller.is_some() || before.closing.is_some() {
                before.begin_retirement(caller, ledger, successor.saved_with, self.stores.clock.now());
            }
        }
        self.retire(before, effects);
    }

    /// Deletes the deliveries of an integration that is removed or gets another destination. Its calls end by themselves.
    fn retire(&mut self, mut before: IntegrationState, effects: &mut Effects) {
        effects.add_pipeline(before.pipeline.close_groups(&mut self.random, self.stores.clock.now()));
        effects.changes.extend(before.alerts.deletions());
        before.stop_reading();
        if before.is_busy() {
            self.former.push(before);
        }
    }

    /// Takes the next steps of the removals and the former destinations. Also returns when to do so again.
    pub(in crate::engine) fn advance_closings(&mut self, around: Surroundings<'_>) -> (Effects, Wake) {
        self.deleted_with.retain(|_, save| *save > around.saves.durable);
        let (mut effects, mut wake) = (Effects::default(), None);
        let mut closed = Vec::new();
        for Party { integrations, .. } in self.all.awake_mut() {
            for state in integrations.values_mut().filter(|state| state.closing.is_some()) {
                let progress = state.advance_closing(around);
                wake = sooner(wake, progress.wake);
                if progress.has_listed_closes {
                    closed.push(state.integration.name().clone());
                }
            }
        }
        for name in closed {
            // These wait in the lane, and restore the alerts if the integration stays.
            self.offer_open(&name, around.ledger, &mut effects);
        }
        for former in &mut self.former {
            let progress = former.advance_closing(around);
            wake = sooner(wake, progress.wake);
            effects.needs_save |= progress.has_listed_closes;
        }
        self.former.retain(IntegrationState::is_busy);
        (effects, wake)
    }
}
