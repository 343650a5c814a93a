//! Removes integrations, and keeps former destinations until their calls and closes have ended.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_delivery::{RouterError, RouterErrorKind, deletions, sooner, validate_name};
use tidegate_detect::Ledger;
use tidegate_event::Name;
use tidegate_store::{Change, Space};

use super::closing::{Closing, Goal};
use super::commands::{in_time, not_found, unchanged};
use super::state::{IntegrationState, Wake};
use super::{Integrations, NextSave};
use crate::engine::effects::Effects;
use crate::engine::storage::{LineCounts, Reply};

/// What happens to the alerts in the former destination of a replaced integration.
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
        if let Some(mut removed) = self.all.remove(name) {
            removed.log_dropped();
            let result =
                if removed.closing.as_ref().is_some_and(|closing| closing.is_removable(self.stores.clock.now())) {
                    Ok(())
                } else {
                    Err(RouterError::new(
                        RouterErrorKind::NotFound,
                        format!("`{name}` was removed before its alerts were closed"),
                    ))
                };
            if let Some(mut closing) = removed.closing.take() {
                closing.reply(&result);
            }
            self.retire(removed, &mut effects);
        }
        Ok(effects)
    }

    /// Returns the deletions of the records of an integration, including those that are not saved yet.
    async fn deletions(&self, name: &Name, save: &NextSave) -> Result<Vec<Change>, RouterError> {
        // A name with a slash would select the records of another integration.
        validate_name("integration", name).map_err(|_| not_found(name))?;
        let stored = in_time(deletions(&*self.stores.state, name)).await.map_err(|error| unchanged(name, error))?;
        let stored = stored.iter().map(|change| ((change.space, &change.key), true));
        let unsaved = save.unsaved.iter().map(|change| ((change.space, &change.key), change.value.is_some()));
        let exists: BTreeMap<_, _> = stored.chain(unsaved).collect();
        let deletions: Vec<_> = exists
            .into_iter()
            .filter(|(_, exists)| *exists)
            .map(|((space, key), _)| Change::delete(space, key.clone()))
            .collect();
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
    pub(in crate::engine) fn removable(&self) -> Option<Name> {
        let mut closing = self.all.iter().filter_map(|(name, state)| Some((name, state.closing.as_ref()?)));
        closing.find(|(_, closing)| closing.is_removable(self.stores.clock.now())).map(|(name, _)| name.clone())
    }

    pub(in crate::engine) fn fail_removal(&mut self, name: &Name, error: RouterError) {
        if let Some(closing) = self.all.get_mut(name).and_then(|state| state.closing.as_mut()) {
            closing.fail_removal(error, self.stores.clock.now());
        }
    }

    /// Retires the former destination of an integration. It closes its alerts if `alerts` says so, or if it has begun to.
    pub(super) fn retire_destination(
        &mut self,
        mut before: IntegrationState,
        alerts: &mut FormerAlerts,
        ledger: &Ledger,
        effects: &mut Effects,
    ) {
        let now = self.stores.clock.now();
        let caller = match alerts {
            FormerAlerts::Keep => None,
            FormerAlerts::Close(caller) => caller.take(),
        };
        let mut removal = None;
        if caller.is_some() || before.closing.is_some() {
            // These may close before the running calls end.
            let open = ledger.open().chain(before.pipeline.open_groups());
            let open = open.filter(|issue| before.alerts.has_issue(&issue.key, issue.episode)).cloned().collect();
            let closing = before.closing.get_or_insert_with(|| Closing::new(Goal::Stay, now));
            removal = closing.retire(open, now);
            caller.into_iter().for_each(|caller| closing.add_caller(caller));
        }
        if let Some(successor) = self.all.get_mut(before.integration.name()) {
            successor.closing = removal;
            successor.earlier_rejections = before.rejected();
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

    /// Moves the removals and the former destinations to their next phase. Also returns when to do so again.
    pub(in crate::engine) fn advance_closings(
        &mut self,
        ledger: &Ledger,
        next_save: u64,
        lines: LineCounts,
        now: DateTime<Utc>,
    ) -> (Effects, Wake) {
        let (mut effects, mut wake) = (Effects::default(), None);
        let mut closed = Vec::new();
        for state in self.all.values_mut().chain(&mut self.former).filter(|state| state.closing.is_some()) {
            wake = sooner(wake, state.check_drain(lines, now));
            state.check_revocation();
            if let Some(is_new) = state.start_closes(ledger.open(), next_save, now) {
                effects.needs_save = true;
                closed.extend(is_new.then(|| (state.integration.name().clone(), state.first_settings)));
            }
            wake = sooner(wake, state.check_closes(now));
            // A failure ends the wait of the callers.
            state.check_revocation();
        }
        for (name, settings) in closed {
            if self.all.get(&name).is_some_and(|state| state.first_settings == settings) {
                // These wait in the lane, and restore the alerts if the integration stays.
                self.offer_open(&name, ledger, &mut effects);
            }
        }
        self.former.iter_mut().for_each(IntegrationState::end_retirement);
        self.former.retain(IntegrationState::is_busy);
        (effects, wake)
    }
}
