//! The status page: plain HTML, which also works without JavaScript.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderValue, Method, StatusCode, Uri};
use axum::middleware::{Next, from_fn_with_state, map_response, map_response_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use tidegate_event::Name;

use crate::api::paging::{Page, Paging};
use crate::api::{self, dead_letters, integrations, notifications};
use crate::intake::read_body;
use crate::monitor::Monitor;
use crate::response::{Id, Refusal};
use crate::{AgentRole, AgentStatus};
use form::Form;
use layout::Layout;
use mutes::Muted;
use refused::Draft;

mod acknowledgements;
mod capacity;
mod chart;
mod clusters;
mod coverage;
mod docs;
mod form;
mod history;
mod issue;
pub(crate) mod layout;
mod list;
mod login;
mod logs;
mod maintenance;
mod markers;
mod mutes;
mod preview;
pub(crate) mod refused;
mod rules;
mod selection;
mod timeline;
mod visit;

/// Only files of this server are loaded, and no script or style in the page itself runs. Other pages cannot embed it.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; \
                      connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
/// The number of items on a page.
const ITEMS: usize = 50;
const DEAD_LETTERS: &str = "/integrations#dead-letters";

type Shared = State<Arc<Monitor>>;
type Html = Result<Response, Refusal>;

#[derive(Template)]
#[template(path = "integrations.html")]
struct IntegrationsPage {
    layout: Layout,
    integrations: Vec<integrations::Integration>,
    routing: Option<tidegate_router::routing::Overview>,
    letters: Result<Page<dead_letters::DeadLetter>, Refusal>,
    /// The result of a test.
    tested: Option<Result<Name, Refusal>>,
}

#[derive(Template)]
#[template(path = "notifications.html")]
struct NotificationsPage {
    layout: Layout,
    notifications: Page<notifications::Notified>,
}

#[derive(Template)]
#[template(path = "agents.html")]
struct AgentsPage {
    layout: Layout,
    agents: Vec<AgentStatus>,
}

#[derive(Template)]
#[template(path = "guide.html")]
struct GuidePage {
    layout: Layout,
    text: String,
}

#[derive(Template)]
#[template(path = "error.html")]
struct ErrorPage {
    layout: Layout,
    reasons: Vec<String>,
}

pub(crate) fn service<S: Clone + Send + Sync + 'static>(monitor: Arc<Monitor>) -> Router<S> {
    let style = concat!(
        include_str!("../assets/style.css"),
        include_str!("../assets/issues.css"),
        include_str!("../assets/cluster.css"),
        include_str!("../assets/uptime.css"),
        include_str!("../assets/charts.css"),
        include_str!("../assets/timeline.css")
    );
    let script = concat!(include_str!("../assets/script.js"), include_str!("../assets/charts.js"));
    Router::new()
        .route("/", get(list::show))
        .route("/selection/ack", get(selection::acknowledge_form).post(selection::acknowledge))
        .route("/selection/mute", get(selection::mute_form).post(selection::mute))
        .route("/issues/{episode}", get(issue::show))
        .route("/issues/{episode}/export.md", get(issue::export))
        .route("/issues/{episode}/ack", post(acknowledgements::submit).get(acknowledgements::show_issue))
        .route("/issues/{episode}/close", post(acknowledgements::close).get(acknowledgements::show_issue))
        .route("/clusters", get(clusters::list))
        .route("/clusters/{name}", get(clusters::cluster))
        .route("/machines", get(clusters::machines))
        .route("/clusters/{name}/timeline", get(timeline::show))
        .route("/coverage", get(coverage::show))
        .route("/rules", get(rules::list))
        .route("/rules/{name}", get(rules::rule))
        .route("/integrations", get(integrations))
        .route("/integrations/{name}/test", post(test).get(async || see("/integrations")))
        .route("/dead-letters/{id}/retry", post(retry).get(async || see(DEAD_LETTERS)))
        .route("/dead-letters/{id}/delete", post(delete).get(async || see(DEAD_LETTERS)))
        .route("/notifications", get(notifications))
        .route("/agents", get(agents))
        .route("/mutes", get(maintenance::list).post(mutes::add))
        .route("/mutes/plan", get(maintenance::form).post(maintenance::plan))
        .route("/mutes/new", get(mutes::form))
        .route("/mutes/{id}/end", post(maintenance::end).get(async || see("/mutes")))
        .route("/mutes/{id}/extend", post(maintenance::extend).get(async || see("/mutes")))
        .route("/drafts/{id}", get(refused::resume))
        .route_layer(from_fn_with_state(Arc::clone(&monitor), guard))
        // The guide and the manual hold no data of the installation, so readers of an alert need no login.
        .route("/guide", get(guide))
        .route("/docs", get(async || see("/docs/")))
        .route("/docs/", get(docs::show))
        .route("/docs/{*path}", get(docs::show))
        .route("/login", post(login::log_in).get(async || see("/")))
        .route("/logout", post(login::log_out).get(async || see("/")))
        .route("/style.css", get(async move || asset("text/css; charset=utf-8", style)))
        .route("/script.js", get(async move || asset("text/javascript; charset=utf-8", script)))
        .layer(map_response_with_state(Arc::clone(&monitor), show_refusal))
        .layer(from_fn_with_state(Arc::clone(&monitor), visit::with_root))
        .layer(map_response(protect))
        .with_state(monitor)
}

