//! Closes and relabels the issues that the present configuration no longer covers as before.

use super::issues::Configured;
use super::{Engine, integrations};

impl Engine {
    pub(super) fn close_issues_of_former_listeners(&mut self) {
        let former =
            self.issues.find_open(|key| self.listeners.closing_cause(key, &self.integrations, self.is_takeover));
        self.step(|engine| engine.issues.close(former));
    }

    /// Closes the issues and groups that the configuration no longer covers, and ends a takeover.
    pub(super) fn end_takeover(&mut self) {
        self.is_takeover = false;
        self.step(|engine| engine.integrations.close_unclaimed_groups());
        let of_integrations = self.integrations.all().map(|integration| integrations::issue_key(integration.name()));
        let keys = of_integrations.chain(self.sources.issue_keys()).chain(self.log_losses.issue_keys()).collect();
        let configured = Configured { keys, resources: self.sources.resources() };
        self.history.remove(&self.issues.dropped_resources(&configured.resources), &configured.resources);
        self.step(|engine| engine.issues.close_orphans(configured));
        self.relabel();
    }

    pub(super) fn relabel(&mut self) {
        let effects = self.issues.relabel(self.is_takeover);
        if !effects.events.is_empty() {
            self.integrations.set_relabelled();
        }
        self.apply(effects);
    }
}
