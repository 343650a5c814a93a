//! Serves the manual at `/docs`.

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};

use super::{Shared, error};
use crate::response::Refusal;

/// mdBook needs inline scripts and styles. They cannot call the API or submit a form.
const POLICY: &str = "default-src 'none'; style-src 'self' 'unsafe-inline'; script-src 'self' 'unsafe-inline'; \
                      img-src 'self' data:; font-src 'self'; frame-src 'self'; form-action 'none'; base-uri 'none'; \
                      frame-ancestors 'self'";

pub(super) async fn show(State(monitor): Shared, path: Option<Path<String>>) -> Response {
    let refuse = |code, reason: &str| error(&monitor, Refusal::new(code, reason));
    let Some(manual) = &monitor.manual else {
        return refuse(
            StatusCode::NOT_FOUND,
            "the manual is not installed; copy `share` from the release archive next to the binary, and reload",
        );
    };
    let path = path.as_ref().map_or("index.html", |path| path.as_str());
    match manual.file(path).await {
        Ok(Some(content)) => {
            let headers =
                [(CONTENT_TYPE, content_type(path)), (CONTENT_SECURITY_POLICY, POLICY), (CACHE_CONTROL, "max-age=600")];
            (headers, content).into_response()
        }
        Ok(None) => refuse(StatusCode::NOT_FOUND, "the manual has no such page"),
        Err(cause) => refuse(StatusCode::INTERNAL_SERVER_ERROR, &format!("cannot read the manual: {cause}")),
    }
}

fn content_type(path: &str) -> &'static str {
    match path.rsplit('.').next().unwrap_or_default() {
        "html" => "text/html; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "json" => "application/json",
        "png" => "image/png",
        "svg" => "image/svg+xml",
        "woff2" => "font/woff2",
        _ => "text/plain; charset=utf-8",
    }
}
