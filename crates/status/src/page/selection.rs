//! Acknowledges or mutes the issues of a row, or all that match.
//!
//! The form lists the issues and carries their episodes, so an issue that opens after the preview is never affected.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use axum::body::Body;
use axum::extract::State;
use axum::http::Uri;
use tidegate_base::Random;
use tidegate_event::{EpisodeId, IssueEvent, Name, Severity};
use tidegate_router::{IssueFilter, Mute, MuteMatcher};

use super::list::{self, Found, Query};
use super::{Html, Layout, Shared, html, mutes, see};
use crate::api::acknowledgements::{self, invalid};
use crate::api::deserialize_id;
use crate::intake::{quoted, read_body};
use crate::monitor::Monitor;
use crate::response::Refusal;

/// The most episodes that fit into the body of a request.
const MAX_ISSUES: usize = 25_000;
/// The most issues that a preview names.
const NAMED: usize = 10;

/// The issues that a change would cover, for the template `preview.html`.
pub(super) struct Preview {
    pub(super) count: usize,
    /// The number of each kind and severity, the most severe first.
    pub(super) kinds: Vec<(Severity, Name, usize)>,
    pub(super) first: Vec<IssueEvent>,
}

impl Preview {
    /// `issues` are in the order of the list.
    pub(super) fn new(issues: &[&IssueEvent]) -> Self {
        let mut kinds: BTreeMap<_, usize> = BTreeMap::new();
        for issue in issues {
            *kinds.entry((issue.severity, issue.key.kind())).or_default() += 1;
        }
        let kinds = kinds.into_iter().rev().map(|((severity, kind), count)| (severity, kind.clone(), count));
        let first = issues.iter().take(NAMED).map(|issue| (*issue).clone()).collect();
        Self { count: issues.len(), kinds: kinds.collect(), first }
    }
}

#[derive(Template)]
#[template(path = "selection.html")]
struct SelectionPage {
    layout: Layout,
    is_mute: bool,
    preview: Preview,
    /// Separated by spaces.
    episodes: String,
    /// The query of the list.
    back: String,
    /// The criteria for a mute that also covers later issues.
    criteria: Option<String>,
}

pub(super) async fn acknowledge_form(State(monitor): Shared, uri: Uri) -> Html {
    form(&monitor, &uri, false).await
}

pub(super) async fn mute_form(State(monitor): Shared, uri: Uri) -> Html {
    form(&monitor, &uri, true).await
}

async fn form(monitor: &Monitor, uri: &Uri, is_mute: bool) -> Html {
    let query = Query::parse(uri)?;
    let filter: IssueFilter = query.text.parse().map_err(|error| invalid(format!("invalid filter: {error}")))?;
    let only = field(uri.query().unwrap_or_default().as_bytes(), "only");
    let layout = Layout::new(monitor, if is_mute { "Mute" } else { "Acknowledge" });
    let snapshot = monitor.snapshot().await?;
    let now = monitor.now();
    let read = async move |_| {
        let found = Found::new(&snapshot, &[], &snapshot.holds(now), &query, &filter);
        let mut issues = only.map_or_else(|| found.issues.clone(), |id| found.members(&id));
        issues.retain(|issue| is_mute || issue.acknowledgement().is_none());
        let episodes: Vec<_> = issues.iter().map(|issue| issue.episode.to_string()).collect();
        let criteria = Some(shared_criteria(&issues)).filter(|criteria| !criteria.is_empty());
        Ok(SelectionPage {
            layout,
            is_mute,
            preview: Preview::new(&issues),
            episodes: episodes.join(" "),
            back: query.link(),
            criteria: criteria.as_ref().map(mutes::query),
        })
    };
    let page = monitor.read(read).await?;
    if page.preview.count > MAX_ISSUES {
        let count = page.preview.count;
        return Err(invalid(format!("{count} issues match, and the maximum is {MAX_ISSUES}; narrow the filter")));
    }
    Ok(html(&page))
}

pub(super) async fn acknowledge(State(monitor): Shared, body: Body) -> Html {
    let body = read_body(body).await?;
    let back = back(&body)?;
    let author = field(&body, "author").unwrap_or_default();
    let request = acknowledgements::Request { author, note: field(&body, "note"), duration: None };
    acknowledgements::add_all(&monitor, &episodes(&body)?, request).await?;
    Ok(see(&back))
}

pub(super) async fn mute(State(monitor): Shared, body: Body) -> Html {
    let body = read_body(body).await?;
    let back = back(&body)?;
    let episodes = episodes(&body)?;
    let text = |name| field(&body, name).unwrap_or_default();
    let now = monitor.now();
    let end = acknowledgements::end(now, &text("duration"), "")?;
    let snapshot = monitor.snapshot().await?;
    let issues: Vec<_> = snapshot.issues.iter().filter(|issue| episodes.contains(&issue.episode)).collect();
    if issues.is_empty() {
        return Err(invalid("these issues have closed, so there is nothing to mute"));
    }
    // The criteria only name the issues in the list of mutes.
    let mut matcher = shared_criteria(&issues);
    matcher.episodes = episodes;
    let id = format!("{:08x}", Random::from_entropy().below(1 << 32));
    monitor.mute(Mute::new(id, matcher, now, end).with_author(&text("author")).with_reason(&text("reason"))).await?;
    Ok(see(&back))
}

/// Returns the kind, the cluster and the node, each if all issues have the same.
fn shared_criteria(issues: &[&IssueEvent]) -> MuteMatcher {
    let shared = |of: fn(&IssueEvent) -> Option<&Name>| {
        let first = of(issues.first()?)?;
        issues.iter().all(|issue| of(issue) == Some(first)).then(|| first.clone())
    };
    let mut matcher = MuteMatcher::new();
    matcher.kind = shared(|issue| Some(issue.key.kind()));
    matcher.resource.cluster = shared(|issue| issue.key.resource().cluster.as_ref());
    matcher.resource.node = shared(|issue| issue.key.resource().node.as_ref());
    matcher
}

fn field(form: &[u8], name: &str) -> Option<String> {
    form_urlencoded::parse(form).find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
}

fn episodes(form: &[u8]) -> Result<BTreeSet<EpisodeId>, Refusal> {
    let text = field(form, "episodes").filter(|text| !text.trim().is_empty());
    let text = text.ok_or_else(|| invalid("`episodes` is empty; use a link in the list of issues"))?;
    let parse = |id| deserialize_id(id).ok_or_else(|| invalid(format!("{} is not an episode", quoted(id))));
    text.split_whitespace().map(parse).collect()
}

/// Returns the path of the list. The query is written anew, so the form cannot redirect to another page.
fn back(form: &[u8]) -> Result<String, Refusal> {
    let query = field(form, "back").unwrap_or_default();
    Ok(format!("/{}", Query::from_text(query.trim_start_matches('?'))?.link()))
}
