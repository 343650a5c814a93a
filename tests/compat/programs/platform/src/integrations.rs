//! Passes the integrations in the database to the router.

use std::time::Duration;

use tidegate::router::{RouterError, RouterErrorKind};
use tidegate::{Handle, Integration, IssueDetails, IssueKey, Resource, Severity};

use crate::programs::platform::offer::Offer;
use crate::programs::platform::tenant::Tenant;

/// Adds, replaces or removes an integration of a locked tenant. Invalid settings open an issue for the operator.
///
/// After the error `AlertsOpen`, the change is applied, but the tenant must close some alerts in its service.
pub(crate) async fn apply(router: &Handle, offer: &Offer, tenant: &Tenant, id: &str) -> Result<(), RouterError> {
    let name = tenant.integration_name(id);
    let issue = IssueKey::new("invalid-setting", Resource::new().with_part(&*name));
    match tenant.integrations.get(id).map(|settings| tenant.integration(&offer.registry, id, settings)) {
        Some(Ok(integration)) => {
            router.clear(issue, "The settings are valid.").await?;
            save(router, integration).await
        }
        Some(Err(errors)) => {
            let details = IssueDetails::new(Severity::Error, format!("Integration {name} cannot be configured"));
            router.raise(issue, details.with_cause(errors.to_string())).await
        }
        None => {
            router.clear(issue, "The integration was deleted.").await?;
            remove(router, &name).await
        }
    }
}

async fn save(router: &Handle, integration: Integration) -> Result<(), RouterError> {
    match router.close_and_replace(integration.clone()).await {
        Err(error) if error.kind() == RouterErrorKind::NotFound => {}
        result => return result,
    }
    loop {
        match router.add(integration.clone()).await {
            // A deleted integration with this name still waits for a response.
            Err(error) if error.kind() == RouterErrorKind::Busy => tokio::time::sleep(Duration::from_secs(1)).await,
            result => return result,
        }
    }
}

async fn remove(router: &Handle, name: &str) -> Result<(), RouterError> {
    match router.close_and_remove(name).await {
        // The tenant has revoked its key, or its service has failed for 90 s.
        Err(error) if error.kind() == RouterErrorKind::AlertsOpen => router.remove(name).await.and(Err(error)),
        // Its settings were invalid.
        Err(error) if error.kind() == RouterErrorKind::NotFound => Ok(()),
        result => result,
    }
}
