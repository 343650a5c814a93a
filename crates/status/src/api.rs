//! The JSON API. `assets/openapi.json` describes it.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode, Uri};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, delete, get, post};
use axum::{Extension, Router};
use chrono::{DateTime, Utc};
use serde::Serialize;
use serde::de::value::{Error, StrDeserializer};
use serde::de::{DeserializeOwned, IntoDeserializer};
use tidegate_health::internal::optional_time;

use crate::connections::Stop;
use crate::intake::{quoted, read_body};
use crate::monitor::Monitor;
use crate::response::{Id, Refusal, json};
use paging::Paging;

pub(crate) mod acknowledgements;
pub(crate) mod agents;
mod changes;
pub(crate) mod clusters;
pub(crate) mod coverage;
pub(crate) mod dead_letters;
pub(crate) mod deliveries;
pub(crate) mod integrations;
pub(crate) mod issues;
pub(crate) mod mutes;
pub(crate) mod notifications;
pub(crate) mod paging;
pub(crate) mod rules;
pub(crate) mod sources;
pub(crate) mod timeline;

const DESCRIPTION: &str = include_str!("../assets/openapi.json");

type Shared = State<Arc<Monitor>>;

/// Returns the paths with their methods.
fn routes() -> Vec<(&'static str, MethodRouter<Arc<Monitor>>)> {
    vec![
        (
            "/api/v1/issues",
            get(async |State(monitor): Shared, uri: Uri| {
                respond(issues::open(&monitor, Paging::parse_with_cluster(&uri)?).await)
            }),
        ),
        ("/api/v1/issues/{episode}", get(issue)),
        ("/api/v1/issues/{episode}/ack", post(acknowledge).delete(unacknowledge)),
        ("/api/v1/issues/{episode}/close", post(close)),
        (
            "/api/v1/clusters",
            get(async |State(monitor): Shared, uri: Uri| respond(clusters::list(&monitor, Paging::parse(&uri)?).await)),
        ),
        (
            "/api/v1/clusters/{cluster}",
            get(async |State(monitor): Shared, Id(name): Id| {
                respond(clusters::find(&monitor, Some(name.into())).await)
            }),
        ),
        (
            "/api/v1/clusters/{cluster}/timeline",
            get(async |State(monitor): Shared, Id(cluster): Id, uri: Uri| {
                respond(timeline::list(&monitor, &cluster, Paging::parse(&uri)?).await)
            }),
        ),
        (
            "/api/v1/rules",
            get(async |State(monitor): Shared, uri: Uri| respond(rules::list(&monitor, Paging::parse(&uri)?).await)),
        ),
        (
            "/api/v1/coverage",
            get(async |State(monitor): Shared, uri: Uri| respond(coverage::list(&monitor, Paging::parse(&uri)?).await)),
        ),
        (
            "/api/v1/sources",
            get(async |State(monitor): Shared, uri: Uri| respond(sources::list(&monitor, Paging::parse(&uri)?).await)),
        ),
        (
            "/api/v1/integrations",
            get(async |State(monitor): Shared, uri: Uri| {
                respond(integrations::list(&monitor, Paging::parse(&uri)?).await)
            }),
        ),
        (
            "/api/v1/integrations/{name}/test",
            post(async |State(monitor): Shared, Id(name): Id| respond(integrations::test(&monitor, &name).await)),
        ),
        (
            "/api/v1/dead-letters",
            get(async |State(monitor): Shared, uri: Uri| {
                respond(dead_letters::list(&monitor, Paging::parse(&uri)?).await)
            }),
        ),
        (
            "/api/v1/dead-letters/{id}",
            delete(async |State(monitor): Shared, Id(id): Id| {
                dead_letters::delete(&monitor, &id).await.map(|()| StatusCode::NO_CONTENT)
            }),
        ),
        (
            "/api/v1/dead-letters/{id}/retry",
            post(async |State(monitor): Shared, Id(id): Id| respond(dead_letters::retry(&monitor, &id).await)),
        ),
        ("/api/v1/mutes", get(mutes).post(mute)),
        (
            "/api/v1/mutes/{id}",
            delete(async |State(monitor): Shared, Id(id): Id| {
                mutes::end(&monitor, &id, "a client of the API").await.map(|()| StatusCode::NO_CONTENT)
            }),
        ),
        (
            "/api/v1/notifications",
            get(async |State(monitor): Shared, uri: Uri| {
                respond(notifications::list(&monitor, Paging::parse(&uri)?).await)
            }),
        ),
        (
            "/api/v1/agents",
            get(async |State(monitor): Shared, uri: Uri| respond(Ok(agents::list(&monitor, Paging::parse(&uri)?)))),
        ),
        ("/api/v1/changes", get(changes)),
        ("/api/v1/openapi.json", get(async || json(StatusCode::OK, DESCRIPTION.to_owned()))),
    ]
}

