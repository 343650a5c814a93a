//! The list of clusters, and the page of each.

use std::sync::Arc;

use askama::Template;
use axum::extract::State;
use axum::http::Uri;
use tidegate_event::{IssueEvent, Name, Resource, Severity, figure};
use tidegate_router::{Course, Coverage, DailyPoint, Mute};

use super::capacity::Capacity;
use super::chart::{Axis, Chart};
use super::markers::IssueMarkers;
use super::{Html, ITEMS, Layout, Muted, Shared, html, layout, markers, mutes};
use crate::api::clusters::facts::{self, Fact};
use crate::api::clusters::{self, Cluster, Consumer, Details, Health, Latest, Node, rank};
use crate::api::paging::{Page, Paging};
use crate::api::{issues, sources};
use crate::monitor::Monitor;
use crate::response::Id;
use drawing::Drawing;
use incidents::Incidents;
use mark::{Mark, Tone};
pub(super) use overview::Overview;
use trend::Trend;
use uptime::Strip;

mod drawing;
mod incidents;
mod mark;
mod overview;
mod trend;
mod uptime;

/// The most nodes in a row of the list.
const ROW_NODES: usize = 9;
/// The most problems on the page of a cluster.
const PROBLEMS: usize = 10;
/// The most rows of a table on the page of a cluster.
const ROWS: usize = 200;
/// The metrics in the list, with the titles of their columns.
const COLUMNS: [(&str, &str); 4] = [
    ("tidegate.replication_lag", "Lag"),
    ("tidegate.core_load", "Load"),
    ("tidegate.memory_usage", "Memory"),
    ("tidegate.disk_usage", "Disk"),
];

#[derive(Template)]
#[template(path = "clusters.html")]
struct ListPage {
    layout: Layout,
    /// The text of the search box.
    search: String,
    clusters: Page<(Cluster, Vec<Fact>, Option<Strip>)>,
    /// Those that do not work come first.
    sources: Page<sources::Source>,
    mutes: Vec<Mute>,
}

#[derive(Template)]
#[template(path = "cluster.html")]
struct ClusterPage<'a> {
    layout: Layout,
    details: &'a Details,
    facts: Vec<Fact>,
    strip: Option<Strip>,
    incidents: Vec<Arc<IssueEvent>>,
    /// The tables of projections and subscriptions, with their titles.
    tables: [(&'static str, &'a [Consumer]); 2],
    cluster: &'a Cluster,
    drawing: Option<Drawing<'a>>,
    /// The writes and the consumers.
    charts: Vec<Chart>,
    nodes: Page<Charted<'a>>,
    /// `None` for the machines without a cluster.
    capacity: Option<Capacity>,
    /// That of the cluster, or of each machine on the page.
    coverages: Vec<&'a Coverage>,
    mutes: Vec<Mute>,
}

impl ClusterPage<'_> {
    /// Returns the lists on this page, with their headings.
    fn lists(&self) -> Vec<(&'static str, Vec<&Charted<'_>>)> {
        let is_node = |(node, _): &&Charted<'_>| node.is_member || self.cluster.machines.is_empty();
        let (nodes, machines): (Vec<_>, Vec<_>) = self.nodes.items.iter().partition(is_node);
        let nodes = (!nodes.is_empty() || machines.is_empty()).then_some(("Nodes", nodes));
        nodes.into_iter().chain((!machines.is_empty()).then_some(("Machines", machines))).collect()
    }
}

/// A node or a machine with its charts.
type Charted<'a> = (&'a Node, Vec<Trend>);

