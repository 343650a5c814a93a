//! The page of all mutes, and the forms that plan, extend and end one.

use std::collections::HashMap;

use askama::Template;
use axum::body::Body;
use axum::extract::State;
use axum::http::Uri;
use axum::response::IntoResponse;
use tidegate_base::{TimeZone, parse_duration};
use tidegate_event::{Name, time};
use tidegate_router::{Mute, MuteWindow, NewMute};

use super::selection::Preview;
use super::{Html, ITEMS, Layout, Shared, html, list, mutes, see};
use crate::api;
use crate::api::acknowledgements::invalid;
use crate::api::paging::{Page, Paging};
use crate::intake::{quoted, read_body};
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
    form: Form,
    integrations: Vec<Name>,
    error: Option<String>,
    preview: Option<Planned>,
}

/// A mute that is not saved yet.
struct Planned {
    mute: Mute,
    covered: Preview,
    /// A probable mistake.
    note: Option<&'static str>,
}

/// The fields as they were typed.
struct Form(HashMap<String, String>);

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
    let mut form = Form::parse(uri.query().unwrap_or_default().as_bytes());
    let is_new = form.0.is_empty();
    form.0.entry("duration".to_owned()).or_insert_with(|| "2h".to_owned());
    let preview = if is_new { Ok(None) } else { preview(&monitor, &form).await.map(Some) };
    show(&monitor, form, preview).await
}

pub(super) async fn plan(State(monitor): Shared, body: Body) -> Html {
    let form = Form::parse(&read_body(body).await?);
    let added = async { api::mutes::add(&monitor, form.request()?).await };
    match added.await {
        Ok(_) => Ok(see(PATH)),
        Err(refusal) => show(&monitor, form, Err(refusal)).await,
    }
}

pub(super) async fn extend(State(monitor): Shared, Id(id): Id, body: Body) -> Html {
    let form = Form::parse(&read_body(body).await?);
    let duration =
        parse_duration(form.text("duration")).map_err(|error| invalid(format!("invalid duration: {error}")))?;
    api::mutes::extend(&monitor, &id, duration, form.author()).await.map(|()| see(PATH))
}

pub(super) async fn end(State(monitor): Shared, Id(id): Id, body: Body) -> Html {
    let form = Form::parse(&read_body(body).await?);
    let back = if form.text("back") == PATH { PATH } else { mutes::LIST };
    api::mutes::end(&monitor, &id, form.author()).await.map(|()| see(back))
}

async fn preview(monitor: &Monitor, form: &Form) -> Result<Planned, Refusal> {
    let mute = api::mutes::build(monitor, form.request()?).await?;
    mute.validate(monitor.now()).map_err(|error| invalid(error.to_string()))?;
    let note = mute.matcher.note(&api::mutes::known_nodes(monitor).await);
    let current = monitor.current().await?;
    monitor.read(async move |_| Ok(Planned { covered: mutes::preview(&mute.matcher, &current), mute, note })).await
}

/// An error is shown above the form, so that the input is not lost.
async fn show(monitor: &Monitor, form: Form, preview: Result<Option<Planned>, Refusal>) -> Html {
    let integrations = monitor.integrations().await?.iter().map(|one| one.name().clone()).collect();
    let (code, error) = preview.as_ref().err().map(|refusal| (refusal.code, refusal.reasons.join("; "))).unzip();
    let layout = Layout::new(monitor, "Mutes");
    let page = PlanPage { layout, form, integrations, error, preview: preview.unwrap_or_default() };
    Ok((code.unwrap_or_default(), html(&page)).into_response())
}

impl Form {
    fn parse(fields: &[u8]) -> Self {
        Self(form_urlencoded::parse(fields).into_owned().collect())
    }

    fn text(&self, name: &str) -> &str {
        self.0.get(name).map_or("", |text| text.trim())
    }

    fn value(&self, name: &str) -> Option<&str> {
        Some(self.text(name)).filter(|text| !text.is_empty())
    }

    fn author(&self) -> &str {
        self.value("author").unwrap_or("a user of the status page")
    }

    fn request(&self) -> Result<NewMute, Refusal> {
        let mut request = NewMute::default();
        request.kind = self.value("kind").map(Name::from);
        request.cluster = self.value("cluster").map(Name::from);
        request.node = self.value("node").map(Name::from);
        request.part = self.value("part").map(Name::from);
        request.integration = self.value("integration").map(Name::from);
        let labels = self.value("labels").map(str::parse).transpose();
        request.labels = labels.map_err(|error| invalid(format!("invalid matchers: {error}")))?;
        // The script sends the zone of the browser.
        let zone = self.value("zone").unwrap_or("UTC");
        let start = self.value("start").map(|start| {
            let known = TimeZone::named(zone).ok_or_else(|| format!("unknown time zone {}", quoted(zone)))?;
            time::parse_in(start, |local| known.to_utc(local))
        });
        request.start = start.transpose().map_err(|error| invalid(format!("invalid start: {error}")))?;
        let duration = parse_duration(self.text("duration"));
        request.duration = Some(duration.map_err(|error| invalid(format!("invalid duration: {error}")))?);
        request.author = self.value("author").map(str::to_owned);
        request.reason = self.value("reason").map(str::to_owned);
        Ok(request)
    }
}
