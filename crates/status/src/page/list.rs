//! The list of issues.
//!
//! The router shares its thread with the server, so the search runs in a blocking thread. Texts and deliveries are read only
//! for the visible rows.

use std::cmp::Reverse;

use askama::Template;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::IntoResponse;
use tidegate_event::{IssueEvent, Name, Severity, figure};
use tidegate_router::{IssueFilter, Mute, Records, is_group};

use super::clusters::Overview;
use super::{Html, ITEMS, Layout, Muted, Shared, history, html, issue, mutes, see};
use crate::api::issues::{self, IssueHistory};
use crate::api::paging::{Page, Paging};
use crate::api::{self, integrations};
use crate::monitor::Monitor;
use crate::response::Refusal;
use group::Group;
use mark::Marks;
use query::View;
pub(super) use query::{Query, link_to_closed, link_to_label};
use review::Review;
use row::Row;
pub(super) use row::labels;
use search::Counts;
pub(super) use search::{Found, rank};

mod group;
mod held;
mod mark;
mod query;
mod review;
mod row;
mod search;

/// The most bytes of labels in the position of a member, which is part of the link to the next page.
const POSITION_BYTES: usize = 300;

#[derive(Template)]
#[template(path = "issues.html")]
struct IssuesPage {
    layout: Layout,
    query: Query,
    /// Why the filter is invalid.
    error: Option<String>,
    list: List,
    group: Option<Group>,
    clusters: Option<Overview>,
    store_failing: Option<String>,
    /// The integrations that do not work.
    failing: Vec<integrations::Integration>,
    /// The integrations with rejected deliveries, and their number.
    rejected: Vec<(Name, usize)>,
    /// The rules that have no matching data, with the reasons.
    blind: Vec<(Name, String)>,
    /// The sentence on the kinds that are not watched.
    not_watched: Option<String>,
    /// The number of integrations without a success since the start, and of all.
    unproven: (usize, usize),
    /// The first active and planned mutes, and the number of all.
    mutes: Vec<Mute>,
    mute_count: usize,
}

#[derive(Default)]
struct List {
    rows: Vec<Row>,
    /// The number of issues on all pages.
    total: usize,
    /// The issues among them that only wait to close.
    recovered: usize,
    next: Option<String>,
    counts: Counts,
    review: Option<Review>,
}

pub(super) async fn show(State(monitor): Shared, uri: Uri) -> Html {
    let query = Query::parse(&uri)?;
    let Some(group) = query.group else { return render(&monitor, query, None).await };
    match issues::find(&monitor, &group.to_string()).await? {
        Some(found) if is_group(&found.issue.event.key) && !found.issue.event.is_closed() => {
            of_group(&monitor, query, found).await
        }
        _ => Ok(see(&format!("/issues/{group}"))),
    }
}

/// Shows the members of an open group.
pub(super) async fn of_group(monitor: &Monitor, mut query: Query, found: IssueHistory) -> Html {
    let episode = found.issue.event.episode;
    query.group = Some(episode);
    let current = monitor.current().await?;
    let group = monitor.read(async move |_| Ok(Group::new(found, &current.recipients().members(episode), &current)));
    render(monitor, query, Some(group.await?)).await
}

async fn render(monitor: &Monitor, query: Query, group: Option<Group>) -> Html {
    let filter = query.text.parse::<IssueFilter>();
    let error = filter.as_ref().err().map(ToString::to_string);
    let list = match filter {
        Ok(filter) => list(monitor, query.clone(), filter).await?,
        Err(_) => List::default(),
    };
    let mut failing = integrations::list(monitor, Paging::all()).await?.items;
    failing.retain(|integration| integration.health != "working");
    let (snapshot, rules) = monitor.snapshot_with_rules().await?;
    let blind = rules.iter().filter_map(|(name, rule)| Some((name.clone(), rule.blind_spot.clone()?))).collect();
    let rejected = snapshot.integrations.iter().filter(|status| status.dead_letters > 0);
    let rejected = rejected.map(|status| (status.name.clone(), status.dead_letters)).collect();
    let unproven = snapshot.integrations.iter().filter(|status| status.last_success.is_none()).count();
    let now = monitor.now();
    let mut mutes = if group.is_some() { Vec::new() } else { snapshot.planned_mutes(now) };
    mutes.sort_by_key(|mute| (mute.start.max(now), Reverse(mute.created_at)));
    let mute_count = mutes.len();
    mutes.truncate(ITEMS);
    let code = if error.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::OK };
    let page = IssuesPage {
        // They stay during a search, so that the filter does not move while someone types.
        clusters: if group.is_none() && query.view == View::Open { Overview::read(monitor).await? } else { None },
        layout: Layout::new(monitor, "Issues"),
        query,
        error,
        list,
        group,
        store_failing: snapshot.store_failing.clone(),
        failing,
        rejected,
        blind,
        not_watched: super::coverage::summary(&snapshot.coverage),
        unproven: (unproven, snapshot.integrations.len()),
        mute_count,
        mutes,
    };
    Ok((code, html(&page)).into_response())
}

