//! The health report as the text of `tidegate health`.

use std::fmt::{self, Formatter};

use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_base::{Clock, SystemClock};
use tidegate_event::figure::bytes;
use tidegate_event::internal::Kind;
use tidegate_event::{ClusterState, Name, Resource, text};
use tidegate_router::{ClusterFigures, CoverageLine, Handle, RouterError};

use crate::cluster::{Details, Reader};
use crate::consumers::Consumer;
use crate::nodes::Node;
use crate::verdict::{HealthState, Problem};
use crate::volumes::tightest;
use crate::{advice, facts, format};

/// The most entries of a section, so that the report fits on a screen.
const ENTRIES: usize = 5;
const NAMED_KINDS: usize = 6;
const LINE_LENGTH: usize = 1_000;
const NO_LOGS: &str = "This command reads no logs.";
const NO_HISTORY: &str =
    "Problems that show only over minutes, such as a filling disk or a hung consumer. They need a running agent.";

/// The report on a cluster that a router polls.
///
/// `Display` writes the text of `tidegate health`, and `Serialize` the JSON of `tidegate health --json`.
#[derive(Debug, Serialize)]
pub struct HealthReport {
    #[serde(flatten)]
    details: Details,
    not_checked: String,
    #[serde(skip)]
    now: DateTime<Utc>,
}

impl HealthReport {
    /// Reads the report of a cluster. It sends no request to the nodes. The state of a cluster without data is unknown.
    ///
    /// # Errors
    /// If the router has stopped.
    pub async fn of_cluster(handle: &Handle, cluster: &str) -> Result<Self, RouterError> {
        Ok(Self::of_clusters(handle, &[cluster], SystemClock::new().now()).await?.remove(0))
    }

    /// Reads one report for each cluster, from one snapshot. `now`: the time by the router's clock.
    ///
    /// # Errors
    /// If the router has stopped.
    pub async fn of_clusters(handle: &Handle, clusters: &[&str], now: DateTime<Utc>) -> Result<Vec<Self>, RouterError> {
        let snapshot = handle.snapshot().await?;
        let reader = Reader::new(handle, &snapshot, now);
        let mut all = reader.all();
        let mut reports = Vec::new();
        for name in clusters {
            let cluster = Resource::new().with_cluster(*name);
            let parts = all.remove(&cluster.cluster).unwrap_or_default();
            let details = reader.details(cluster.cluster.clone(), parts, handle.pending_issues(cluster).await?);
            reports.push(Self { not_checked: limits_of_agent(&details, now), details, now });
        }
        Ok(reports)
    }

    /// Reads the report of a router that has run for some seconds, and adds the advice of an inspection.
    ///
    /// # Errors
    /// If the router has stopped.
    #[doc(hidden)]
    pub async fn read(handle: Handle, cluster: &str, further_advice: &[String]) -> Result<Self, String> {
        let Self { mut details, now, .. } =
            Self::of_cluster(&handle, cluster).await.map_err(|error| error.to_string())?;
        for sentence in further_advice.iter().map(|text| advice::sentence(text)) {
            if !details.advice.contains(&sentence) {
                details.advice.push(sentence);
            }
        }
        let needs_log = |kind: &Name| Kind::named(kind).is_some_and(Kind::needs_log);
        for line in details.not_watched.iter_mut().filter(|line| line.kinds.iter().all(needs_log)) {
            NO_LOGS.clone_into(&mut line.reason);
            line.fix.clear();
        }
        Ok(Self { details, not_checked: NO_HISTORY.to_owned(), now })
    }

    /// Returns whether the router has only just started, so that the report will soon be more complete.
    pub fn awaits_data(&self) -> bool {
        self.details.verdict.awaits_data
    }

    /// Returns whether the router has polled the cluster.
    pub fn has_data(&self) -> bool {
        self.details.cluster.nodes_and_machines().any(|node| node.has_data)
    }

    /// Returns whether the router does not monitor the cluster, because that is retired or has failed to provision.
    pub fn is_paused(&self) -> bool {
        self.details.cluster.paused_because.is_some()
    }

    /// Returns whether the cluster has no problem, and no data is missing.
    pub fn is_healthy(&self) -> bool {
        self.state() == HealthState::Healthy
    }

    /// Returns the overall result.
    pub fn state(&self) -> HealthState {
        self.details.verdict.state
    }