/// Checks the access, reads the form of a POST request, and shows each refusal as a page.
///
/// The address that a form is posted to must also accept GET, and lead to the page that shows the present state.
async fn guard(State(monitor): Shared, request: Request, next: Next) -> Response {
    let (mut head, mut body) = request.into_parts();
    let visitor = monitor.authorize(&head).await;
    let mut draft = None;
    // The form of another website is never shown again: one click would submit it.
    if head.method == Method::POST && monitor.check_origin(&head.headers).is_ok() {
        let form = match read_body(std::mem::take(&mut body)).await {
            Ok(body) => Arc::new(Form::parse(&body)),
            Err(refusal) => return still_error(&monitor, visitor.err().unwrap_or(refusal)),
        };
        head.extensions.insert(Arc::clone(&form));
        draft = Some(Draft { action: visit::address(&head), form });
    }
    let is_get = head.method == Method::GET;
    let refuse = |refusal| match draft {
        Some(draft) => refused::show(&monitor, draft, refusal),
        None if is_get => error(&monitor, refusal),
        None => still_error(&monitor, refusal),
    };
    match visitor {
        Ok(visitor) => {
            let respond = async {
                let mut response = next.run(Request::from_parts(head, body)).await;
                response.extensions_mut().remove::<Refusal>().map_or(response, refuse)
            };
            visitor.run(respond).await
        }
        Err(refusal) if refusal.code == StatusCode::UNAUTHORIZED && is_get => login::page(&monitor, &head, &refusal),
        Err(refusal) => refuse(refusal),
    }
}

/// Shows the refusal of a login or a logout as a page.
async fn show_refusal(State(monitor): Shared, mut response: Response) -> Response {
    response.extensions_mut().remove::<Refusal>().map_or(response, |refusal| still_error(&monitor, refusal))
}

async fn protect(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.entry(CONTENT_SECURITY_POLICY).or_insert(HeaderValue::from_static(POLICY));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

fn asset(kind: &'static str, text: &'static str) -> Response {
    ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "no-cache")], text).into_response()
}

/// Renders a page.
fn html(page: &impl Template) -> Response {
    // Templates only fail if a value cannot be formatted, and all of these can.
    let text = page.render().unwrap_or_default();
    ([(CONTENT_TYPE, "text/html; charset=utf-8")], text).into_response()
}

fn error(monitor: &Monitor, refusal: Refusal) -> Response {
    let page = ErrorPage { layout: Layout::new(monitor, "Error"), reasons: refusal.reasons };
    (refusal.code, html(&page)).into_response()
}

/// Like [`error`], for a request that changes something.
fn still_error(monitor: &Monitor, refusal: Refusal) -> Response {
    let page = ErrorPage { layout: Layout::new(monitor, "Error").still(), reasons: refusal.reasons };
    (refusal.code, html(&page)).into_response()
}

/// Sends the browser to another page, after a change.
fn see(path: &str) -> Response {
    (StatusCode::SEE_OTHER, [(LOCATION, path)]).into_response()
}

async fn integrations(State(monitor): Shared, uri: Uri) -> Html {
    show_integrations(&monitor, Paging::parse(&uri)?, None).await
}

async fn show_integrations(monitor: &Monitor, paging: Paging, tested: Option<Result<Name, Refusal>>) -> Html {
    let integrations = integrations::list(monitor, Paging::all()).await?.items;
    let letters = dead_letters::list(monitor, paging.with_limit(ITEMS)).await;
    let layout = Layout::new(monitor, "Integrations");
    Ok(html(&IntegrationsPage { layout, integrations, routing: monitor.routing().await, letters, tested }))
}

async fn test(State(monitor): Shared, Id(name): Id) -> Html {
    let tested = integrations::test(&monitor, &name).await.map(|tested| tested.integration);
    show_integrations(&monitor, Paging::all(), Some(tested)).await
}

async fn retry(State(monitor): Shared, Id(id): Id) -> Html {
    dead_letters::retry(&monitor, &id).await.map(|_| see(DEAD_LETTERS))
}

async fn delete(State(monitor): Shared, Id(id): Id) -> Html {
    dead_letters::delete(&monitor, &id).await.map(|()| see(DEAD_LETTERS))
}

async fn notifications(State(monitor): Shared, uri: Uri) -> Html {
    let notifications = notifications::list(&monitor, Paging::parse(&uri)?.with_limit(ITEMS)).await?;
    Ok(html(&NotificationsPage { layout: Layout::new(&monitor, "Notifications"), notifications }))
}

async fn agents(State(monitor): Shared) -> Response {
    let agents = api::agents::list(&monitor, Paging::all()).items;
    html(&AgentsPage { layout: Layout::new(&monitor, "Agents"), agents })
}

async fn guide(State(monitor): Shared) -> Response {
    let text = if monitor.manual.is_some() {
        tidegate_guide::html_with_manual(&visit::link("/docs"))
    } else {
        tidegate_guide::html()
    };
    html(&GuidePage { layout: Layout::new(&monitor, "Guide"), text })
}
