use std::collections::BTreeSet;
use std::sync::Arc;

use askama::Template;
use axum::extract::{Request, State};
use axum::http::header::{ORIGIN, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{AppendHeaders, IntoResponse, Response};

use super::form::Form;
use super::refused::Draft;
use super::{Html, Layout, Shared, html, see, visit};
use crate::access::local::Client;
use crate::access::session;
use crate::connections::Encrypted;
use crate::intake::read_body;
use crate::monitor::Monitor;
use crate::response::Refusal;

#[derive(Template)]
#[template(path = "login.html")]
struct LoginPage {
    layout: Layout,
    /// The path of the page that is shown after the login, or the action of `form`.
    path: String,
    /// The refused form that is shown again after the login.
    form: Option<Arc<Form>>,
    /// Whether a link on another website leads here. Browsers send the session only after a reload then.
    is_foreign: bool,
    reasons: Vec<String>,
    /// The instructions for getting the token; `None` if it is in the configuration.
    advice: Option<String>,
}

impl LoginPage {
    fn new(monitor: &Monitor, path: String, form: Option<Arc<Form>>, refusal: &Refusal) -> Self {
        let advice = (!monitor.has_token()).then(|| refusal.reasons.concat());
        Self { layout: Layout::new(monitor, "Log in"), path, form, is_foreign: false, reasons: Vec::new(), advice }
    }

    fn refuse(self, code: StatusCode, reasons: Vec<String>) -> Response {
        (code, html(&Self { reasons, ..self })).into_response()
    }
}

/// Shows the login form instead of the requested page.
pub(super) fn page(monitor: &Monitor, head: &Parts, refusal: &Refusal) -> Response {
    let is_foreign = head.headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site");
    let page = LoginPage { is_foreign, ..LoginPage::new(monitor, visit::address(head), None, refusal) };
    page.refuse(StatusCode::UNAUTHORIZED, Vec::new())
}

/// Shows the login form for a form that was submitted without a session, or without the permission.
pub(super) fn before_form(monitor: &Monitor, draft: Draft, refusal: &Refusal) -> Response {
    let reasons = match refusal.code {
        StatusCode::UNAUTHORIZED => {
            vec!["Your session has ended, so nothing was changed. Log in to continue.".to_owned()]
        }
        _ => refusal.reasons.clone(),
    };
    LoginPage::new(monitor, draft.action, Some(draft.form), refusal).refuse(refusal.code, reasons)
}

/// Starts a session if the form has the right token.
pub(super) async fn log_in(State(monitor): Shared, request: Request) -> Html {
    let (head, body) = request.into_parts();
    monitor.check_origin(&head.headers)?;
    let fields = Form::parse(&read_body(body).await?);
    // A form of another origin must not lead to another website.
    let path = fields.get("path").filter(|path| is_own(path)).unwrap_or("/").to_owned();
    let form = fields.get("form").map(|form| Arc::new(Form::parse(form.as_bytes())));
    let wrong = || Refusal::new(StatusCode::UNAUTHORIZED, "Wrong token.");
    let result = if monitor.has_token() {
        monitor.logins.find(fields.text("token")).await.and_then(|token| token.ok_or_else(wrong)).map(Some)
    } else {
        // `OtherAccounts` has checked the token, and adds the cookie.
        Client::of(&head).await.check().map(|()| None)
    };
    let token = match result {
        Ok(token) => token,
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN => return Err(refusal),
        Err(refusal) => {
            let page = LoginPage::new(&monitor, path, form, &refusal);
            let Refusal { code, reasons, .. } =
                if refusal.code == StatusCode::UNAUTHORIZED { wrong() } else { refusal };
            return Ok(page.refuse(code, reasons));
        }
    };
    let path = match form {
        Some(form) => monitor.drafts.add(Draft { action: path, form }),
        None => path,
    };
    let cookie =
        token.map(|token| (SET_COOKIE, session::start(&token, monitor.now(), &visit::root(), is_https(&head))));
    Ok((AppendHeaders(cookie), see(&path)).into_response())
}

pub(super) async fn log_out(State(monitor): Shared, headers: HeaderMap) -> Html {
    monitor.check_origin(&headers)?;
    let tokens = monitor.logins.of_sessions(&headers, monitor.now()).await;
    // The session may have started before the page had a sub-path.
    let roots = BTreeSet::from([visit::root(), String::new()]);
    let mut cookies = Vec::new();
    for token in &tokens {
        cookies.extend(roots.iter().map(|root| (SET_COOKIE, session::end(token, root))));
    }
    Ok((AppendHeaders(cookies), see("/")).into_response())
}

/// Whether a path stays on this server. Browsers read `\` as `/`, and remove tabs and line breaks.
fn is_own(path: &str) -> bool {
    path.starts_with('/')
        && !path.starts_with("//")
        && path.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\')
}

/// Whether the browser uses HTTPS. The connection from a proxy can have another scheme.
fn is_https(head: &Parts) -> bool {
    if head.headers.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https") {
        return true;
    }
    match head.headers.get(ORIGIN) {
        Some(origin) => origin.as_bytes().starts_with(b"https://"),
        None => head.extensions.get::<Encrypted>().is_some(),
    }
}
