//! The sub-path of a request. It is local to the task, so that handlers do not have to pass it to each [`Layout`](super::Layout).

use axum::extract::{NestedPath, Request, State};
use axum::http::HeaderValue;
use axum::http::header::LOCATION;
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::Response;

use super::Shared;

tokio::task_local! {
    static SUB_PATH: SubPath;
}

#[derive(Clone)]
struct SubPath {
    /// Without a final slash.
    root: String,
    /// Whether the first page has no final slash: axum's `nest("/ops", …)` serves `/ops`, but not `/ops/`.
    is_nested: bool,
}

impl SubPath {
    fn link(&self, path: &str) -> String {
        let after_home = path.strip_prefix('/').filter(|rest| rest.is_empty() || rest.starts_with(['?', '#']));
        format!("{}{}", self.root, after_home.filter(|_| self.is_nested).unwrap_or(path))
    }
}

/// Runs a handler with the sub-path of the request, and adds that path to its redirect.
pub(super) async fn with_root(State(monitor): Shared, request: Request, next: Next) -> Response {
    let nested = request.extensions().get::<NestedPath>().map(NestedPath::as_str);
    let root = monitor.external_url.root(request.headers(), nested).to_owned();
    let is_nested = !root.is_empty() && nested.is_some_and(|path| !path.ends_with('/'));
    let sub_path = SubPath { root, is_nested };
    let mut response = SUB_PATH.scope(sub_path.clone(), next.run(request)).await;
    if let Some(location) = response.headers_mut().get_mut(LOCATION)
        && let Ok(path) = str::from_utf8(location.as_bytes())
        && path.starts_with('/')
        && let Ok(below_root) = HeaderValue::try_from(sub_path.link(path))
    {
        *location = below_root;
    }
    response
}

/// Returns the sub-path of the current request, without a final slash.
pub(super) fn root() -> String {
    link("")
}

/// Returns the path and the query of a request, without the sub-path.
pub(super) fn address(head: &Parts) -> String {
    head.uri.path_and_query().map(ToString::to_string).unwrap_or_default()
}

/// Returns `path` below the sub-path of the current request.
pub(super) fn link(path: &str) -> String {
    SUB_PATH.try_with(|sub_path| sub_path.link(path)).unwrap_or_else(|_| path.to_owned())
}
