//! Adds, replaces and removes sources and integrations while the router runs.

use tidegate_delivery::MetricSelection;
use tidegate_event::Name;
use tokio::sync::mpsc;

use super::additions::Added;
use super::integrations::FormerAlerts;
use super::storage::Reply;
use super::{Engine, SourceState, integrations};
use crate::intake_queue::Input;
use crate::{Integration, RouterError, RouterErrorKind};

impl Engine {
    pub(super) async fn add_integration(&mut self, integration: Integration) -> Result<(), RouterError> {
        let save = self.next_save(integration.name());
        let effects = Box::pin(self.integrations.add(integration.clone(), save, self.issues.latest())).await?;
        self.apply(effects);
        let missed = self.additions.missed_by(integration.name(), self.issues.latest().notifications);
        self.integrations.offer_missed(integration.name(), &missed);
        self.record_integration(&integration);
        tracing::debug!(integration = %integration.name(), "added the integration");
        Ok(())
    }

    pub(super) async fn replace_integration(
        &mut self,
        integration: Integration,
        former: &mut FormerAlerts,
    ) -> Result<(), RouterError> {
        let save = self.next_save(integration.name());
        let effects =
            Box::pin(self.integrations.replace(integration.clone(), save, former, self.issues.latest())).await?;
        self.apply(effects);
        self.record_integration(&integration);
        tracing::debug!(integration = %integration.name(), "replaced the integration");
        Ok(())
    }

    /// Replaces an integration. If it has a former destination, the reply follows the closes there.
    pub(super) async fn close_and_replace(&mut self, integration: Integration, reply: Reply) {
        let mut former = FormerAlerts::Close(Some(reply));
        let result = self.replace_integration(integration, &mut former).await;
        self.follow_changes();
        if let FormerAlerts::Close(Some(reply)) = former {
            drop(reply.send(result));
        }
    }

    /// Adds or replaces integrations, up to the first failure. The error has the number of those before it.
    pub(super) async fn configure(&mut self, integrations: Vec<Integration>) -> Result<(), (usize, RouterError)> {
        for (index, integration) in integrations.into_iter().enumerate() {
            let result = if self.integrations.contains(integration.name()) {
                self.replace_integration(integration, &mut FormerAlerts::Keep).await
            } else {
                self.add_integration(integration).await
            };
            result.map_err(|error| (index, error))?;
        }
        Ok(())
    }

    fn record_integration(&mut self, integration: &Integration) {
        self.issues.set_tenant(integration.name(), integration.subscription().tenant().cloned());
        self.storage.add(self.additions.add(Added::Integration(integration.name()), integration.has_batch_lane()));
    }

    pub(super) async fn remove_integration(&mut self, name: &Name) -> Result<(), RouterError> {
        let received = self.integrations.received_by(name, self.issues.ledger());
        let mut effects = self.integrations.remove(name, &self.next_save(name)).await?;
        effects.changes.extend(
            received.iter().filter_map(|issue| self.history.record_delivery(issue, name, self.issues.ledger())),
        );
        effects.changes.extend(self.additions.remove(Added::Integration(name)));
        self.apply(effects);
        let cause = "The integration is not configured any more.";
        self.step(|engine| engine.issues.close_own(integrations::issue_key(name), cause));
        self.issues.set_tenant(name, None);
        tracing::debug!(integration = %name, "removed the integration");
        Ok(())
    }

    /// Starts a removal that closes the alerts first. The reply follows its end.
    pub(super) async fn close_and_remove(&mut self, name: &Name, reply: Reply, inbox: &mut mpsc::Receiver<Input>) {
        if !self.integrations.contains(name) {
            let result = self.remove_absent(name).await;
            self.follow_changes();
            return drop(reply.send(result));
        }
        if self.storage.has_room() {
            self.take_queued(inbox);
        }
        self.storage.flush();
        self.integrations.begin_removal(name, reply, self.storage.line_counts());
        tracing::debug!(integration = %name, "closing the alerts of the integration before its removal");
    }

    /// Deletes the state of an integration that has not returned after a restart. Without its sink, no alert can be closed.
    async fn remove_absent(&mut self, name: &Name) -> Result<(), RouterError> {
        if !self.integrations.has_absent_alerts(name) {
            self.remove_integration(name).await?;
            // Its filters are unknown, so its lines cannot be counted.
            tracing::warn!(integration = %name, "the integration was not added after the restart, so the removal drops its queue");
            return Ok(());
        }
        let effects = self.integrations.delete_letters(name, &self.next_save(name)).await?;
        self.apply(effects);
        let context = format!("`{name}` was not added after the restart; add it to close its alerts, or remove it");
        Err(RouterError::new(RouterErrorKind::AlertsOpen, context))
    }

