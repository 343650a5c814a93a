use askama::Template;
use axum::extract::{Request, State};
use axum::http::header::{LOCATION, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};

use super::{Html, Layout, Shared, html, see};
use crate::access::{self, session};
use crate::intake::read_body;
use crate::monitor::Monitor;

#[derive(Template)]
#[template(path = "login.html")]
struct LoginPage {
    layout: Layout,
    /// The path of the page that is shown after the login.
    path: String,
    /// Whether a link on another website leads here. Browsers send the session only after a reload then.
    is_foreign: bool,
    error: Option<&'static str>,
}

/// Shows the login form instead of the requested page.
pub(super) fn page(monitor: &Monitor, head: &Parts) -> Response {
    let path = head.uri.path_and_query().map(ToString::to_string).unwrap_or_default();
    let is_foreign = head.headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site");
    show(monitor, path, is_foreign, None)
}

fn show(monitor: &Monitor, path: String, is_foreign: bool, error: Option<&'static str>) -> Response {
    let layout = Layout::new(monitor, "Log in");
    (StatusCode::UNAUTHORIZED, html(&LoginPage { layout, path, is_foreign, error })).into_response()
}

/// Starts a session if the form has the right token.
pub(super) async fn log_in(State(monitor): Shared, request: Request) -> Html {
    let (head, body) = request.into_parts();
    access::check_origin(&head.headers)?;
    let body = read_body(body).await?;
    let (mut found, mut path) = (String::new(), String::new());
    for (name, value) in form_urlencoded::parse(&body) {
        match &*name {
            "token" => found = value.trim().to_owned(),
            "path" => path = value.into_owned(),
            _ => {}
        }
    }
    let Some(token) = monitor.token().await? else { return Ok(see("/")) };
    if !access::is_equal(found.as_bytes(), token.as_bytes()) {
        let error = "This is not the token of `[status]` in the configuration file.";
        return Ok(show(&monitor, path, false, Some(error)));
    }
    // A form of another origin must not lead to another website.
    let path = if is_own(&path) { path } else { "/".to_owned() };
    let cookie = session::start(&token, monitor.now(), is_https(&head.headers));
    Ok((StatusCode::SEE_OTHER, [(LOCATION, path), (SET_COOKIE, cookie)]).into_response())
}

pub(super) async fn log_out(State(monitor): Shared, headers: HeaderMap) -> Html {
    access::check_origin(&headers)?;
    let Some(token) = monitor.token().await? else { return Ok(see("/")) };
    Ok((StatusCode::SEE_OTHER, [(LOCATION, "/".to_owned()), (SET_COOKIE, session::end(&token))]).into_response())
}

/// Whether a path stays on this server. Browsers read `\` as `/`, and remove tabs and line breaks.
fn is_own(path: &str) -> bool {
    path.starts_with('/')
        && !path.starts_with("//")
        && path.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\')
}

/// Whether a proxy has received the request over HTTPS.
fn is_https(headers: &HeaderMap) -> bool {
    headers.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https")
}
