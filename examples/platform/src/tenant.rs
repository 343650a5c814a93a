//! A customer as the platform's database stores it, and the sources and integrations that follow from that.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tidegate::Integration;
use tidegate::config::{ConfigErrors, Registry};
use tidegate::serde_json::Value;
use tidegate::sinks::{cloudwatch_metrics, opsgenie, slack};
use tidegate::sources::kurrentdb::KurrentDb;

use crate::Result;

/// The tenants by name. A real platform keeps them in its database, and encrypts their settings.
#[derive(Clone, Default)]
pub(crate) struct Database(Arc<Mutex<BTreeMap<String, Tenant>>>);

#[derive(Clone, Default)]
pub(crate) struct Tenant {
    /// It has no dot.
    pub(crate) name: String,
    pub(crate) clusters: Vec<Cluster>,
    /// The settings that the tenant has entered, by the ID of the integration.
    pub(crate) integrations: BTreeMap<String, Value>,
}

#[derive(Clone)]
pub(crate) struct Cluster {
    /// Unique among all tenants.
    pub(crate) id: String,
    /// Empty until it is provisioned.
    pub(crate) nodes: Vec<String>,
    pub(crate) cores: u32,
    /// The memory of each node. KurrentDB does not report it, and `memory-usage` needs it.
    pub(crate) memory_bytes: u64,
}

impl Database {
    pub(crate) fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Tenant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes a tenant, and returns it; `None` if it does not exist.
    pub(crate) fn update(&self, name: &str, change: impl FnOnce(&mut Tenant)) -> Option<Tenant> {
        let mut tenants = self.lock();
        let tenant = tenants.get_mut(name)?;
        change(tenant);
        Some(tenant.clone())
    }
}

/// Returns the sinks that the platform offers.
fn registry() -> Registry {
    Registry::new()
        .with_registration(cloudwatch_metrics::registration())
        .with_registration(opsgenie::registration())
        .with_registration(slack::registration())
}

impl Tenant {
    pub(crate) fn integration_name(&self, id: &str) -> String {
        format!("{}.{id}", self.name)
    }

    pub(crate) fn integration(&self, id: &str, settings: &Value) -> Result<Integration, ConfigErrors> {
        let clusters = self.clusters.iter().map(|cluster| &*cluster.id);
        registry().tenant_integration(&self.integration_name(id), &self.name, clusters, settings)
    }

    /// Removes a cluster, also from the settings. An integration that has selected only this one is muted, so that it does
    /// not get all others.
    pub(crate) fn remove_cluster(&mut self, id: &str) {
        self.clusters.retain(|cluster| cluster.id != id);
        for settings in self.integrations.values_mut() {
            let Some(Value::Array(ids)) = settings.get_mut("cluster_ids") else { continue };
            if ids.extract_if(.., |other| other == id).count() > 0 && ids.is_empty() {
                settings["muted"] = true.into();
            }
        }
    }
}

impl Cluster {
    pub(crate) fn is_provisioned(&self) -> bool {
        !self.nodes.is_empty()
    }

    pub(crate) fn source(&self) -> Result<KurrentDb> {
        let source = KurrentDb::builder(&*self.id).with_name(&self.id).with_nodes(&self.nodes);
        let source = source.with_physical_cores(self.cores).with_physical_memory(self.memory_bytes);
        Ok(source.with_expected_nodes(self.nodes.len().try_into()?).build()?)
    }
}
