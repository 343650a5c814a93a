//! A customer as the platform's database stores it, and the sources and integrations that follow from that.

use std::collections::BTreeMap;
use std::sync::Arc;

use tidegate::Integration;
use tidegate::config::{ConfigErrors, Registry};
use tidegate::serde_json::Value;
use tidegate::sources::kurrentdb::KurrentDb;
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::programs::platform::Result;

/// The tenants by name. A real platform keeps them in its database, and encrypts their settings.
#[derive(Clone, Default)]
pub(crate) struct Database(Arc<Mutex<BTreeMap<String, Arc<Mutex<Tenant>>>>>);

#[derive(Default)]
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
    pub(crate) async fn names(&self) -> Vec<String> {
        self.0.lock().await.keys().cloned().collect()
    }

    pub(crate) async fn insert(&self, name: &str) {
        let tenant = Tenant { name: name.to_owned(), ..Tenant::default() };
        self.0.lock().await.entry(name.to_owned()).or_insert_with(|| Arc::new(Mutex::new(tenant)));
    }

    pub(crate) async fn remove(&self, name: &str) {
        self.0.lock().await.remove(name);
    }

    /// Locks a tenant. Keep the lock until the router has a change, so that both see the changes in the same order.
    pub(crate) async fn lock(&self, name: &str) -> Result<OwnedMutexGuard<Tenant>> {
        let tenant = self.0.lock().await.get(name).cloned().ok_or("there is no such tenant")?;
        let tenant = tenant.lock_owned().await;
        if self.0.lock().await.contains_key(name) { Ok(tenant) } else { Err("the tenant has left".into()) }
    }
}

impl Tenant {
    pub(crate) fn integration_name(&self, id: &str) -> String {
        format!("{}.{id}", self.name)
    }

    pub(crate) fn integration(
        &self,
        registry: &Registry,
        id: &str,
        settings: &Value,
    ) -> Result<Integration, ConfigErrors> {
        let clusters = self.clusters.iter().map(|cluster| &*cluster.id);
        registry.tenant_integration(&self.integration_name(id), &self.name, clusters, settings)
    }

    /// Removes a cluster, also from the settings. An integration that has selected only this one is deleted, because an empty
    /// list selects all.
    pub(crate) fn remove_cluster(&mut self, id: &str) {
        self.clusters.retain(|cluster| cluster.id != id);
        self.integrations.retain(|_, settings| match settings.get_mut("cluster_ids") {
            Some(Value::Array(ids)) if !ids.is_empty() => {
                ids.retain(|other| other != id);
                !ids.is_empty()
            }
            _ => true,
        });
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
