//! The labels that the configuration adds to own issues.

use std::collections::BTreeMap;

use crate::internal::{configured_resource, is_own_or_raised, with_source_labels};
use crate::kind::{Kind, Part};
use crate::{IssueKey, Labels, Name, Resource};

/// The label with the tenant of a failing integration.
pub const TENANT_LABEL: &str = "tenant";

/// The labels of clusters, nodes and parts, and the tenants of integrations.
#[derive(Debug, Clone, Default)]
pub struct ResourceLabels {
    resources: BTreeMap<Resource, Labels>,
    tenants: BTreeMap<Name, Name>,
}

impl ResourceLabels {
    /// Replaces the labels of a resource.
    pub fn set(&mut self, resource: Resource, labels: Labels) {
        if labels.is_empty() {
            self.resources.remove(&resource);
        } else {
            self.resources.insert(resource, labels);
        }
    }

    /// Adds labels to those of a resource.
    pub fn add(&mut self, resource: Resource, labels: &Labels) {
        let all = merge(self.resources.get(&resource).into_iter().chain([labels]));
        self.set(resource, all);
    }

    /// Removes the labels of a resource and of its parts.
    pub fn remove(&mut self, resource: &Resource) {
        self.resources.retain(|labelled, _| !resource.covers(labelled));
    }

    /// Returns the resources with their labels.
    pub fn iter(&self) -> impl Iterator<Item = (&Resource, &Labels)> {
        self.resources.iter()
    }

    /// Sets or removes the tenant of an integration.
    pub fn set_tenant(&mut self, integration: &Name, tenant: Option<Name>) {
        self.tenants.remove(integration);
        self.tenants.extend(tenant.map(|tenant| (integration.clone(), tenant)));
    }

    /// Returns a key with the labels of its cluster, node and part. The more specific resource takes precedence.
    pub fn apply(&self, key: IssueKey) -> IssueKey {
        let is_empty = self.resources.is_empty() && self.tenants.is_empty();
        let labels = if is_empty || !is_own_or_raised(&key) { Labels::new() } else { self.of(&key) };
        with_source_labels(key, labels)
    }

    fn of(&self, key: &IssueKey) -> Labels {
        if Kind::of(key).is_some_and(|kind| kind.part == Part::Integration) {
            let tenant = key.resource().part.as_ref().and_then(|integration| self.tenants.get(integration));
            return tenant.map(|tenant| (TENANT_LABEL, tenant.clone())).into_iter().collect();
        }
        let resource = configured_resource(key).unwrap_or_else(|| key.resource().clone());
        let cluster = Resource { cluster: resource.cluster.clone(), ..Resource::new() };
        let levels = [cluster, resource.without_part(), resource];
        merge(levels.iter().filter(|level| !level.is_empty()).filter_map(|level| self.resources.get(level)))
    }
}

fn merge<'a>(all: impl Iterator<Item = &'a Labels>) -> Labels {
    all.flat_map(Labels::iter).map(|(name, value)| (name.clone(), value.clone())).collect()
}