pub(super) async fn list(State(monitor): Shared, uri: Uri) -> Html {
    let paging = Paging::parse_with_name(&uri)?;
    let search = paging.cluster.clone().unwrap_or_default();
    let clusters = clusters::search(&monitor, &search, paging.with_limit(ITEMS)).await?;
    let clusters = clusters.map(|cluster| {
        let figures = monitor.handle.readings().figures(cluster.name.as_ref(), monitor.now());
        let facts = facts::list(&cluster, &figures, monitor.now());
        (cluster, facts, Strip::new(&figures.uptime, monitor.now()))
    });
    let mut sources = sources::list(&monitor, Paging::all()).await?;
    sources.items.sort_by_key(|source| (source.state != "unavailable", source.state == "working"));
    sources.items.truncate(ITEMS);
    let mutes = issues::active_mutes(&monitor).await?;
    Ok(html(&ListPage { layout: Layout::new(&monitor, "Clusters"), search, clusters, sources, mutes }))
}

pub(super) async fn cluster(State(monitor): Shared, Id(name): Id, uri: Uri) -> Html {
    show(&monitor, Some(name.into()), &uri).await
}

/// Shows the machines without a cluster.
pub(super) async fn machines(State(monitor): Shared, uri: Uri) -> Html {
    show(&monitor, None, &uri).await
}

async fn show(monitor: &Monitor, name: Option<Name>, uri: &Uri) -> Html {
    let paging = Paging::parse(uri)?.with_limit(ITEMS);
    let details = clusters::find(monitor, name).await?;
    let cluster = &details.cluster;
    // The nodes keep the order of the drawing, unless a failing one could be on a later page.
    let is_paged = cluster.nodes_and_machines().count() > ITEMS;
    let nodes = paging.select(cluster.nodes_and_machines(), |node| {
        let urgency = if is_paged { urgency(node) } else { 0 };
        format!("{urgency}{}{}", if node.is_member { u8::from(node.read_only) } else { 2 }, name_of(node))
    });
    let (readings, now) = (monitor.handle.readings(), monitor.now());
    let nodes = nodes.map(|node| (node, trend::of_node(readings, node)));
    let activity = trend::of_cluster(readings, &details);
    let since = now - chrono::TimeDelta::hours(1);
    let snapshot = monitor.snapshot().await?;
    let closed = monitor.closed_issues().await?;
    let of_issues = IssueMarkers::new(&snapshot.issues, &closed, cluster.name.as_ref(), since);
    let changes = markers::of_changes(monitor, cluster.name.as_ref(), since..now).await;
    let of_nodes = nodes.items.iter().flat_map(|(_, all)| all).map(|(_, course)| course);
    let axis = Axis::last_hour(of_nodes.chain(activity.iter().map(|(.., course)| course)), now, changes);
    let axis_of = |resource: &Resource, course: &Course| {
        axis.for_chart(resource.node.as_ref(), of_issues.of(resource, &course.metric))
    };
    let chart = |(title, resource, course)| Chart::new(title, &course, &axis_of(&resource, &course));
    let charts = activity.into_iter().map(chart).collect();
    let trend =
        |(latest, course): (&Latest, _)| Trend::new(latest, &course, &axis_of(&latest.sample.resource, &course));
    let nodes = nodes.map(|(node, all)| (node, all.into_iter().map(trend).collect()));
    let mutes = issues::active_mutes(monitor).await?;
    let layout = Layout::new(monitor, "Clusters");
    let tables = [("Projections", &*details.projections), ("Subscriptions", &*details.subscriptions)];
    let is_shown = |coverage: &&Coverage| {
        let is_listed = || nodes.items.iter().any(|(node, _)| node.name == coverage.resource.node);
        coverage.resource.cluster == cluster.name && (cluster.name.is_some() || is_listed())
    };
    let coverages = snapshot.coverage.iter().filter(is_shown).collect();
    let facts = facts::list(cluster, &details.figures, monitor.now());
    let drawing = Drawing::new(cluster);
    let incidents = Incidents::new(closed).of(cluster.name.as_deref().unwrap_or_default());
    Ok(html(&ClusterPage {
        layout,
        details: &details,
        facts,
        strip: Strip::new(&details.figures.uptime, now),
        incidents,
        tables,
        cluster,
        drawing,
        charts,
        nodes,
        capacity: Capacity::of_cluster(monitor, &details),
        coverages,
        mutes,
    }))
}

