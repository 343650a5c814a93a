//! The monitoring of the platform: one router for all tenants.

use std::path::Path;

use tidegate::base::{Clock, SystemClock};
use tidegate::event::ControlPlaneEvent;
use tidegate::health::HealthReport;
use tidegate::router::{Leftover, RouterError};
use tidegate::{Handle, Router};
use tokio::task::JoinHandle;

use crate::commit_367728cf::Result;
use crate::commit_367728cf::tenant::{Cluster, Tenant};

pub(crate) struct Platform {
    router: Handle,
    running: JoinHandle<Result<Leftover, RouterError>>,
}

impl Platform {
    /// Starts the router. The tenants continue with their open alerts and queues.
    pub(crate) async fn start(state: &Path, tenants: &[&Tenant]) -> Result<Self> {
        let router =
            Router::builder().with_state_dir(state).await?.with_detectors(tidegate::all_detectors()).build()?;
        let platform = Self { router: router.handle(), running: tokio::spawn(router.run()) };
        for tenant in tenants {
            platform.add_tenant(tenant).await?;
        }
        platform.router.finish_restore().await?;
        Ok(platform)
    }

    pub(crate) async fn add_tenant(&self, tenant: &Tenant) -> Result {
        for integration in tenant.integrations()? {
            self.router.add(integration).await?;
        }
        for cluster in &tenant.clusters {
            self.monitor(cluster).await?;
        }
        Ok(())
    }

    pub(crate) async fn remove_tenant(&self, tenant: Tenant) -> Result {
        for integration in tenant.integrations()? {
            // The alerts cannot close if the tenant has revoked its key.
            if self.router.close_and_remove(integration.name().clone()).await.is_err() {
                self.router.remove(integration.name().clone()).await?;
            }
        }
        for cluster in tenant.clusters.into_iter().filter(Cluster::is_provisioned) {
            self.router.remove_source(cluster.id).await?;
        }
        Ok(())
    }

    pub(crate) async fn add_cluster(&self, tenant: &mut Tenant, cluster: Cluster) -> Result {
        tenant.clusters.push(cluster);
        // The scope comes first, so that the tenant also gets the first metrics.
        self.update_scope(tenant).await?;
        self.monitor(&tenant.clusters[tenant.clusters.len() - 1]).await
    }

    /// Monitors a cluster whose provisioning had failed, which had turned its alerts off.
    pub(crate) async fn finish_provisioning(&self, tenant: &mut Tenant, job: &str, cluster: Cluster) -> Result {
        self.notify(job, &cluster.id, ControlPlaneEvent::ClusterAvailable).await?;
        tenant.clusters.retain(|other| other.id != cluster.id);
        self.add_cluster(tenant, cluster).await
    }

    /// Stops monitoring a cluster, which closes its alerts.
    pub(crate) async fn remove_cluster(&self, tenant: &mut Tenant, id: &str) -> Result {
        if tenant.clusters.iter().any(|cluster| cluster.id == id && cluster.is_provisioned()) {
            self.router.remove_source(id).await?;
        }
        tenant.clusters.retain(|cluster| cluster.id != id);
        self.update_scope(tenant).await
    }

    async fn monitor(&self, cluster: &Cluster) -> Result {
        if cluster.is_provisioned() {
            let source = cluster.source()?;
            self.router.add_source(source.clone(), source.resources()).await?;
        }
        Ok(())
    }

    async fn update_scope(&self, tenant: &Tenant) -> Result {
        for integration in tenant.integrations()? {
            self.router.replace(integration).await?;
        }
        Ok(())
    }

    /// Notifies the owner of a cluster. A repeated call with the same `job` notifies once.
    pub(crate) async fn notify(&self, job: &str, cluster: &str, event: ControlPlaneEvent) -> Result {
        Ok(self.router.publish(event.signals(event.notification(job, cluster, SystemClock::new().now()))).await?)
    }

    pub(crate) async fn health(&self, cluster: &str) -> Result<HealthReport> {
        Ok(HealthReport::of_cluster(&self.router, cluster).await?)
    }

    pub(crate) async fn stop(self) -> Result {
        self.router.stop();
        Ok(self.running.await??.into_result()?)
    }
}