    /// Returns that result as a sentence, such as `Cluster orders has 2 problems.`
    pub fn summary(&self) -> &str {
        &self.details.verdict.text
    }

    /// Returns up to 100 problems: open issues before pending ones, then by severity.
    pub fn problems(&self) -> &[Problem] {
        &self.details.problems
    }

    /// Returns the size, the nodes and the leader; `None` without current gossip.
    pub fn cluster_state(&self) -> Option<&ClusterState> {
        self.details.cluster.state.as_deref()
    }

    /// Returns the write rate, the volumes and the expiry dates.
    pub fn figures(&self) -> &ClusterFigures {
        &self.details.figures
    }

    /// Returns the advice on the setup. It opens no issue.
    pub fn advice(&self) -> &[String] {
        &self.details.advice
    }

    /// Returns the kinds of issue that cannot be detected, with the reasons.
    pub fn not_watched(&self) -> &[CoverageLine] {
        &self.details.not_watched
    }

    fn write_problems(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Details { verdict, problems, .. } = &self.details;
        writeln!(f, "{}", line(&verdict.text))?;
        for (number, Problem { severity, summary, pending, muted, cause, remedy, .. }) in
            problems.iter().take(ENTRIES).enumerate()
        {
            let state = if *pending {
                ", pending"
            } else if *muted {
                ", muted"
            } else {
                ""
            };
            writeln!(f, "  {severity}{state}: {}", line(summary))?;
            let steps = remedy.iter().flat_map(|remedy| remedy.lines());
            for detail in cause.as_deref().into_iter().chain(steps).filter(|_| number == 0 || *pending) {
                writeln!(f, "    {}", line(detail))?;
            }
        }
        write_rest(f, verdict.problems)?;
        if problems.iter().take(ENTRIES).any(|problem| problem.pending) {
            writeln!(f, "  A pending problem exists now, and opens an issue if it lasts.")?;
        }
        Ok(())
    }

    fn write_nodes(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let mut rows = vec![["Node", "Role", "Version", "Lag", "Memory", "Free space"].map(str::to_owned)];
        rows.extend(self.details.cluster.nodes.iter().map(|node| self.row(node)));
        let machines = &self.details.cluster.machines;
        if !machines.is_empty() {
            rows.extend(
                [[""; 6], ["Machine", "State", "", "", "Memory", "Free space"]].map(|row| row.map(str::to_owned)),
            );
            rows.extend(machines.iter().map(|machine| self.row(machine)));
        }
        let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or_default();
        for row in &rows {
            let cells: Vec<String> =
                row.iter().enumerate().map(|(column, cell)| format!("{cell:0$}", width(column))).collect();
            writeln!(f, "{}", cells.join("  ").trim_end())?;
        }
        Ok(())
    }

    fn row(&self, node: &Node) -> [String; 6] {
        let reading = |metric: &str| {
            let current = node.readings.iter().filter(|latest| latest.current && *latest.sample.name == *metric);
            current.map(|latest| &latest.sample).max_by(|a, b| a.value().total_cmp(&b.value())).map(format::value)
        };
        let volumes = self.details.figures.volumes.iter().filter(|volume| volume.current && volume.node == node.name);
        let volumes: Vec<_> = volumes.filter(|volume| node.shows(Some(&volume.name))).collect();
        let fullest = tightest(&volumes, |volume| volume.free / volume.size).into_iter();
        let fullest =
            fullest.map(|volume| format!("{} of {} ({})", bytes(volume.free), bytes(volume.size), volume.name));
        let cells = [
            node.name.as_deref().map(str::to_owned),
            Some(node.role().to_owned()),
            node.version.as_deref().map(str::to_owned),
            reading("tidegate.replication_lag"),
            reading("tidegate.memory_usage"),
            fullest.reduce(|database, other| format!("{database}, {other}")),
        ];
        cells.map(|cell| line(cell.as_deref().unwrap_or("-")))
    }
}

