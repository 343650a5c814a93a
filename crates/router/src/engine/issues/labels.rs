//! Changes the labels that the configuration adds to issues.

use tidegate_event::internal::stated;
use tidegate_event::{IssueKey, Labels, Name, Resource};

use super::Issues;
use crate::engine::effects::Effects;

impl Issues {
    pub(in crate::engine) fn set_labels(&mut self, resource: &Resource, labels: Labels) -> Effects {
        self.ledger.labels_mut().set(resource.clone(), labels);
        Effects::of_events(self.ledger.relabel(|key| key.resource().cluster == resource.cluster, self.clock.now()))
    }

    /// Gives the open issues the configured labels. A takeover keeps those of the resources for which it has none.
    pub(in crate::engine) fn relabel(&mut self, is_takeover: bool) -> Effects {
        let labels = self.ledger.labels_mut().clone();
        let is_configured =
            |key: &IssueKey| !is_takeover || !stated(&labels.apply(key.clone())).source_labels.is_empty();
        Effects::of_events(self.ledger.relabel(is_configured, self.clock.now()))
    }

    pub(in crate::engine) fn set_tenant(&mut self, integration: &Name, tenant: Option<Name>) {
        self.ledger.labels_mut().set_tenant(integration, tenant);
    }
}
