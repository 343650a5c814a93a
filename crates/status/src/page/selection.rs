//! Acknowledges or mutes the issues of a row, or all that match.
//!
//! The form lists the issues and carries their episodes and severities. So an issue that opens after the preview is never
//! affected, and one that rises is not acknowledged.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use askama::Template;
use axum::body::Body;
use axum::extract::State;
use axum::http::Uri;
use tidegate_base::Random;
use tidegate_event::{EpisodeId, IssueEvent, Name, Severity};
use tidegate_router::{IssueFilter, Mute, MuteMatcher};

use super::list::{self, Found, Query};
use super::{Html, Layout, Shared, html, mutes, see};
use crate::access::visitor;
use crate::api::acknowledgements::{self, invalid};
use crate::api::deserialize_id;
use crate::intake::{quoted, read_body};
use crate::monitor::Monitor;
use crate::response::Refusal;

/// The most episodes that fit into the body of a request.
pub(super) const MAX_ISSUES: usize = 25_000;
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
    /// Whether the previous form has skipped these issues, because their severity has risen.
    has_risen: bool,
    /// The value of the field `episodes`.
    episodes: String,
    /// The query of the list.
    back: String,
    /// The criteria for a mute that also covers later issues.
    criteria: Option<String>,
}

impl SelectionPage {
    fn new(layout: Layout, is_mute: bool, issues: &[&IssueEvent], query: &Query) -> Self {
        let criteria = Some(shared_criteria(issues)).filter(|criteria| !criteria.is_empty());
        Self {
            layout,
            is_mute,
            preview: Preview::new(issues),
            has_risen: false,
            episodes: episodes_field(issues),
            back: query.link(),
            criteria: criteria.as_ref().map(mutes::query),
        }
    }
}

/// A submitted form.
struct Form {
    /// With their severities in the preview.
    episodes: Vec<(EpisodeId, Severity)>,
    /// The query of the list. It is written anew, so the form cannot redirect to another page.
    back: Query,
    fields: HashMap<String, String>,
}

impl Form {
    /// Parses the form in a blocking thread, because it can have a megabyte.
    async fn read(monitor: &Monitor, body: Body) -> Result<Self, Refusal> {
        let body = read_body(body).await?;
        monitor.read(async move |_| Ok(Self::parse(&body))).await?
    }

    fn parse(body: &[u8]) -> Result<Self, Refusal> {
        let mut fields: HashMap<_, _> = form_urlencoded::parse(body).into_owned().collect();
        let back = Query::from_text(fields.remove("back").unwrap_or_default().trim_start_matches('?'))?;
        let episodes = episodes(&fields.remove("episodes").unwrap_or_default())?;
        Ok(Self { episodes, back, fields })
    }

    fn text(&self, name: &str) -> String {
        self.fields.get(name).cloned().unwrap_or_default()
    }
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
    let current = monitor.current().await?;
    let read = async move |_| {
        let found = Found::new(&current, &[], &query, &filter);
        let mut issues = only.map_or_else(|| found.issues.clone(), |id| found.members(&id));
        issues.retain(|issue| is_mute || issue.acknowledgement().is_none());
        Ok(SelectionPage::new(layout, is_mute, &issues, &query))
    };
    let page = monitor.read(read).await?;
    if page.preview.count > MAX_ISSUES {
        let count = page.preview.count;
        return Err(invalid(format!("{count} issues match, and the maximum is {MAX_ISSUES}; narrow the filter")));
    }
    Ok(html(&page))
}

pub(super) async fn acknowledge(State(monitor): Shared, body: Body) -> Html {
    let form = Form::read(&monitor, body).await?;
    let request =
        acknowledgements::Request { author: Some(form.text("author")), note: Some(form.text("note")), duration: None };
    acknowledgements::add_all(&monitor, &form.episodes, request).await?;
    let layout = Layout::new(&monitor, "Acknowledge");
    let snapshot = monitor.snapshot().await?;
    let find_risen = async move |_| {
        let seen: HashMap<_, _> = form.episodes.into_iter().collect();
        let has_risen = |issue: &&IssueEvent| seen.get(&issue.episode).is_some_and(|seen| issue.severity > *seen);
        let unacknowledged = snapshot.issues.iter().filter(|issue| issue.acknowledgement().is_none());
        let mut risen: Vec<_> = unacknowledged.filter(has_risen).collect();
        risen.sort_by_cached_key(|issue| list::rank(issue));
        Ok(SelectionPage { has_risen: true, ..SelectionPage::new(layout, false, &risen, &form.back) })
    };
    let page = monitor.read(find_risen).await?;
    Ok(if page.preview.count == 0 { see(&format!("/{}", page.back)) } else { html(&page) })
}

pub(super) async fn mute(State(monitor): Shared, body: Body) -> Html {
    let mut form = Form::read(&monitor, body).await?;
    let now = monitor.now();
    let end = acknowledgements::end(now, &form.text("duration"), "")?;
    let snapshot = monitor.snapshot().await?;
    let episodes = std::mem::take(&mut form.episodes);
    let find_open = async move |_| {
        let seen: BTreeSet<_> = episodes.iter().map(|(episode, _)| *episode).collect();
        let issues: Vec<_> = snapshot.issues.iter().filter(|issue| seen.contains(&issue.episode)).collect();
        // The criteria only name the issues in the list of mutes.
        let matcher = shared_criteria(&issues).with_episodes(episodes);
        Ok((!issues.is_empty()).then_some(matcher))
    };
    let matcher = monitor.read(find_open).await?;
    let matcher = matcher.ok_or_else(|| invalid("these issues have closed, so there is nothing to mute"))?;
    let id = format!("{:08x}", Random::from_entropy().below(1 << 32));
    let author = visitor::author(&form.text("author"));
    let mute = Mute::new(id, matcher, now, end).with_author(&author).with_reason(&form.text("reason"));
    monitor.mute(mute).await?;
    Ok(see(&format!("/{}", form.back.link())))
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

/// Reads the field `episodes`.
pub(super) fn episodes(text: &str) -> Result<Vec<(EpisodeId, Severity)>, Refusal> {
    let mut episodes = Vec::new();
    let mut severity = Severity::Info;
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
