//! The monitoring of the platform: one router for all tenants.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use tidegate::base::{Clock, SystemClock};
use tidegate::event::ControlPlaneEvent;
use tidegate::health::HealthReport;
use tidegate::router::{Leftover, RouterError, RouterErrorKind};
use tidegate::{Handle, Integration, IssueDetails, IssueKey, Resource, Router, Severity};
use tokio::sync::OwnedMutexGuard;
use tokio::task::JoinHandle;

use crate::programs::platform::Result;
use crate::programs::platform::console::Console;
use crate::programs::platform::integrations;
use crate::programs::platform::offer::Offer;
use crate::programs::platform::tenant::{Cluster, Database, Tenant};

pub(crate) struct Platform {
    router: Handle,
    database: Database,
    offer: Arc<Offer>,
    running: JoinHandle<Result<Leftover, RouterError>>,
}

impl Platform {
    /// Starts the router. The tenants continue with their open alerts and queues.
    ///
    /// The `operator` integration has no tenant scope, so it also receives the failures of the router and of all integrations.
    pub(crate) async fn start(
        state: &Path,
        operator: Integration,
        database: Database,
        offer: Arc<Offer>,
    ) -> Result<Self> {
        let router = Router::builder().with_state_dir(state).await?.with_detectors(tidegate::all_detectors());
        let router = router.with_integration(operator).build()?;
        let platform = Self { router: router.handle(), database, offer, running: tokio::spawn(router.run()) };
        for name in platform.database.names().await {
            for cluster in &platform.change(&name, |_| {}).await?.clusters {
                platform.monitor(cluster).await?;
            }
        }
        platform.router.finish_restore().await?;
        Ok(platform)
    }

    pub(crate) fn console(&self, allowed_origins: Vec<String>) -> Console {
        Console {
            router: self.router.clone(),
            database: self.database.clone(),
            offer: Arc::clone(&self.offer),
            allowed_origins,
        }
    }

    pub(crate) async fn remove_tenant(&self, name: &str) -> Result {
        let clusters = self.database.lock(name).await?.clusters.clone();
        for cluster in clusters {
            self.router.delete_cluster(cluster.id).await?;
        }
        let _locked = self.change(name, |tenant| tenant.integrations.clear()).await?;
        self.database.remove(name).await;
        Ok(())
    }

    pub(crate) async fn add_cluster(&self, tenant: &str, cluster: Cluster) -> Result {
        // The scope comes first, so that the tenant also gets the first metrics.
        let add = |tenant: &mut Tenant| {
            tenant.clusters.retain(|other| other.id != cluster.id);
            tenant.clusters.push(cluster.clone());
        };
        let _locked = self.change(tenant, add).await?;
        self.monitor(&cluster).await
    }

    /// Monitors a cluster whose provisioning had failed, which had turned its alerts off.
    pub(crate) async fn finish_provisioning(&self, tenant: &str, job: &str, cluster: Cluster) -> Result {
        self.notify(job, &cluster.id, ControlPlaneEvent::ClusterAvailable).await?;
        self.add_cluster(tenant, cluster).await
    }

    /// Closes the alerts of a cluster, and frees its name.
    pub(crate) async fn remove_cluster(&self, tenant: &str, id: &str) -> Result {
        self.router.delete_cluster(id).await?;
        self.change(tenant, |tenant| tenant.remove_cluster(id)).await.map(drop)
    }

    async fn monitor(&self, cluster: &Cluster) -> Result {
        if !cluster.is_provisioned() {
            return Ok(());
        }
        let add = async {
            let source = cluster.source()?;
            Ok(self.router.add_source(source.clone(), source.resources()).await?)
        };
        let issue = IssueKey::new("not-monitored", Resource::new().with_cluster(&*cluster.id));
        let added: Result = add.await;
        // An issue, so that one invalid cluster stops nothing else.
        match added {
            Ok(()) => self.router.clear(issue, "The settings are valid.").await?,
            Err(error) => {
                let details = IssueDetails::new(Severity::Error, format!("Cluster {} is not monitored", cluster.id));
                self.router.raise(issue, details.with_cause(error.to_string())).await?;
            }
        }
        Ok(())
    }

    /// Changes a tenant, and passes its integrations to the router. Returns the tenant with its lock.
    async fn change(&self, name: &str, change: impl FnOnce(&mut Tenant)) -> Result<OwnedMutexGuard<Tenant>> {
        let mut tenant = self.database.lock(name).await?;
        let before: BTreeSet<String> = tenant.integrations.keys().cloned().collect();
        change(&mut tenant);
        for id in before {
            match integrations::apply(&self.router, &self.offer, &tenant, &id).await {
                Err(error) if error.kind() == RouterErrorKind::AlertsOpen => eprintln!("{error}"),
                result => result?,
            }
        }
        Ok(tenant)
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
