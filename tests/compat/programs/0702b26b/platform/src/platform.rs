//! The monitoring of the platform: one router for all tenants.

use std::path::Path;

use tidegate::base::{Clock, SystemClock};
use tidegate::event::ControlPlaneEvent;
use tidegate::health::HealthReport;
use tidegate::router::{Leftover, RouterError, RouterErrorKind};
use tidegate::{Handle, Integration, IssueDetails, IssueKey, Resource, Router, Severity};
use tokio::task::JoinHandle;

use crate::commit_0702b26b::platform::Result;
use crate::commit_0702b26b::platform::tenant::{Cluster, Tenant};

pub(crate) struct Platform {
    router: Handle,
    running: JoinHandle<Result<Leftover, RouterError>>,
}

impl Platform {
    /// Starts the router. The tenants continue with their open alerts and queues.
    ///
    /// The `operator` integration has no tenant scope, so it also receives the failures of the router and of all integrations.
    pub(crate) async fn start(state: &Path, operator: Integration, tenants: &[&Tenant]) -> Result<Self> {
        let router = Router::builder().with_state_dir(state).await?.with_detectors(tidegate::all_detectors());
        let router = router.with_integration(operator).build()?;
        let platform = Self { router: router.handle(), running: tokio::spawn(router.run()) };
        for tenant in tenants {
            platform.add_tenant(tenant).await?;
        }
        platform.router.finish_restore().await?;
        Ok(platform)
    }

    pub(crate) async fn add_tenant(&self, tenant: &Tenant) -> Result {
        for service in &tenant.services {
            let name = tenant.integration_name(service);
            let add = async { Ok(self.router.add(tenant.integration(service)?).await?) };
            self.report(invalid_setting(&name), format!("Integration {name} cannot be configured"), add.await).await?;
        }
        for cluster in &tenant.clusters {
            self.monitor(cluster).await?;
        }
        Ok(())
    }

    pub(crate) async fn remove_tenant(&self, tenant: Tenant) -> Result {
        for cluster in &tenant.clusters {
            self.router.delete_cluster(&*cluster.id).await?;
        }
        for name in tenant.services.iter().map(|service| tenant.integration_name(service)) {
            match self.router.close_and_remove(&*name).await {
                // The tenant has revoked its key, or its service has failed for 90 s.
                Err(error) if error.kind() == RouterErrorKind::AlertsOpen => {
                    eprintln!("{error}");
                    self.router.remove(&*name).await?;
                }
                // Its settings were invalid.
                Err(error) if error.kind() == RouterErrorKind::NotFound => {}
                result => result?,
            }
            self.router.clear(invalid_setting(&name), "The tenant has left.").await?;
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

    /// Closes the alerts of a cluster, and frees its name.
    pub(crate) async fn remove_cluster(&self, tenant: &mut Tenant, id: &str) -> Result {
        self.router.delete_cluster(id).await?;
        tenant.clusters.retain(|cluster| cluster.id != id);
        self.update_scope(tenant).await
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

    /// Gives the running integrations of a tenant its present clusters.
    async fn update_scope(&self, tenant: &Tenant) -> Result {
        for integration in self.router.integrations().await? {
            if integration.subscription().tenant().is_some_and(|owner| **owner == *tenant.name) {
                let clusters = tenant.clusters.iter().map(|cluster| &*cluster.id);
                let scope = integration.subscription().clone().with_clusters(clusters);
                self.router.replace(integration.with_subscription(scope)).await?;
            }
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
