//! The routes with which a tenant manages its integrations. A real platform authenticates the tenant first.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use tidegate::router::{RouterError, RouterErrorKind, send_test};
use tidegate::serde_json::{self, Value, json};
use tidegate::{Handle, Integration};
use tokio::sync::OwnedMutexGuard;

use crate::programs::platform::integrations;
use crate::programs::platform::offer::Offer;
use crate::programs::platform::tenant::{Database, Tenant};

#[derive(Clone)]
pub(crate) struct Console {
    pub(crate) router: Handle,
    pub(crate) database: Database,
    pub(crate) offer: Arc<Offer>,
    /// The services for the URLs in the settings, such as `https://hooks.slack.com`. The form refuses others at once.
    pub(crate) allowed_origins: Vec<String>,
}

/// The name of the tenant, and the ID of the integration.
type Ids = Path<(String, String)>;
/// A status with the messages by key.
type Failure = (StatusCode, Json);

/// A response. The workspace does not enable axum's `json` feature, because that enables `raw_value` of `serde_json`.
struct Json(Value);

impl IntoResponse for Json {
    fn into_response(self) -> Response {
        ([(CONTENT_TYPE, "application/json")], self.0.to_string()).into_response()
    }
}

pub(crate) fn routes(console: Console) -> axum::Router {
    axum::Router::new()
        .route("/tenants/{tenant}/integrations/{id}", post(create).put(edit).delete(delete).get(show))
        .route("/tenants/{tenant}/integrations/{id}/status", get(status))
        .route("/tenants/{tenant}/integrations/{id}/test", post(test))
        .route("/tenants/{tenant}/integrations/{id}/retry", post(retry))
        .with_state(console)
}

async fn create(State(console): State<Console>, Path((tenant, id)): Ids, body: String) -> Result<StatusCode, Failure> {
    let mut tenant = console.lock(&tenant).await?;
    if tenant.integrations.contains_key(&id) {
        return Err(failure(StatusCode::CONFLICT, "the integration exists already"));
    }
    let settings = parse(&body)?;
    console.build(&tenant, &id, &settings)?;
    tenant.integrations.insert(id.clone(), settings);
    console.apply(tenant, id).await.map(|()| StatusCode::CREATED)
}

async fn edit(State(console): State<Console>, Path((tenant, id)): Ids, body: String) -> Result<(), Failure> {
    let mut tenant = console.find(&tenant, &id).await?;
    let mut settings = parse(&body)?;
    if let Some(edited) = settings.as_object_mut() {
        console.offer.keep_secrets(&tenant.integrations[&id], edited);
    }
    console.build(&tenant, &id, &settings)?;
    tenant.integrations.insert(id.clone(), settings);
    console.apply(tenant, id).await
}

async fn delete(State(console): State<Console>, Path((tenant, id)): Ids) -> Result<(), Failure> {
    let mut tenant = console.find(&tenant, &id).await?;
    tenant.integrations.remove(&id);
    console.apply(tenant, id).await
}

async fn show(State(console): State<Console>, Path((tenant, id)): Ids) -> Result<Json, Failure> {
    Ok(Json(console.offer.masked(&console.find(&tenant, &id).await?.integrations[&id])))
}

async fn status(State(console): State<Console>, Path((tenant, id)): Ids) -> Result<Json, Failure> {
    let name = console.find(&tenant, &id).await?.integration_name(&id);
    match console.router.integration_status(name).await {
        Ok(status) => Ok(Json(json!(status))),
        Err(error) if error.kind() == RouterErrorKind::NotFound => {
            Err(failure(StatusCode::CONFLICT, "the integration does not run; save its settings again"))
        }
        Err(error) => Err(router_failure(&error)),
    }
}

async fn test(State(console): State<Console>, Path((tenant, id)): Ids) -> Result<(), Failure> {
    let tenant = console.find(&tenant, &id).await?;
    let integration = console.build(&tenant, &id, &tenant.integrations[&id])?;
    drop(tenant);
    finish(async move {
        let mut outcome = Ok(());
        send_test(&integration, None, |_, result| outcome = outcome.clone().and(result)).await;
        outcome.map_err(|error| failure(StatusCode::BAD_GATEWAY, error))
    })
    .await
}

async fn retry(State(console): State<Console>, Path((tenant, id)): Ids) -> Result<Json, Failure> {
    let name = console.find(&tenant, &id).await?.integration_name(&id);
    console
        .router
        .retry_dead_letters(name)
        .await
        .map(|count| Json(count.into()))
        .map_err(|error| router_failure(&error))
}

/// Runs several steps to their end, even if the client disconnects.
async fn finish(steps: impl Future<Output = Result<(), Failure>> + Send + 'static) -> Result<(), Failure> {
    tokio::spawn(steps).await.map_err(|error| failure(StatusCode::INTERNAL_SERVER_ERROR, error))?
}

impl Console {
    async fn lock(&self, tenant: &str) -> Result<OwnedMutexGuard<Tenant>, Failure> {
        self.database.lock(tenant).await.map_err(|error| failure(StatusCode::NOT_FOUND, error))
    }

    /// Locks a tenant if it has the integration `id`.
    async fn find(&self, tenant: &str, id: &str) -> Result<OwnedMutexGuard<Tenant>, Failure> {
        let tenant = Some(self.lock(tenant).await?).filter(|tenant| tenant.integrations.contains_key(id));
        tenant.ok_or_else(|| failure(StatusCode::NOT_FOUND, "there is no such integration"))
    }

    /// Passes a change to the router, and then unlocks the tenant.
    async fn apply(self, tenant: OwnedMutexGuard<Tenant>, id: String) -> Result<(), Failure> {
        let apply = async move { integrations::apply(&self.router, &self.offer, &tenant, &id).await };
        finish(async { apply.await.map_err(|error| router_failure(&error)) }).await
    }

    fn is_allowed(&self, url: &str) -> bool {
        let mut paths = self.allowed_origins.iter().filter_map(|origin| url.strip_prefix(origin));
        paths.any(|path| path.is_empty() || path.starts_with('/'))
    }

    fn build(&self, tenant: &Tenant, id: &str, settings: &Value) -> Result<Integration, Failure> {
        let refused = self.offer.urls(settings).filter(|(_, url)| !self.is_allowed(url));
        let mut messages: BTreeMap<_, _> =
            refused.map(|(key, _)| (key.to_owned(), "this URL is not allowed".to_owned())).collect();
        match tenant.integration(&self.offer.registry, id, settings) {
            Ok(integration) if messages.is_empty() => return Ok(integration),
            Ok(_) => {}
            Err(errors) => {
                messages.extend(
                    errors.iter().map(|error| (error.key().unwrap_or_default().to_owned(), error.message().to_owned())),
                );
            }
        }
        Err((StatusCode::UNPROCESSABLE_ENTITY, Json(json!(messages))))
    }
}

fn parse(body: &str) -> Result<Value, Failure> {
    serde_json::from_str(body).map_err(|error| failure(StatusCode::BAD_REQUEST, error))
}

fn failure(status: StatusCode, message: impl std::fmt::Display) -> Failure {
    (status, Json(json!({ "": message.to_string() })))
}

fn router_failure(error: &RouterError) -> Failure {
    let status = match error.kind() {
        RouterErrorKind::NotFound => StatusCode::NOT_FOUND,
        RouterErrorKind::AlertsOpen => StatusCode::ACCEPTED,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    failure(status, error)
}
