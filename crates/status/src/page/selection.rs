//! Acknowledges or mutes the issues of a row, or all that match.
//!
//! The form lists the issues and carries their episodes and severities. So it never affects an issue that opens or rises after
//! the preview.

use std::collections::HashMap;
use std::sync::Arc;

use askama::Template;
use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use tidegate_base::Random;
use tidegate_event::{EpisodeId, IssueEvent, Name, Severity};
use tidegate_router::{IssueFilter, Mute, MuteMatcher};

use super::form::{Form, Submitted};
use super::list::{self, Found, Query};
use super::preview::Preview;
use super::{Html, Layout, Shared, html, mutes, see};
use crate::access::visitor;
use crate::api::acknowledgements::{self, invalid};
use crate::api::deserialize_id;
use crate::intake::quoted;
use crate::monitor::Monitor;
use crate::response::Refusal;

/// The most episodes that fit into the body of a request.
pub(super) const MAX_ISSUES: usize = 25_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Acknowledge,
    Mute,
}

/// The part of the list that a preview was opened for.
pub(super) struct Scope {
    /// The query of the list. It is written anew, so a form cannot redirect to another page.
    pub(super) query: Query,
    /// The ID of a row.
    pub(super) only: Option<String>,
}

/// The issues that a form applies to.
struct Selection {
    preview: Preview,
    /// The value of the field `episodes`.
    episodes: String,
    /// The criteria for a mute that also covers later issues.
    criteria: Option<String>,
}

/// The episodes of a submitted form, with the severities that the visitor has seen.
pub(super) struct Seen(pub(super) Vec<(EpisodeId, Severity)>);

/// The present state of the [`Seen`] issues.
pub(super) struct Comparison {
    action: Action,
    /// The seen episodes that have not risen, with the criteria that the open ones share; `None` if none of them is open.
    unchanged: Option<MuteMatcher>,
    /// The issues whose severity has risen, with an example such as `from warning to critical`.
    risen: Option<(Selection, String)>,
}

#[derive(Template)]
#[template(path = "selection.html")]
struct SelectionPage {
    layout: Layout,
    action: Action,
    scope: Scope,
    selection: Selection,
    /// The previous form, which has skipped these issues; otherwise empty.
    form: Arc<Form>,
    /// Why it has skipped them.
    reasons: Vec<String>,
}

pub(super) async fn acknowledge_form(State(monitor): Shared, uri: Uri) -> Html {
    show(&monitor, &uri, Action::Acknowledge).await
}

pub(super) async fn mute_form(State(monitor): Shared, uri: Uri) -> Html {
    show(&monitor, &uri, Action::Mute).await
}

async fn show(monitor: &Monitor, uri: &Uri, action: Action) -> Html {
    let scope = Scope::new(Query::parse(uri)?, uri);
    let filter: IssueFilter = scope.query.text.parse().map_err(|error| invalid(format!("invalid filter: {error}")))?;
    let current = monitor.current().await?;
    let read = async move |_| {
        let found = Found::new(&current, &[], &scope.query, &filter);
        let mut issues = scope.only.as_ref().map_or_else(|| found.issues.clone(), |id| found.members(id));
        issues.retain(|issue| action.applies_to(issue));
        Ok((Selection::new(&issues), scope))
    };
    let (selection, scope) = monitor.read(read).await?;
    if selection.preview.count > MAX_ISSUES {
        let count = selection.preview.count;
        return Err(invalid(format!("{count} issues match, and the maximum is {MAX_ISSUES}; narrow the filter")));
    }
    let layout = action.layout(monitor);
    Ok(html(&SelectionPage { layout, action, scope, selection, form: Arc::default(), reasons: Vec::new() }))
}

pub(super) async fn acknowledge(State(monitor): Shared, uri: Uri, Extension(form): Submitted) -> Html {
    let scope = Scope::of_form(&form, &uri)?;
    let list = scope.list();
    let risen = Seen::read(&monitor, &form).await?.acknowledge(&monitor, scope, form).await?;
    Ok(risen.unwrap_or_else(|| see(&list)))
}

pub(super) async fn mute(State(monitor): Shared, uri: Uri, Extension(form): Submitted) -> Html {
    let scope = Scope::of_form(&form, &uri)?;
    let seen = Seen::read(&monitor, &form).await?;
    let now = monitor.now();
    let end = acknowledgements::end(now, form.text("duration"), "")?;
    let mut comparison = seen.compare(&monitor, Action::Mute).await?;
    comparison.check_open("mute")?;
    if let Some(matcher) = comparison.unchanged.take() {
        let id = format!("{:08x}", Random::from_entropy().below(1 << 32));
        let author = visitor::author(form.text("author"));
        monitor.mute(Mute::new(id, matcher, now, end).with_author(&author).with_reason(form.text("reason"))).await?;
    }
    let list = scope.list();
    Ok(comparison.show_risen(&monitor, scope, form).unwrap_or_else(|| see(&list)))
}

impl Action {
    fn applies_to(self, issue: &IssueEvent) -> bool {
        self == Self::Mute || issue.acknowledgement().is_none()
    }

    fn layout(self, monitor: &Monitor) -> Layout {
        Layout::new(monitor, if self == Self::Mute { "Mute" } else { "Acknowledge" }).still()
    }
}

impl Scope {
    fn new(query: Query, uri: &Uri) -> Self {
        let address = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
        Self { query, only: address.into_owned().find(|(name, _)| name == "only").map(|(_, id)| id) }
    }

    fn of_form(form: &Form, uri: &Uri) -> Result<Self, Refusal> {
        Ok(Self::new(Query::from_text(form.text("back").trim_start_matches('?'))?, uri))
    }