    /// Removes an integration whose alerts are closed.
    pub(super) async fn finish_removal(&mut self, name: &Name) {
        match self.remove_integration(name).await {
            Ok(()) => self.follow_changes(),
            Err(error) => self.integrations.fail_removal(name, &error),
        }
    }

    /// Passes a change of the integrations or sources to the listeners and the sources.
    pub(super) fn follow_changes(&mut self) {
        let mut has_changed_listener = false;
        let changed = self.integrations.take_changed();
        for name in &changed {
            has_changed_listener |= self.listeners.update(name, self.integrations.get(name));
            self.issues.demand().set_selection(Some(name.clone()), self.integrations.metric_selection(name));
            has_changed_listener |= self.issues.has_own(tidegate_delivery::listener_issue(name));
        }
        self.listeners.start_and_stop();
        for name in &changed {
            self.resume_integration(name);
        }
        if has_changed_listener {
            self.close_issues_of_former_listeners();
        }
        // The selection of an integration that has not been added again is unknown.
        self.issues.demand().set_selection(None, self.additions.needs_lines().then(MetricSelection::default));
    }

    pub(super) fn add_source(&mut self, mut source: SourceState) -> Result<(), RouterError> {
        self.sources.name_added(&mut source);
        if self.sources.find(&source.name).is_some() {
            let context = format!("there is a source `{}` already; replace it, or use another name", source.name);
            return Err(RouterError::new(RouterErrorKind::InvalidName, context));
        }
        if let Some(resource) = source.resources.iter().find(|resource| self.issues.ledger().is_retired(resource)) {
            tracing::warn!(source = %source.name, %resource, "the resource is retired, so it is not monitored until it is restored");
        }
        self.storage.add(self.additions.add(Added::Source(&source.name), false));
        tracing::debug!(source = %source.name, "added the source");
        self.issues.add_resources(&source.resources);
        let has_issue = self.issues.has_own(source.issue_key());
        let name = source.name.clone();
        let number = self.sources.add(source, None, has_issue);
        if self.sources.move_positions() {
            self.storage.request_save();
        }
        self.resume_source(&name);
        self.step(|engine| engine.sources.update_resting_of(number, &engine.issues));
        self.sources.start_one(number, self.issues.demand());
        Ok(())
    }

    /// Replaces a source, or removes it if there is no `successor`.
    pub(super) async fn end_source(
        &mut self,
        name: &Name,
        successor: Option<SourceState>,
        inbox: &mut mpsc::Receiver<Input>,
    ) -> Result<(), RouterError> {
        let missing = || RouterError::new(RouterErrorKind::NotFound, format!("there is no source `{name}`"));
        let number = self.sources.find(name).ok_or_else(missing)?;
        self.sources.stop(number).await;
        // Its last inputs must not be lost, nor open an issue after the removal.
        self.take_queued(inbox);
        let is_removed = successor.is_none();
        if is_removed {
            self.sources.remove_position(name);
            self.storage.add(self.additions.remove(Added::Source(name)));
            self.storage.request_save();
        }
        self.issues.coverage_tracker().remove_source(name);
        let former = self.sources.take(number);
        self.swap_source(former.as_ref(), successor);
        if is_removed && let Some(former) = former {
            self.forget_failed_provisioning(&former.resources);
        }
        tracing::debug!(source = %name, "{} the source", if is_removed { "removed" } else { "replaced" });
        Ok(())
    }

    fn swap_source(&mut self, former: Option<&SourceState>, new: Option<SourceState>) {
        let new_key = new.as_ref().map(SourceState::issue_key);
        if let Some(key) = former.map(SourceState::issue_key).filter(|key| Some(key) != new_key.as_ref()) {
            self.step(|engine| engine.issues.close_own(key, "The source is not configured any more."));
        }
        if let Some((new, key)) = new.zip(new_key) {
            self.sources.add(new, former, self.issues.has_own(key));
        }
        let named = self.sources.resources();
        let mut dropped = self.issues.dropped_resources(&named);
        dropped.retain(|resource| former.is_some_and(|former| former.resources.contains(resource)));
        self.history.remove(&dropped, &named);
        self.step(|engine| engine.issues.change_resources(&dropped, named));
        self.issues.forget(&dropped);
        self.step(|engine| engine.sources.update_resting(&engine.issues));
        self.sources.start(self.issues.demand());
    }

    /// Ends a takeover, and the wait for the sources and integrations from before the start.
    pub(super) fn finish_restore(&mut self) {
        if self.is_takeover {
            self.storage.add(self.additions.finish());
            let dropped = self.issues.dropped_resources(&self.sources.resources());
            self.end_takeover();
            self.issues.forget(&dropped);
            self.follow_changes();
            self.close_issues_of_former_listeners();
        }
    }
}
