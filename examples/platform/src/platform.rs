//! The monitoring of the platform: one router for all tenants.

use std::path::Path;

use tidegate::base::{Clock, SystemClock};
use tidegate::event::ControlPlaneEvent;
use tidegate::health::HealthReport;
use tidegate::router::{Leftover, RouterError, RouterErrorKind};
use tidegate::{Handle, Integration, IssueDetails, IssueKey, Resource, Router, Severity};
use tokio::task::JoinHandle;

use crate::Result;
use crate::console::{Console, remove_integration};
use crate::tenant::{Cluster, Database, Tenant};

const UNKNOWN_TENANT: &str = "there is no such tenant";

pub(crate) struct Platform {
    router: Handle,
    database: Database,
    running: JoinHandle<Result<Leftover, RouterError>>,
}

impl Platform {
    /// Starts the router. The tenants continue with their open alerts and queues.
    ///
    /// The `operator` integration has no tenant scope, so it also receives the failures of the router and of all integrations.
    pub(crate) async fn start(state: &Path, operator: Integration, database: Database) -> Result<Self> {
        let router = Router::builder().with_state_dir(state).await?.with_detectors(tidegate::all_detectors());
        let router = router.with_integration(operator).build()?;
        let tenants: Vec<Tenant> = database.lock().values().cloned().collect();
        let platform = Self { router: router.handle(), database, running: tokio::spawn(router.run()) };
        for tenant in tenants {
            platform.add_tenant(tenant).await?;
        }
        platform.router.finish_restore().await?;
        Ok(platform)
    }

    pub(crate) fn console(&self, allowed_urls: Vec<String>) -> Console {
        Console { router: self.router.clone(), database: self.database.clone(), allowed_urls }
    }

    pub(crate) async fn add_tenant(&self, tenant: Tenant) -> Result {
        self.database.lock().insert(tenant.name.clone(), tenant.clone());
        for (id, settings) in &tenant.integrations {
            let name = tenant.integration_name(id);
            let add = async { Ok(self.router.add(tenant.integration(id, settings)?).await?) };
            self.report(invalid_setting(&name), format!("Integration {name} cannot be configured"), add.await).await?;
        }
        for cluster in &tenant.clusters {
            self.monitor(cluster).await?;
        }
        Ok(())
    }

    pub(crate) async fn remove_tenant(&self, name: &str) -> Result {
        let tenant = self.database.lock().remove(name).ok_or(UNKNOWN_TENANT)?;
        for cluster in &tenant.clusters {
            self.router.delete_cluster(&*cluster.id).await?;
        }
        for name in tenant.integrations.keys().map(|id| tenant.integration_name(id)) {
            match remove_integration(&self.router, &name).await {
                Err(error) if error.kind() == RouterErrorKind::AlertsOpen => eprintln!("{error}"),
                result => result?,
            }
            self.router.clear(invalid_setting(&name), "The tenant has left.").await?;
        }
        Ok(())
    }

    pub(crate) async fn add_cluster(&self, tenant: &str, cluster: Cluster) -> Result {
        // The scope comes first, so that the tenant also gets the first metrics.
        self.update_scope(tenant, |tenant| {
            tenant.clusters.retain(|other| other.id != cluster.id);
            tenant.clusters.push(cluster.clone());
        })
        .await?;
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
        self.update_scope(tenant, |tenant| tenant.remove_cluster(id)).await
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
        self.report(issue, format!("Cluster {} is not monitored", cluster.id), add.await).await
    }

    /// Changes the clusters of a tenant, and passes them to its integrations.
    async fn update_scope(&self, tenant: &str, change: impl FnOnce(&mut Tenant)) -> Result {
        let tenant = self.database.update(tenant, change).ok_or(UNKNOWN_TENANT)?;
        // The invalid ones do not run.
        for integration in tenant.integrations.iter().filter_map(|(id, settings)| tenant.integration(id, settings).ok())
        {
            self.router.replace(integration).await?;
        }
        Ok(())
    }

    /// Turns an error into an issue, so that one invalid setting stops nothing else.
    async fn report(&self, issue: IssueKey, summary: String, result: Result) -> Result {
        match result {
            Ok(()) => self.router.clear(issue, "The settings are valid.").await?,
            Err(error) => {
                let details = IssueDetails::new(Severity::Error, summary).with_cause(error.to_string());
                self.router.raise(issue, details).await?;
            }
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

fn invalid_setting(integration: &str) -> IssueKey {
    IssueKey::new("invalid-setting", Resource::new().with_part(integration))
}
