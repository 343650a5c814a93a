//! The timeline of a cluster: its busy periods, the latest first, each in the order of its events.

use std::collections::BTreeMap;

use askama::Template;
use axum::extract::State;
use axum::http::Uri;
use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{figure, text};
use tidegate_router::{TimelineEntry, TimelineKind};

use super::layout::Layout;
use super::{Html, Shared, html};
use crate::api::paging::Paging;
use crate::api::timeline;
use crate::response::Id;

/// The number of rows on a page.
const ROWS: usize = 100;
/// A longer time without entries begins a new period.
const QUIET: TimeDelta = TimeDelta::minutes(30);
/// The longest time between two entries of a run.
const RUN_GAP: TimeDelta = TimeDelta::minutes(2);
/// A shorter run is not folded.
const SHORTEST_RUN: usize = 4;
/// The most entries that a folded run lists.
const LISTED: usize = 20;
/// The most characters of a summary. A notification can be long.
const LONGEST_SUMMARY: usize = 300;

#[derive(Template)]
#[template(path = "timeline.html")]
struct TimelinePage {
    layout: Layout,
    cluster: String,
    periods: Vec<Vec<Row>>,
    is_first: bool,
    next: Option<String>,
}

/// An entry, or a run of alike entries at the time of its first.
struct Row {
    first: TimelineEntry,
    /// The entries of a run, up to [`LISTED`]; empty for a single entry.
    run: Vec<TimelineEntry>,
    count: usize,
    last_at: DateTime<Utc>,
    period_start: DateTime<Utc>,
}

pub(super) async fn show(State(monitor): Shared, Id(cluster): Id, uri: Uri) -> Html {
    let paging = Paging::parse(&uri)?.with_limit(ROWS);
    let is_first = uri.query().is_none();
    let page = timeline::read(&monitor, &cluster, |entries| timeline::select(paging, rows(entries), |row| &row.first));
    let page = page.await?;
    let mut periods: BTreeMap<DateTime<Utc>, Vec<Row>> = BTreeMap::new();
    for row in page.items.into_iter().rev() {
        periods.entry(row.period_start).or_default().push(row);
    }
    let periods = periods.into_values().rev().collect();
    Ok(html(&TimelinePage { layout: Layout::new(&monitor, "Clusters"), cluster, periods, is_first, next: page.next }))
}

/// Folds the runs of alike entries, also if other entries lie between them.
fn rows(entries: Vec<TimelineEntry>) -> Vec<Row> {
    // Each entry keeps its index, which orders the rows with the same time.
    let mut runs: Vec<Vec<(usize, TimelineEntry)>> = Vec::new();
    let mut latest: BTreeMap<_, usize> = BTreeMap::new();
    for (index, entry) in entries.into_iter().enumerate() {
        let likeness = (entry.kind, entry.name.clone(), entry.severity, entry.details.clone());
        let run = latest.get(&likeness).and_then(|run| runs.get_mut(*run));
        if let Some(run) = run.filter(|run| run.last().is_some_and(|(_, last)| entry.at - last.at <= RUN_GAP)) {
            run.push((index, entry));
            continue;
        }
        // Restarts, versions, leaders and mutes have no name, and each has a row of its own.
        if entry.name.is_some() {
            latest.insert(likeness, runs.len());
        }
        runs.push(vec![(index, entry)]);
    }
    let mut rows = BTreeMap::new();
    for run in runs {
        let size = if run.len() < SHORTEST_RUN { 1 } else { run.len() };
        rows.extend(run.chunks(size).filter_map(Row::new));
    }
    let mut rows: Vec<Row> = rows.into_values().collect();
    let mut start = DateTime::<Utc>::MIN_UTC;
    let mut end = start;
    for row in &mut rows {
        if row.first.at - end > QUIET {
            start = row.first.at;
        }
        end = end.max(row.last_at);
        row.period_start = start;
    }
    rows
}

impl Row {
    /// Returns the index of the first entry, and the row.
    fn new(run: &[(usize, TimelineEntry)]) -> Option<(usize, Self)> {
        let (index, first) = run.first()?;
        let (_, last) = run.last()?;
        let listed = run.iter().take(if run.len() > 1 { LISTED } else { 0 }).map(|(_, entry)| entry.clone()).collect();
        let row =
            Self { first: first.clone(), run: listed, count: run.len(), last_at: last.at, period_start: first.at };
        Some((*index, row))
    }

    /// Formats the time since the start of the period: `+2 min 5 s`.
    fn offset(&self) -> String {
        let offset = self.first.at - self.period_start;
        if offset < TimeDelta::seconds(1) { String::new() } else { format!("+{}", figure::span(offset)) }
    }
}

/// Returns the severity of an entry that reports a problem.
fn severity(entry: &TimelineEntry) -> Option<String> {
    let is_report =
        matches!(entry.kind, TimelineKind::Opened | TimelineKind::SeverityRose | TimelineKind::Notification);
    entry.severity.filter(|_| is_report).map(|severity| severity.to_string())
}

/// Returns the class for the mark of an entry.
fn class(entry: &TimelineEntry) -> String {
    match entry.kind {
        TimelineKind::Resolved => "closed".to_owned(),
        TimelineKind::Restarted | TimelineKind::VersionChanged | TimelineKind::LeaderChanged => "change".to_owned(),
        TimelineKind::NotMonitored => "warning".to_owned(),
        _ => severity(entry).unwrap_or_default(),
    }
}

fn summary(entry: &TimelineEntry) -> String {
    text::line(&entry.summary, LONGEST_SUMMARY)
}

/// Returns the node, unless the summary names it.
fn node(entry: &TimelineEntry) -> Option<&str> {
    entry.node.as_deref().filter(|node| !entry.summary.contains(node))
}
