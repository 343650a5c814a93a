//! Changes the labels that the configuration adds to issues.

use tidegate_event::{Labels, Name, Resource};

use super::Issues;
use crate::engine::effects::Effects;

impl Issues {
    pub(in crate::engine) fn set_labels(&mut self, resource: &Resource, labels: Labels) -> Effects {
        self.ledger.labels_mut().set(resource.clone(), labels);
        Effects::of_events(self.ledger.relabel(|key| key.resource().cluster == resource.cluster, self.clock.now()))
    }

    pub(in crate::engine) fn set_tenant(&mut self, integration: &Name, tenant: Option<Name>) {
        self.ledger.labels_mut().set_tenant(integration, tenant);
    }
}