impl fmt::Display for HealthReport {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Details { cluster, figures, projections, subscriptions, advice, not_watched, .. } = &self.details;
        self.write_problems(f)?;
        writeln!(f)?;
        self.write_nodes(f)?;
        writeln!(f)?;
        for fact in facts::list(cluster, figures, self.now) {
            writeln!(f, "{}: {}", fact.title, line(&fact.text))?;
        }
        for (title, consumers) in [("Projections", projections), ("Subscriptions", subscriptions)] {
            if !consumers.is_empty() {
                writeln!(f, "{title}: {}", consumers.len())?;
                write_entries(f, &consumers.iter().filter_map(attention).collect::<Vec<_>>())?;
            }
        }
        if !self.details.consumers.is_empty() {
            writeln!(f, "Consumers: {}", self.details.consumers.len())?;
            let lags = self.details.consumers.iter().map(|one| format!("{} on {}: {}", one.name, one.stream, one.text));
            write_entries(f, &lags.collect::<Vec<_>>())?;
        }
        if !self.details.observations.is_empty() {
            writeln!(f, "Observed, but only a problem if it lasts:")?;
            write_entries(f, &self.details.observations.iter().map(|one| one.summary.clone()).collect::<Vec<_>>())?;
        }
        if !advice.is_empty() {
            writeln!(f, "Advice:")?;
            for step in advice.iter().take(ENTRIES).flat_map(|advice| advice.lines()) {
                writeln!(f, "  {}", line(step))?;
            }
            write_rest(f, advice.len())?;
        }
        let errors =
            cluster.nodes.iter().filter_map(|node| Some(format!("{}: {}", node.name.as_ref()?, node.error.as_ref()?)));
        let kinds = not_watched.iter().map(gap);
        writeln!(f, "Not checked:")?;
        write_entries(f, &errors.chain(kinds).collect::<Vec<_>>())?;
        writeln!(f, "  {}", self.not_checked)
    }
}

fn limits_of_agent(details: &Details, now: DateTime<Utc>) -> String {
    if details.cluster.paused_because.is_some() {
        return "The whole cluster, until the notification `cluster-available` resumes its monitoring.".to_owned();
    }
    let polled = details.cluster.nodes.iter().filter(|node| node.is_member).map(|node| node.at).min();
    let age = polled.map_or(0, |at| (now - at).num_seconds().max(0));
    format!(
        "Changes since the running agent's last poll, up to {age} s ago. For clocks and insecure mode, run `check --probe`."
    )
}

fn gap(line: &CoverageLine) -> String {
    let mut short = line.clone();
    if line.kinds.len() > NAMED_KINDS {
        short.kinds = vec![format!("{} kinds of issue", line.kinds.len()).into()];
    }
    format!("{}. {} {}", short.subject(), line.reason, line.fix)
}

/// Describes a consumer that needs attention.
fn attention(consumer: &Consumer) -> Option<String> {
    // By default, a busy subscription saves a checkpoint every 1,000 events.
    let usual_backlog = if consumer.backlog_unit == Some("bytes") { 1e6 } else { 1e3 };
    let is_running = consumer.state.as_deref() == Some("Running");
    let findings = [
        consumer.state.as_deref().filter(|state| *state == "Faulted").map(str::to_lowercase),
        consumer
            .progress_text()
            .filter(|_| is_running && consumer.progress < Some(0.99))
            .map(|share| format!("at {share}")),
        consumer
            .backlog_text()
            .filter(|_| consumer.backlog > Some(usual_backlog))
            .map(|backlog| format!("backlog {backlog}")),
        (consumer.connections == Some(0.0)).then(|| "no consumer".to_owned()),
        consumer.parked.filter(|parked| *parked > 0.0).map(|parked| format!("{} parked", facts::count(parked))),
    ];
    let findings: Vec<String> = findings.into_iter().flatten().collect();
    let stream = consumer.stream.as_ref().map(|stream| format!(" on {stream}")).unwrap_or_default();
    (!findings.is_empty()).then(|| format!("{}{stream}: {}", consumer.name, findings.join("; ")))
}

fn write_entries(f: &mut Formatter<'_>, entries: &[String]) -> fmt::Result {
    for entry in entries.iter().take(ENTRIES) {
        writeln!(f, "  {}", line(entry))?;
    }
    write_rest(f, entries.len())
}

fn write_rest(f: &mut Formatter<'_>, total: usize) -> fmt::Result {
    if total > ENTRIES { writeln!(f, "  and {} more; see --json", total - ENTRIES) } else { Ok(()) }
}

/// Makes a text from a node safe for a terminal.
fn line(words: &str) -> String {
    text::line(words.trim_end(), LINE_LENGTH)
}
