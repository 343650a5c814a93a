//! The routes with which a tenant manages its integrations. A real platform authenticates the tenant first.
//!
//! Each handler changes the database before it calls the router, which finishes the call if the client disconnects.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::post;
use tidegate::router::{IntegrationStatus, RouterError, RouterErrorKind, send_test};
use tidegate::serde_json::Value;
use tidegate::{Handle, Integration};

use crate::tenant::{Database, Tenant};

/// The keys with a URL in the offered sinks.
const URL_KEYS: [&str; 2] = ["endpoint", "webhook_url"];

#[derive(Clone)]
pub(crate) struct Console {
    pub(crate) router: Handle,
    pub(crate) database: Database,
    /// The only values of the [`URL_KEYS`]. With any URL, a tenant could send requests into the platform's network.
    pub(crate) allowed_urls: Vec<String>,
}

/// The name of the tenant, and the ID of the integration.
type Ids = Path<(String, String)>;
/// A status with the messages by key.
type Failure = (StatusCode, Json<BTreeMap<String, String>>);

pub(crate) fn routes(console: Console) -> axum::Router {
    axum::Router::new()
        .route("/tenants/{tenant}/integrations/{id}", post(create).put(edit).delete(delete).get(status))
        .route("/tenants/{tenant}/integrations/{id}/test", post(test))
        .route("/tenants/{tenant}/integrations/{id}/retry", post(retry))
        .with_state(console)
}

async fn create(
    State(console): State<Console>,
    Path((tenant, id)): Ids,
    Json(settings): Json<Value>,
) -> Result<StatusCode, Failure> {
    if console.find(&tenant, &id).is_ok() {
        return Err(failure(StatusCode::CONFLICT, "the integration exists already"));
    }
    let integration = console.save(&tenant, &id, settings)?;
    let result = match console.router.add(integration.clone()).await {
        // Its deletion still closes alerts. This keeps it.
        Err(error) if error.kind() == RouterErrorKind::InvalidName => {
            console.router.close_and_replace(integration).await
        }
        result => result,
    };
    if result.as_ref().is_err_and(|error| error.kind() != RouterErrorKind::AlertsOpen) {
        console.database.update(&tenant, |tenant| drop(tenant.integrations.remove(&id)));
    }
    result.map(|()| StatusCode::CREATED).map_err(|error| router_failure(&error))
}

async fn edit(
    State(console): State<Console>,
    Path((tenant, id)): Ids,
    Json(settings): Json<Value>,
) -> Result<(), Failure> {
    console.find(&tenant, &id)?;
    let integration = console.save(&tenant, &id, settings)?;
    let result = match console.router.close_and_replace(integration.clone()).await {
        // Its former settings were invalid at the start.
        Err(error) if error.kind() == RouterErrorKind::NotFound => console.router.add(integration).await,
        result => result,
    };
    result.map_err(|error| router_failure(&error))
}

async fn delete(State(console): State<Console>, Path((tenant, id)): Ids) -> Result<(), Failure> {
    let name = console.find(&tenant, &id)?.integration_name(&id);
    console.database.update(&tenant, |tenant| drop(tenant.integrations.remove(&id)));
    remove_integration(&console.router, &name).await.map_err(|error| router_failure(&error))
}

/// Removes an integration, even if it cannot close its alerts. It then returns that error.
pub(crate) async fn remove_integration(router: &Handle, name: &str) -> Result<(), RouterError> {
    match router.close_and_remove(name).await {
        // The tenant has revoked its key, or its service has failed for 90 s.
        Err(error) if error.kind() == RouterErrorKind::AlertsOpen => router.remove(name).await.and(Err(error)),
        Err(error) if error.kind() == RouterErrorKind::NotFound => Ok(()),
        result => result,
    }
}

async fn status(
    State(console): State<Console>,
    Path((tenant, id)): Ids,
) -> Result<Json<Option<IntegrationStatus>>, Failure> {
    let name = console.find(&tenant, &id)?.integration_name(&id);
    let snapshot = console.router.snapshot().await.map_err(|error| router_failure(&error))?;
    Ok(Json(snapshot.integrations.into_iter().find(|status| *status.name == name)))
}

async fn test(State(console): State<Console>, Path((tenant, id)): Ids) -> Result<(), Failure> {
    let tenant = console.find(&tenant, &id)?;
    let integration = console.build(&tenant, &id, &tenant.integrations[&id])?;
    // In a task, so that the test issue closes if the client disconnects.
    let test = tokio::spawn(async move {
        let mut outcome = Ok(());
        send_test(&integration, None, |_, result| outcome = outcome.clone().and(result)).await;
        outcome
    });
    let outcome = test.await.map_err(|error| failure(StatusCode::INTERNAL_SERVER_ERROR, error))?;
    outcome.map_err(|error| failure(StatusCode::BAD_GATEWAY, error))
}

async fn retry(State(console): State<Console>, Path((tenant, id)): Ids) -> Result<Json<usize>, Failure> {
    let name = console.find(&tenant, &id)?.integration_name(&id);
    console.router.retry_dead_letters(name).await.map(Json).map_err(|error| router_failure(&error))
}

impl Console {
    fn tenant(&self, name: &str) -> Result<Tenant, Failure> {
        self.database.lock().get(name).cloned().ok_or_else(|| failure(StatusCode::NOT_FOUND, "there is no such tenant"))
    }

    /// Returns a tenant if it has the integration `id`.
    fn find(&self, tenant: &str, id: &str) -> Result<Tenant, Failure> {
        let tenant = Some(self.tenant(tenant)?).filter(|tenant| tenant.integrations.contains_key(id));
        tenant.ok_or_else(|| failure(StatusCode::NOT_FOUND, "there is no such integration"))
    }

    /// Saves the settings if they are valid.
    fn save(&self, tenant: &str, id: &str, settings: Value) -> Result<Integration, Failure> {
        let integration = self.build(&self.tenant(tenant)?, id, &settings)?;
        self.database.update(tenant, |tenant| drop(tenant.integrations.insert(id.to_owned(), settings)));
        Ok(integration)
    }

    fn build(&self, tenant: &Tenant, id: &str, settings: &Value) -> Result<Integration, Failure> {
        let is_refused = |key: &&str| {
            settings[key].as_str().is_some_and(|url| self.allowed_urls.iter().all(|allowed| allowed != url))
        };
        let refused = URL_KEYS.into_iter().filter(is_refused);
        let mut messages: BTreeMap<_, _> =
            refused.map(|key| (key.to_owned(), "this URL is not allowed".to_owned())).collect();
        match tenant.integration(id, settings) {
            Ok(integration) if messages.is_empty() => return Ok(integration),
            Ok(_) => {}
            Err(errors) => {
                messages.extend(
                    errors.iter().map(|error| (error.key().unwrap_or_default().to_owned(), error.message().to_owned())),
                );
            }
        }
        Err((StatusCode::UNPROCESSABLE_ENTITY, Json(messages)))
    }
}

fn failure(status: StatusCode, message: impl std::fmt::Display) -> Failure {
    (status, Json([(String::new(), message.to_string())].into()))
}

fn router_failure(error: &RouterError) -> Failure {
    let status = match error.kind() {
        RouterErrorKind::NotFound => StatusCode::NOT_FOUND,
        // The change is applied, but the tenant must close some alerts in its service.
        RouterErrorKind::AlertsOpen => StatusCode::ACCEPTED,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    failure(status, error)
}