pub(crate) fn paths() -> Vec<&'static str> {
    routes().into_iter().map(|(path, _)| path).collect()
}

pub(crate) fn service<S: Clone + Send + Sync + 'static>(monitor: Arc<Monitor>) -> Router<S> {
    let service = routes().into_iter().fold(Router::new(), |service, (path, route)| service.route(path, route));
    let service = service.method_not_allowed_fallback(wrong_method);
    service.route_layer(from_fn_with_state(Arc::clone(&monitor), guard)).with_state(monitor)
}

pub(crate) async fn guard(State(monitor): Shared, request: Request, next: Next) -> Response {
    let (head, body) = request.into_parts();
    match monitor.authorize(&head).await {
        Ok(visitor) => visitor.run(next.run(Request::from_parts(head, body))).await,
        Err(refusal) => refusal.into_response(),
    }
}

async fn changes(State(monitor): Shared, stop: Option<Extension<Stop>>) -> Result<Response, Refusal> {
    changes::stream(monitor, stop.map(|Extension(stop)| stop)).await
}

async fn mutes(State(monitor): Shared, uri: Uri) -> Result<Response, Refusal> {
    respond(mutes::list(&monitor, Paging::parse(&uri)?).await)
}

async fn mute(State(monitor): Shared, body: Body) -> Result<Response, Refusal> {
    let request = serde_json::from_slice(&read_body(body).await?).map_err(|error| mutes::invalid(&error))?;
    let mute = respond(mutes::add(&monitor, request).await)?;
    Ok((StatusCode::CREATED, mute).into_response())
}

async fn issue(State(monitor): Shared, Id(episode): Id) -> Result<Response, Refusal> {
    let issue = issues::find(&monitor, &episode).await?;
    respond(issue.ok_or_else(|| unknown_issue(&episode)))
}

async fn acknowledge(State(monitor): Shared, Id(episode): Id, body: Body) -> Result<StatusCode, Refusal> {
    let invalid = |error| acknowledgements::invalid(format!("the request is not a valid acknowledgement: {error}"));
    let request = serde_json::from_slice(&read_body(body).await?).map_err(invalid)?;
    acknowledgements::add(&monitor, &episode, request).await.map(|()| StatusCode::NO_CONTENT)
}

async fn unacknowledge(State(monitor): Shared, Id(episode): Id, uri: Uri) -> Result<StatusCode, Refusal> {
    let mut author = "a client of the API".into();
    for (name, value) in form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
        if name != "author" {
            let reason = format!("unknown parameter {}; the only one is `author`", quoted(&name));
            return Err(acknowledgements::invalid(reason));
        }
        author = value;
    }
    acknowledgements::take_back(&monitor, &episode, &author).await.map(|()| StatusCode::NO_CONTENT)
}

async fn close(State(monitor): Shared, Id(episode): Id, body: Body) -> Result<StatusCode, Refusal> {
    let invalid = |error| acknowledgements::invalid(format!("the request to close the issue is invalid: {error}"));
    let request = serde_json::from_slice(&read_body(body).await?).map_err(invalid)?;
    acknowledgements::close(&monitor, &episode, request).await.map(|()| StatusCode::NO_CONTENT)
}

pub(crate) fn unknown_issue(episode: &str) -> Refusal {
    let reason = format!("there is no issue {}; issues are kept for 7 days after their end", quoted(episode));
    Refusal::new(StatusCode::NOT_FOUND, reason)
}

pub(crate) async fn wrong_method(method: Method, uri: Uri) -> Refusal {
    let reason = format!("{method} is not supported by {}; /api/v1/openapi.json lists the methods", uri.path());
    Refusal::new(StatusCode::METHOD_NOT_ALLOWED, reason)
}

pub(crate) fn respond(result: Result<impl Serialize, Refusal>) -> Result<Response, Refusal> {
    // Plain data with string keys cannot fail to serialize.
    result.map(|value| json(StatusCode::OK, serde_json::to_string(&value).unwrap_or_default() + "\n"))
}

/// Reads an ID in its JSON form; `None` if it is invalid.
pub(crate) fn deserialize_id<T: DeserializeOwned>(id: &str) -> Option<T> {
    let id: StrDeserializer<'_, Error> = id.into_deserializer();
    T::deserialize(id).ok()
}

/// Returns a text that sorts later times first.
pub(crate) fn newest_first(at: DateTime<Utc>) -> String {
    format!("{:020}", i64::MAX.saturating_sub(at.timestamp_millis()))
}
