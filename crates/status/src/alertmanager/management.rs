//! `/-/healthy`, `/-/ready` and `/-/reload`, for the probes and configuration reloaders that were set up for Alertmanager.

use std::sync::Arc;

use axum::http::StatusCode;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};
use axum::{Extension, Router};
use futures::future::OptionFuture;
use tidegate_router::Handle;

use crate::api::guard;
use crate::connections::Stop;
use crate::health;
use crate::monitor::Monitor;
use crate::status_page::Reload;

const HEALTHY: &str = "/-/healthy";
const READY: &str = "/-/ready";
const RELOAD: &str = "/-/reload";

/// A status code with plain text.
type Answer = (StatusCode, String);

pub(super) fn health<S: Clone + Send + Sync + 'static>(handle: Handle) -> Router<S> {
    Router::new().route(HEALTHY, get("OK")).route(READY, get(async move || ready(&handle).await))
}

pub(super) fn health_of_standby() -> Router {
    Router::new().route(HEALTHY, get("OK")).route(READY, get("OK"))
}

pub(super) fn reloads<S: Clone + Send + Sync + 'static>(monitor: Arc<Monitor>) -> Router<S> {
    let Some(function) = monitor.reload.clone() else { return Router::new() };
    let route = post(async move |stop: Option<Extension<Stop>>| reload(&function, stop).await);
    Router::new().route(RELOAD, route).route_layer(from_fn_with_state(monitor, guard))
}

async fn ready(handle: &Handle) -> Answer {
    match health::problems(handle).await.as_slice() {
        [] => (StatusCode::OK, "OK".to_owned()),
        problems => (StatusCode::SERVICE_UNAVAILABLE, problems.join("\n") + "\n"),
    }
}

async fn reload(function: &Reload, stop: Option<Extension<Stop>>) -> Answer {
    let stopped = OptionFuture::from(stop.map(|Extension(stop)| stop.wait()));
    tokio::select! {
        // A successful reload may stop this server.
        biased;
        result = function() => match result {
            Ok(()) => (StatusCode::OK, String::new()),
            Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{}\n", error.trim_end())),
        },
        Some(()) = stopped => {
            (StatusCode::SERVICE_UNAVAILABLE, "the server stops or restarts; send the request again\n".to_owned())
        }
    }
}