async fn list(monitor: &Monitor, query: Query, filter: IssueFilter) -> Result<List, Refusal> {
    let current = monitor.current().await?;
    let now = monitor.now();
    let closed = if query.view == View::Closed { monitor.closed_issues().await? } else { Vec::new() };
    let read = async move |records: Records| {
        let has_review = query.view == View::Closed && !query.is_narrowed() && query.after.is_none();
        let review = if has_review { Some(Review::new(records.review(query.days(), now).await?)) } else { None };
        let holds = current.holds();
        let found = Found::new(&current, &closed, &query, &filter);
        let paging = Paging::all().with_limit(ITEMS).with_after(query.after.clone());
        let is_group = query.group.is_some();
        let position = if is_group { member_position } else { position };
        let Page { items, next, .. } = paging.select(found.rows(), |(_, issues)| position(issues));
        // A phone shows only the first label of a row, so a member has only those that distinguish it.
        let shared = if is_group && found.issues.len() > 1 { row::shared_labels(&found.issues) } else { Vec::new() };
        let marks = Marks { records: &records, recipients: &current.recipients() };
        let mut rows = Vec::new();
        for (fold, issues) in items {
            let Some(first) = issues.first() else { continue };
            let mut row = Row::new(fold, first, &issues, holds, &marks).await?;
            if is_group {
                row.distinguish(&shared);
            }
            if fold.is_some() && query.opened.contains(&row.id) {
                row.open(&issues, holds, &marks).await?;
            }
            rows.push(row);
        }
        let recovered = found.issues.iter().filter(|issue| !issue.is_closed() && issue.is_recovered()).count();
        Ok(List { rows, total: found.issues.len(), recovered, next, counts: found.counts, review })
    };
    monitor.read(read).await
}

/// Returns a text that sorts rows by [`rank`]. An open row takes the time of its oldest member, so it stays in place while it grows.
fn position(issues: &[&IssueEvent]) -> String {
    let Some(first) = issues.first() else { return String::new() };
    let (is_alert, Reverse(severity), is_acknowledged, Reverse(at)) = rank(first);
    let oldest = issues.iter().map(|issue| (issue.opened_at, issue.episode)).min();
    let (at, episode) = oldest.filter(|_| !first.is_closed()).unwrap_or((at, first.episode));
    let severity = Severity::Critical as u8 - severity as u8;
    format!("{}{severity}{}.{}.{episode}", u8::from(is_alert), u8::from(is_acknowledged), api::newest_first(at))
}

/// Returns a text that sorts the members of a group by severity, then by their labels.
fn member_position(issues: &[&IssueEvent]) -> String {
    let Some(member) = issues.first() else { return String::new() };
    let mut position = (Severity::Critical as u8 - member.severity as u8).to_string();
    for (_, value) in member.label_view().iter() {
        position.extend([value, " "]);
    }
    position.truncate(position.floor_char_boundary(POSITION_BYTES));
    position + &member.episode.to_string()
}

impl IssuesPage {
    fn heading(&self) -> String {
        let view = self.query.view.as_str();
        let heading = match self.list.total {
            _ if self.error.is_some() => return "Invalid filter".to_owned(),
            0 => format!("No {view} issues"),
            1 => format!("1 {view} issue"),
            total => format!("{total} {view} issues"),
        };
        let heading = match self.list.counts.muted {
            _ if self.query.is_narrowed() => format!("{heading} found"),
            muted if muted > 0 && self.query.view == View::Open => format!("{heading}, {muted} muted"),
            _ => heading,
        };
        if self.list.recovered > 0 { format!("{heading}, {} recovered", self.list.recovered) } else { heading }
    }

    /// Returns the name, the link and the count of each view, and whether it is the current one.
    fn views(&self) -> Vec<(&'static str, String, Option<usize>, bool)> {
        let counts = &self.list.counts;
        let views = [
            ("Open", View::Open, Some(counts.open)),
            ("Unacknowledged", View::Unacknowledged, Some(counts.unacknowledged)),
            ("Acknowledged", View::Acknowledged, Some(counts.acknowledged)),
            ("Muted", View::Muted, Some(counts.muted)),
            ("Closed", View::Closed, None),
        ];
        // A group has only open members.
        let views = views.into_iter().filter(|(_, view, _)| self.group.is_none() || *view != View::Closed);
        let describe = |(name, view, count): (_, _, Option<usize>)| {
            (name, self.query.link_to_view(view), count.filter(|_| self.error.is_none()), view == self.query.view)
        };
        views.map(describe).collect()
    }

    /// Returns the link and the count of each severity that occurs, the highest first, and whether it is selected.
    fn severities(&self) -> Vec<(Severity, String, usize, bool)> {
        let counts = Severity::ALL.into_iter().zip(self.list.counts.severities).rev();
        let all = counts.map(|(severity, count)| {
            (severity, self.query.link_to_severity(severity), count, self.query.severity == Some(severity))
        });
        all.filter(|(_, _, count, is_selected)| *count > 0 || *is_selected).collect()
    }

    /// Returns the rows under their headings.
    fn sections(&self) -> Vec<(&'static str, &[Row])> {
        let heading = |row: &Row| match self.query.view {
            View::Closed => "Closed in the last seven days",
            _ if row.is_own() => "Detected by tidegate",
            _ => "Alerts",
        };
        let sections = self.list.rows.chunk_by(|one, next| heading(one) == heading(next));
        sections.filter_map(|rows| Some((heading(rows.first()?), rows))).collect()
    }

    fn can_acknowledge(&self) -> bool {
        self.layout.can_change && matches!(self.query.view, View::Open | View::Unacknowledged | View::Muted)
    }

    fn can_mute(&self) -> bool {
        self.layout.can_change && matches!(self.query.view, View::Open | View::Unacknowledged | View::Acknowledged)
    }
}