/// Returns a digit that sorts failing nodes first, then those with issues.
fn urgency(node: &Node) -> u8 {
    if matches!(node.health, Health::Up | Health::NotPolled) { 1 + rank(node.severity) } else { 0 }
}

/// Returns whether a node needs no attention. A phone then collapses its charts.
fn is_healthy(node: &Node, trends: &[Trend]) -> bool {
    matches!(Mark::of_node(node).tone, Tone::Fine | Tone::Leader) && trends.iter().all(|trend| !trend.is_above_limit)
}

fn name_of(node: &Node) -> &str {
    node.name.as_deref().unwrap_or("all nodes")
}

/// Returns whether a state is the normal one of a member that does not lead.
fn is_following(state: &str) -> bool {
    matches!(state, "Follower" | "ReadOnlyReplica")
}

/// Returns the nodes for a row of the list. If there are too many, the failing ones come first.
fn row_nodes(cluster: &Cluster) -> Vec<&Node> {
    let mut nodes: Vec<&Node> = cluster.nodes.iter().collect();
    if nodes.len() > ROW_NODES {
        nodes.sort_by_cached_key(|node| urgency(node));
        nodes.truncate(ROW_NODES);
    }
    nodes
}

/// Returns the mutes of a cluster and of its nodes.
fn row_mutes<'a>(mutes: &'a [Mute], cluster: &Cluster) -> Muted<'a> {
    let name = cluster.name.as_ref();
    let mut row = Muted::of_cluster(mutes, name);
    for node in row_nodes(cluster).into_iter().filter(|node| node.name.is_some()) {
        row.mutes.extend(Muted::of_node(mutes, name, node.name.as_ref()).mutes);
    }
    row
}

/// Returns the highest current value of a metric in a cluster.
fn highest<'a>(cluster: &'a Cluster, metric: &str) -> Option<String> {
    let is_shown = &cluster.shown_parts();
    let shown =
        |node: &'a Node| node.readings.iter().filter(move |one| is_shown(node, one.sample.resource.part.as_ref()));
    highest_of(cluster.nodes_and_machines().flat_map(shown), metric)
}

/// Returns the highest current value of a metric in the row of a node.
fn highest_on(node: &Node, metric: &str) -> Option<String> {
    highest_of(node.readings.iter().filter(|one| node.shows(one.sample.resource.part.as_ref())), metric)
}

fn highest_of<'a>(readings: impl Iterator<Item = &'a Latest>, metric: &str) -> Option<String> {
    let current = readings.filter(|Latest { sample, current }| *current && *sample.name == *metric);
    let highest = current.map(|latest| &latest.sample).max_by(|a, b| a.value().total_cmp(&b.value()));
    highest.map(layout::value)
}

/// Returns the highest severity of the open and pending issues that have not recovered.
fn current_severity(details: &Details) -> Option<Severity> {
    details.problems.iter().filter(|problem| !problem.recovered).map(|problem| problem.severity).max()
}

/// Returns the class that gives the verdict its colour.
fn verdict_class(details: &Details) -> &'static str {
    match current_severity(details) {
        Some(severity) => severity.as_str(),
        None if details.verdict.state == clusters::State::Healthy => "healthy",
        None => "warning",
    }
}

/// Returns the bars of a chart of 90 days, as a path in a box of 90 × 20; `None` for fewer than two days.
fn daily_bars(days: &[DailyPoint]) -> Option<String> {
    let [_, .., last] = days else { return None };
    let top = days.iter().map(|day| day.bytes).fold(1.0, f64::max);
    let bar = |day: &DailyPoint| {
        format!("M{}.5 20v-{:.1}", 89 - (last.date - day.date).num_days(), day.bytes.max(0.0) / top * 20.0)
    };
    Some(days.iter().map(bar).collect())
}
