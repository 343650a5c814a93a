//! The page of all mutes, and the forms that plan, extend and end one.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::IntoResponse;
use tidegate_base::{TimeZone, parse_duration};
use tidegate_event::{Name, time};
use tidegate_router::{Mute, MuteWindow, NewMute};

use super::form::{Form, Submitted};
use super::preview::Preview;
use super::{Html, ITEMS, Layout, Shared, html, list, mutes, see};
use crate::api;
use crate::api::acknowledgements::invalid;
use crate::api::paging::{Page, Paging};
use crate::intake::quoted;
use crate::monitor::Monitor;
use crate::response::{Id, Refusal};

const PATH: &str = "/mutes";

#[derive(Template)]
#[template(path = "maintenance.html")]
struct MutesPage {
    layout: Layout,
    /// Each with the schedule of a window that repeats.
    mutes: Page<(Mute, Option<String>)>,
}

#[derive(Template)]
#[template(path = "plan.html")]
struct PlanPage {
    layout: Layout,
    form: Arc<Form>,
    integrations: Vec<Name>,
    reasons: Vec<String>,
    preview: Option<Planned>,
}

/// A mute that is not saved yet.
struct Planned {
    mute: Mute,
    covered: Preview,
    /// A probable mistake.
    note: Option<&'static str>,
}

pub(super) async fn list(State(monitor): Shared, uri: Uri) -> Html {
    let snapshot = monitor.snapshot().await?;
    let paging = Paging::parse(&uri)?.with_limit(ITEMS);
    let page = paging
        .select(snapshot.planned_mutes(monitor.now()), |mute| format!("{}.{}", time::format(mute.start), mute.id));
    let mutes = page.map(|mute| {
        let window = snapshot.windows.iter().find(|window| *window.id() == mute.id);
        (mute, window.and_then(MuteWindow::repetition))
    });
    Ok(html(&MutesPage { layout: Layout::new(&monitor, "Mutes"), mutes }))
}

/// Shows the form, with a preview if the address has criteria.
pub(super) async fn form(State(monitor): Shared, uri: Uri) -> Html {
    let query = uri.query().unwrap_or_default();
    let is_new = Form::parse(query.as_bytes()).is_empty();
    let form = Form::parse(format!("{query}&duration=2h").as_bytes()); // a duration in the query comes first
    let preview = if is_new { Ok(None) } else { preview(&monitor, &form).await.map(Some) };
    show(&monitor, Arc::new(form), preview).await
}

pub(super) async fn plan(State(monitor): Shared, Extension(form): Submitted) -> Html {
    let added = async { api::mutes::add(&monitor, request(&form)?).await };
    match added.await {
        Ok(_) => Ok(see(PATH)),
        // Unlike the general page for a refusal, this one offers a preview.
        Err(refusal) => show(&monitor, form, Err(refusal.clone())).await.or(Err(refusal)),
    }
}

pub(super) async fn extend(State(monitor): Shared, Id(id): Id, Extension(form): Submitted) -> Html {
    api::mutes::extend(&monitor, &id, form.value("end"), duration(&form)?, author(&form)).await.map(|()| see(PATH))
}

pub(super) async fn end(State(monitor): Shared, Id(id): Id, Extension(form): Submitted) -> Html {
    let back = if form.text("back") == PATH { PATH } else { mutes::LIST };
    api::mutes::end(&monitor, &id, author(&form)).await.map(|()| see(back))
}

async fn preview(monitor: &Monitor, form: &Form) -> Result<Planned, Refusal> {
    let mute = api::mutes::build(monitor, request(form)?).await?;
    mute.validate(monitor.now()).map_err(|error| invalid(error.to_string()))?;
    let note = mute.matcher.note(&api::mutes::known_nodes(monitor).await);
    let current = monitor.current().await?;
    monitor.read(async move |_| Ok(Planned { covered: mutes::preview(&mute.matcher, &current), mute, note })).await
}

/// An error is shown above the form, so that the input is not lost.
async fn show(monitor: &Monitor, form: Arc<Form>, preview: Result<Option<Planned>, Refusal>) -> Html {
    let integrations = monitor.integrations().await?.iter().map(|one| one.name().clone()).collect();
    let (code, reasons, preview) = match preview {
        Ok(preview) => (StatusCode::OK, Vec::new(), preview),
        Err(refusal) => (refusal.code, refusal.reasons, None),
    };
    let layout = Layout::new(monitor, "Mutes").still();
    Ok((code, html(&PlanPage { layout, form, integrations, reasons, preview })).into_response())
}

impl PlanPage {
    /// Returns the time zone in which the start was entered. Without one, the script sets that of the browser.
    fn zone(&self) -> Option<&str> {
        let zone = self.form.zone();
        (self.form.value("start").is_some() && TimeZone::named(zone).is_some()).then_some(zone)
    }

    /// Returns the chosen integration if it is not configured. Otherwise the list would select all integrations instead.
    fn unknown_integration(&self) -> Option<&str> {
        self.form.value("integration").filter(|chosen| self.integrations.iter().all(|name| **name != **chosen))
    }
}

fn author(form: &Form) -> &str {
    form.value("author").unwrap_or("a user of the status page")
}

fn duration(form: &Form) -> Result<Duration, Refusal> {
    parse_duration(form.text("duration")).map_err(|error| invalid(format!("invalid duration: {error}")))
}

/// Reads the fields of a new mute.
pub(super) fn request(form: &Form) -> Result<NewMute, Refusal> {
    let mut request = NewMute::default();
    request.kind = form.value("kind").map(Name::from);
    request.cluster = form.value("cluster").map(Name::from);
    request.node = form.value("node").map(Name::from);
    request.part = form.value("part").map(Name::from);
    request.integration = form.value("integration").map(Name::from);
    let labels = form.value("labels").map(str::parse).transpose();
    request.labels = labels.map_err(|error| invalid(format!("invalid matchers: {error}")))?;
    let zone = form.zone();
    let start = form.value("start").map(|start| {
        let known = TimeZone::named(zone).ok_or_else(|| format!("unknown time zone {}", quoted(zone)))?;
        time::parse_in(start, |local| known.to_utc(local))
    });
    request.start = start.transpose().map_err(|error| invalid(format!("invalid start: {error}")))?;
    request.duration = Some(duration(form)?);
    request.author = form.value("author").map(str::to_owned);
    request.reason = form.value("reason").map(str::to_owned);
    Ok(request)
}