    /// Returns the query of the preview. Its form has it too, so that the address of a refusal leads to the same filter.
    fn link(&self) -> String {
        self.only.as_ref().map_or_else(|| self.query.link(), |id| self.query.link_to_action(id))
    }

    /// Returns the group that it selects without a further filter.
    fn whole_group(&self) -> Option<EpisodeId> {
        self.query.group.filter(|group| self.link() == Query::of_group(*group).link())
    }

    /// Returns the path of the list.
    fn list(&self) -> String {
        format!("/{}", self.query.link())
    }

    /// Describes the filter: `cluster=orders; severity critical`.
    fn describe(&self) -> String {
        let mut parts = self.query.conditions();
        if self.only.is_some() {
            parts.push("the selected row".to_owned());
        }
        if parts.is_empty() { "none".to_owned() } else { parts.join("; ") }
    }
}

impl Selection {
    /// `issues` are in the order of the list.
    fn new(issues: &[&IssueEvent]) -> Self {
        let criteria = Some(shared_criteria(issues)).filter(|criteria| !criteria.is_empty());
        Self {
            preview: Preview::new(issues),
            episodes: episodes_field(issues),
            criteria: criteria.as_ref().map(mutes::query),
        }
    }
}

impl Seen {
    /// Parses the field `episodes` in a blocking thread, because it can have a megabyte.
    pub(super) async fn read(monitor: &Monitor, form: &Arc<Form>) -> Result<Self, Refusal> {
        let form = Arc::clone(form);
        monitor.read(async move |_| Ok(episodes(form.text("episodes")).map(Self))).await?
    }

    /// Acknowledges the issues that have not risen. Returns the preview of the others, if there are any.
    pub(super) async fn acknowledge(
        self,
        monitor: &Monitor,
        scope: Scope,
        form: Arc<Form>,
    ) -> Result<Option<Response>, Refusal> {
        let text = |name| Some(form.text(name).to_owned());
        let request = acknowledgements::Request { author: text("author"), note: text("note"), duration: None };
        acknowledgements::add_all(monitor, &self.0, scope.whole_group(), request).await?;
        let comparison = self.compare(monitor, Action::Acknowledge).await?;
        comparison.check_open("acknowledge")?;
        Ok(comparison.show_risen(monitor, scope, form))
    }

    pub(super) async fn compare(self, monitor: &Monitor, action: Action) -> Result<Comparison, Refusal> {
        monitor.forget_snapshot().await;
        let snapshot = monitor.snapshot().await?;
        let compare = async move |_| {
            let mut seen: HashMap<_, _> = self.0.into_iter().collect();
            let (mut unchanged, mut risen) = (Vec::new(), Vec::new());
            for issue in &snapshot.issues {
                match seen.get(&issue.episode) {
                    Some(severity) if issue.severity > *severity && action.applies_to(issue) => risen.push(issue),
                    Some(_) => unchanged.push(issue),
                    None => {}
                }
            }
            risen.sort_by_cached_key(|issue| list::rank(issue));
            let rise = risen.first().and_then(|first| Some((*seen.get(&first.episode)?, first.severity)));
            for issue in &risen {
                seen.remove(&issue.episode);
            }
            // The criteria only name the issues in the list of mutes.
            let matcher = shared_criteria(&unchanged).with_episodes(seen);
            Ok(Comparison {
                action,
                unchanged: (!unchanged.is_empty()).then_some(matcher),
                risen: rise.map(|(from, to)| (Selection::new(&risen), format!("from {from} to {to}"))),
            })
        };
        monitor.read(compare).await
    }
}

impl Comparison {
    /// Refuses the action if all issues have closed.
    pub(super) fn check_open(&self, verb: &str) -> Result<(), Refusal> {
        if self.unchanged.is_some() || self.risen.is_some() {
            return Ok(());
        }
        Err(Refusal::new(StatusCode::NOT_FOUND, format!("these issues have closed, so there is nothing to {verb}")))
    }

    /// Returns the preview of the issues that have risen, with the input of `form`; `None` if there are none.
    pub(super) fn show_risen(self, monitor: &Monitor, scope: Scope, form: Arc<Form>) -> Option<Response> {
        let action = self.action;
        let (selection, rise) = self.risen?;
        let done = if action == Action::Mute { "muted" } else { "acknowledged" };
        let reason = match selection.preview.count {
            1 => format!("1 issue was not {done}: the severity has risen {rise}."),
            count => format!("{count} issues were not {done}: their severity has risen, for example {rise}."),
        };
        let page =
            SelectionPage { layout: action.layout(monitor), action, scope, selection, form, reasons: vec![reason] };
        Some((StatusCode::CONFLICT, html(&page)).into_response())
    }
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

/// Returns each severity, followed by the episodes that have it. Spaces separate them.
pub(super) fn episodes_field(issues: &[&IssueEvent]) -> String {
    let mut words = Vec::new();
    for severity in Severity::ALL {
        words.push(severity.to_string());
        let issues = issues.iter().filter(|issue| issue.severity == severity);
        words.extend(issues.map(|issue| issue.episode.to_string()));
    }
    words.join(" ")
}

/// Reads the field `episodes`. Those before the first severity have no limit, like an acknowledgement in the API.
fn episodes(text: &str) -> Result<Vec<(EpisodeId, Severity)>, Refusal> {
    let mut episodes = Vec::new();
    let mut severity = Severity::Critical;
    for word in text.split_whitespace() {
        if let Some(episode) = deserialize_id(word) {
            episodes.push((episode, severity));
        } else {
            severity = word.parse().map_err(|_| invalid(format!("{} is not an episode", quoted(word))))?;
        }
    }
    if episodes.is_empty() {
        return Err(invalid("`episodes` is empty; use a link in the issue list"));
    }
    Ok(episodes)
}
