//! Version 2 of Alertmanager's API, for Prometheus, Grafana, amtool and other clients.
//!
//! The endpoints support the filters of Alertmanager 0.34. `amtool config routes test` fails on settings that
//! Alertmanager lacks, such as `min_severity` and `cluster_ids`; use `tidegate route` instead.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::http::{HeaderValue, StatusCode, Uri};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::Response;
use axum::routing::{MethodRouter, get, post};
use chrono::{DateTime, Utc};
use serde_json::{Value, json};
use tidegate_event::{Labels, time};

use crate::api::{guard, respond};
use crate::intake::Intake;
use crate::monitor::Monitor;
use crate::response::{Id, Refusal};
#[cfg(feature = "fuzzing")]
pub use posted::fuzzing::alerts as fuzz;
use query::Query;

mod alerts;
mod config;
mod json;
mod management;
pub(crate) mod posted;
mod query;
mod silences;

pub(crate) const ALERTS: &str = "/api/v2/alerts";

/// The receiver of an alert that no integration receives.
const NO_RECEIVER: &str = "(none)";

type Shared = State<Arc<Monitor>>;

/// Returns the routes for health checks and for posting alerts, and with a `monitor` all others.
pub(crate) fn service<S: Clone + Send + Sync + 'static>(
    intake: Arc<Intake>,
    monitor: Option<Arc<Monitor>>,
) -> Router<S> {
    let mut management = management::health(intake.handle.clone());
    let accept = async |State(intake): State<Arc<Intake>>, request: Request| posted::accept(&intake, request).await;
    let mut api = routes([(ALERTS, post(accept).with_state(intake))]);
    if let Some(monitor) = monitor {
        management = management.merge(management::reloads(Arc::clone(&monitor)));
        api = api.merge(queries(monitor));
    }
    api.route_layer(map_response(error_as_text)).merge(management)
}

/// Returns the routes that a standby serves itself: the health checks, and `alerts`.
pub(crate) fn of_standby(alerts: MethodRouter) -> Router {
    routes([(ALERTS, alerts)]).merge(management::health_of_standby())
}

/// Serves each path also with a slash after it, and with one before it, which comes from a base URL that ends with one.
fn routes<S: Clone + Send + Sync + 'static, const N: usize>(routes: [(&str, MethodRouter<S>); N]) -> Router<S> {
    let mut service = Router::new();
    for (path, route) in routes {
        for path in [path.to_owned(), format!("{path}/"), format!("/{path}")] {
            service = service.route(&path, route.clone());
        }
    }
    service
}

fn queries<S: Clone + Send + Sync + 'static>(monitor: Arc<Monitor>) -> Router<S> {
    let started = monitor.now();
    let alerts = async |State(monitor): Shared, uri: Uri| respond(alerts::list(&monitor, &Query::parse(&uri)?).await);
    let groups = async |State(monitor): Shared, uri: Uri| respond(alerts::groups(&monitor, &Query::parse(&uri)?).await);
    let list = async |State(monitor): Shared, uri: Uri| respond(silences::list(&monitor, &Query::parse(&uri)?).await);
    let save = async |State(monitor): Shared, body: Body| respond(silences::save(&monitor, body).await);
    let show = async |State(monitor): Shared, Id(id): Id| respond(silences::show(&monitor, &id).await);
    let expire = async |State(monitor): Shared, Id(id): Id| silences::expire(&monitor, &id).await;
    let receivers = async |State(monitor): Shared, uri: Uri| respond(receivers(&monitor, &Query::parse(&uri)?).await);
    routes([
        (ALERTS, get(alerts)),
        ("/api/v2/alerts/groups", get(groups)),
        ("/api/v2/receivers", get(receivers)),
        ("/api/v2/status", get(async move |State(monitor): Shared| respond(status(&monitor, started).await))),
        ("/api/v2/silences", get(list).post(save)),
        ("/api/v2/silence/{id}", get(show).delete(expire)),
    ])
    .route_layer(from_fn_with_state(Arc::clone(&monitor), guard))
    .with_state(monitor)
}

/// Converts an error to the form of this API: one JSON string, with 400 for all invalid requests and 500 for all failures.
pub(crate) async fn error_as_text(mut response: Response) -> Response {
    if response.extensions().get::<Refusal>().is_some() {
        *response.status_mut() = match response.status().as_u16() {
            401 | 403 | 404 => response.status(),
            429 | 500.. => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::BAD_REQUEST,
        };
    }
    as_text(response)
}

/// Converts the body of an error to one JSON string.
pub(crate) fn as_text(response: Response) -> Response {
    let (mut head, body) = response.into_parts();
    head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    let Some(refusal) = head.extensions.remove::<Refusal>() else { return Response::from_parts(head, body) };
    head.headers.remove(CONTENT_LENGTH);
    Response::from_parts(head, format!("{}\n", json!(refusal.reasons.join("; "))).into())
}

fn invalid(reason: impl std::fmt::Display) -> Refusal {
    Refusal::new(StatusCode::BAD_REQUEST, tidegate_event::text::line(&reason.to_string(), 1_000))
}

async fn receivers(monitor: &Monitor, query: &Query) -> Result<Value, Refusal> {
    let integrations = monitor.integrations().await?;
    let names = integrations.iter().map(|integration| &**integration.name()).filter(|name| query.selects([*name]));
    Ok(names.map(|name| json!({ "name": name, "labels": receiver_labels(name) })).collect())
}

/// Returns the label that Alertmanager gives each receiver.
fn receiver_labels(name: &str) -> Labels {
    [("name", name)].into_iter().collect()
}

async fn status(monitor: &Monitor, started: DateTime<Utc>) -> Result<Value, Refusal> {
    let original = config::original(&monitor.integrations().await?);
    let version = env!("CARGO_PKG_VERSION");
    Ok(json!({
        "cluster": { "status": "disabled", "peers": [] },
        "config": { "original": original },
        "uptime": time::format(started),
        "versionInfo": {
            "version": version, "branch": "tidegate", "revision": "", "buildUser": "", "buildDate": "", "goVersion": "",
        },
    }))
}
