//! Passes the running agent's health reports and cluster members to `tidegate health` and `tidegate check --probe`.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, SystemClock};
use tidegate::event::{Cursor, Name, Resource};
use tidegate::health::HealthReport;
use tidegate::health::internal::Reader;
use tidegate::router::{Handle, Snapshot};
use tidegate::sinks::console::escape;
use tidegate::source::Source as _;
use tidegate::source::unnamed::{Fit, assign};
use tidegate::sources::kurrentdb::KurrentDb;
use tokio::time::{Instant, sleep, timeout};

use crate::failure::chain;
use crate::run::shard::IS_STANDBY;
use crate::run::{control, requests};

/// How long the agent waits for its first measurements after a start or a reload.
const FIRST_DATA: Duration = Duration::from_secs(3);
/// How long a command waits for the agent before it goes on alone.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Reports { clusters: Vec<String>, json: bool },
    Cursor { source: String },
    Cursors,
}

/// The reason why the data of an agent is unavailable, although that seems to run.
#[derive(Debug)]
pub(crate) struct NoData(String);

impl NoData {
    pub(crate) fn reason(&self) -> &str {
        &self.0
    }

    /// Returns the refusal of a standby, which names the active agent.
    pub(crate) fn of_standby(&self) -> Option<&str> {
        self.0.starts_with(IS_STANDBY).then_some(&self.0)
    }
}

impl fmt::Display for NoData {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "The result leaves out the issues and members that the agent has recorded: {}.", self.0)
    }
}

/// A health report in its printed form.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) is_healthy: bool,
    pub(crate) text: String,
}

impl Report {
    pub(crate) fn new(report: &HealthReport, as_json: bool) -> Result<Self, String> {
        let text = if as_json { to_json(report)? + "\n" } else { report.to_string() };
        Ok(Self { is_healthy: report.is_healthy(), text })
    }
}

pub(super) async fn answer(handle: Option<&Handle>, request: Request) -> Result<String, String> {
    let handle = handle.ok_or("the agent is not running")?;
    match request {
        Request::Cursor { source } => to_json(&handle.cursor(&source).await.map_err(|error| chain(&error))?),
        Request::Cursors => to_json(&handle.cursors().await.map_err(|error| chain(&error))?),
        Request::Reports { clusters, json } => {
            let names: Vec<&str> = clusters.iter().map(String::as_str).collect();
            let reports = read_reports(handle, &names).await?;
            let is_known = |report: &HealthReport| report.has_data() || report.is_paused();
            let printed = reports.iter().map(|report| is_known(report).then(|| Report::new(report, json)).transpose());
            to_json(&printed.collect::<Result<Vec<_>, _>>()?)
        }
    }
}

/// Returns the verdict on each cluster for `tidegate status`, the most urgent one first.
pub(super) async fn overview(handle: &Handle, snapshot: &Snapshot, is_complete: bool) -> Result<String, String> {
    const LISTED: usize = 5;
    let reader = Reader::new(handle, snapshot, SystemClock::new().now());
    let mut clusters = reader.by_urgency().into_iter();
    let mut lines = Vec::new();
    for (name, parts) in clusters.by_ref().take(if is_complete { usize::MAX } else { LISTED }) {
        let pending = handle.pending_issues(Resource::new().with_cluster(name.clone())).await;
        let details = reader.details(Some(name), parts, pending.map_err(|error| chain(&error))?);
        lines.push(format!("{}\n", escape(&details.verdict.text)));
        // The open issues follow in their own list.
        let pending = details.problems.iter().filter(|problem| problem.pending).take(LISTED);
        lines.extend(pending.map(|problem| format!("  pending: {}\n", escape(&problem.summary))));
    }
    if clusters.len() > 0 {
        lines.push(format!("Use --all for the other clusters ({}).\n", clusters.len()));
    }
    Ok(lines.concat())
}

async fn read_reports(handle: &Handle, clusters: &[&str]) -> Result<Vec<HealthReport>, String> {
    let began = Instant::now();
    loop {
        let reports = HealthReport::of_clusters(handle, clusters, SystemClock::new().now()).await;
        let reports = reports.map_err(|error| error.to_string())?;
        if began.elapsed() >= FIRST_DATA || !reports.iter().any(HealthReport::awaits_data) {
            return Ok(reports);
        }
        sleep(FIRST_DATA / 12).await;
    }
}

fn to_json(value: &impl Serialize) -> Result<String, String> {
    serde_json::to_string(value).map_err(|error| error.to_string())
}

/// Returns the agent's report on each cluster that it polls. The list is empty if no agent runs in the state directory.
pub(crate) async fn reports(
    dir: Option<&Path>,
    clusters: Vec<String>,
    json: bool,
) -> Result<Vec<Option<Report>>, String> {
    send(dir, Request::Reports { clusters, json }).await.map_err(|missing| missing.to_string())
}

/// Returns the cluster with the members that a running agent remembers.
pub(crate) async fn with_memory(dir: Option<&Path>, cluster: &KurrentDb) -> Result<KurrentDb, NoData> {
    Ok(cursor(dir, cluster).await?.into_iter().fold(cluster.clone(), KurrentDb::remembering))
}

/// Returns the running agent's cursor for a cluster.
pub(crate) async fn cursor(dir: Option<&Path>, cluster: &KurrentDb) -> Result<Option<Cursor>, NoData> {
    let cursor: Option<Cursor> = send(dir, Request::Cursor { source: cluster.name().to_owned() }).await?;
    match cluster.unnamed() {
        // The file can have another order than the one that the agent has loaded.
        Some(source) if cursor.as_ref().is_none_or(|cursor| source.fit(cursor) < Fit::Exact) => {
            Ok(select(cluster, send(dir, Request::Cursors).await?))
        }
        _ => Ok(cursor),
    }
}

/// Returns the cursor of a cluster among those of all sources.
pub(crate) fn select(cluster: &KurrentDb, mut cursors: Vec<(Name, Cursor)>) -> Option<Cursor> {
    let index = if let Some(source) = cluster.unnamed() {
        let named: Vec<_> = cursors.iter().map(|(name, cursor)| (&**name, cursor)).collect();
        assign(&[(cluster.name(), source)], &named).pop()?
    } else {
        cursors.iter().position(|(name, _)| **name == *cluster.name())
    };
    Some(cursors.swap_remove(index?).1)
}

async fn send<T: DeserializeOwned + Default>(dir: Option<&Path>, request: Request) -> Result<T, NoData> {
    let Some(dir) = dir.filter(|dir| control::may_have_socket(dir)) else { return Ok(T::default()) };
    let response = timeout(TIMEOUT, control::send(dir, &requests::Request::Clusters(request))).await;
    let response = response.unwrap_or_else(|_| Err("the agent does not respond".to_owned())).flatten();
    let parsed = response.and_then(|text| serde_json::from_str(&text).map_err(|error| error.to_string()));
    parsed.map_err(NoData)
}
