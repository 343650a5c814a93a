//! Schedules the requests for a node's metrics.

mod measure;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_detect::internal::{COPYING_NODE, METRICS_MISSING, METRICS_MISSING_REASON};
use tidegate_event::internal::{Audience, METRICS_PART};
use tidegate_event::{Name, Presence, Resource, Sample, Signal, text};
use tidegate_scrape::SeriesTracker;
use tidegate_source::MetricDemand;
use tokio::time::{Instant, sleep_until};

use crate::client::RequestError;
use crate::connectors::Connectors;
use crate::derived::{BlockedQueues, FailedCalls, Maintenance, Pauses, SecondaryIndex};
use crate::latest::Latest;
use crate::license::LicensePoller;
use crate::list::{self, List, Origin};
use crate::metrics::{Figure, Reader, ReaderOptions, Scrape};
use crate::node::Node;
use crate::node_client::{Endpoint, INFO, NodeClient};
use crate::platform::Platform;
use crate::projections::{Projections, REASON_LIMIT};
use crate::subscriptions::{ParkedReasons, Subscriptions};
use crate::supplies::{self, Reporter, Supplies};
use crate::texts;
use crate::watchdog::Watchdog;

/// The longest time limit of a request. A shorter interval reduces it.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);
pub(crate) const METRICS: Endpoint = Endpoint {
    path: "/metrics",
    // Every version supports this format, and OpenMetrics has the same content.
    accept: "text/plain; version=0.0.4, */*; q=0.1",
    timeout: TIMEOUT,
    limit: Reader::MOST_BYTES,
    not_found: "`DisableStatsOnHttp` is set on the node, its version is below 23.6",
};

/// The reason why the metrics of a node cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MetricsFailure {
    /// A 401 that ends without any action.
    #[error("{COPYING_NODE}")]
    Copying,
    /// This machine lacks descriptors or memory.
    #[error("{0}")]
    Exhausted(RequestError),
    #[error("{0}")]
    Other(String),
}

impl MetricsFailure {
    fn other(error: impl std::fmt::Display) -> Self {
        Self::Other(error.to_string())
    }
}

#[derive(Debug, Clone)]
pub(crate) struct MetricsSettings {
    pub(crate) cluster: Resource,
    pub(crate) interval: Duration,
    pub(crate) timeout: Duration,
    /// The speed of the nodes' time relative to real time.
    pub(crate) pace: f64,
    /// The time between two requests for the license.
    pub(crate) license_interval: Duration,
    pub(crate) demand: MetricDemand,
    pub(crate) include: Vec<String>,
    pub(crate) exclude: Vec<String>,
    pub(crate) has_original_names: bool,
    pub(crate) platform: Platform,
    pub(crate) reads_parked: bool,
    /// Whether the second request, which rates need, comes at its earliest time.
    pub(crate) is_short_run: bool,
    pub(crate) physical_cores: Option<u32>,
    pub(crate) physical_memory: Option<u64>,
    /// The nodes whose load, memory and disks another source measures.
    pub(crate) measured_elsewhere: BTreeSet<Name>,
}

impl MetricsSettings {
    pub(crate) fn resource(&self, node: &Node) -> Resource {
        self.cluster.clone().with_node(node.name.clone())
    }

    pub(crate) fn reader(&self, node: &Node) -> Reader {
        let options = ReaderOptions::new(self.resource(node))
            .with_physical_cores(self.physical_cores.unwrap_or(0))
            .with_physical_memory(self.physical_memory.unwrap_or(0))
            .with_standard(!self.measured_elsewhere.contains(&node.name))
            .with_include(self.include.iter().cloned())
            .with_exclude(self.exclude.iter().cloned());
        Reader::new(ReaderOptions { has_original_names: self.has_original_names, platform: self.platform, ..options })
    }
}

/// Polls the metrics of one node. It moves into the task that waits for the next request and returns with the signals.
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct MetricsPoller {
    node: Node,
    resource: Resource,
    reader: Reader,
    demand: MetricDemand,
    pub(crate) watchdog: Watchdog,
    /// All nodes of the cluster.
    pub(crate) nodes: Arc<[Node]>,
    interval: Duration,
    pace: f64,
    endpoint: Endpoint<'static>,
    next: Instant,
    /// The time of the request after the next one.
    following: Instant,
    client: Arc<NodeClient>,
    latest: Arc<Latest>,
    license: LicensePoller,
    /// The consumers, while the node is the leader.
    leader: Option<Box<(Projections, Subscriptions, Connectors)>>,
    parked: ParkedReasons,
    volumes: List,
    /// The volumes in the last [`ServerFigures`] that were sent.
    database_volumes: Option<Vec<Name>>,
    queues: List,
    blocked_queues: BlockedQueues,
    failed_calls: FailedCalls,
    maintenance: Maintenance,
    pauses: Pauses,
    secondary_index: SecondaryIndex,
    series: SeriesTracker,
    /// Whether a request has failed, or the node had another role, since it last was the leader.
    has_paused: bool,
    /// Whether any response was read since the source was opened.
    has_scraped: bool,
    /// The missing figures that were already reported as gaps.
    reported_missing: Vec<Figure>,
    has_warned: bool,
    /// Whether the node has responded to the last request.
    has_responded: bool,
    /// The time of the first of the requests that have failed in a row.
    failed_at: Option<DateTime<Utc>>,
    reporter: Reporter,
}

impl MetricsPoller {
    /// Schedules the first request at once, or within half an interval if many nodes are added together, and the second
    /// after half an interval to one and a half. `phase` (0 to 1) spreads the later requests over the interval.
    pub(crate) fn new(
        settings: &MetricsSettings,
        node: Node,
        client: Arc<NodeClient>,
        latest: Arc<Latest>,
        phase: f64,
    ) -> Self {
        let now = Instant::now();
        let phase = if settings.is_short_run { 0.5 } else { phase.clamp(0.0, 1.0) };
        let following = now + settings.interval.mul_f64(if phase < 0.5 { phase + 1.0 } else { phase });
        Self {
            resource: settings.resource(&node),
            reader: settings.reader(&node),
            demand: settings.demand.clone(),
            watchdog: Watchdog::default(),
            nodes: Arc::new([]),
            interval: settings.interval,
            pace: settings.pace,
            endpoint: Endpoint { timeout: settings.timeout, ..METRICS },
            next: now + client.client.fleet.ramp.delay(now, settings.interval / 2),
            following: client.client.fleet.ramp.align(following, settings.interval),
            license: LicensePoller::new(settings.license_interval),
            leader: None,
            parked: ParkedReasons::new(settings.reads_parked),
            volumes: List::new(&list::VOLUMES),
            database_volumes: None,
            queues: List::new(&list::QUEUES),
            blocked_queues: BlockedQueues::default(),
            failed_calls: FailedCalls::default(),
            maintenance: Maintenance::default(),
            pauses: Pauses::default(),
            secondary_index: SecondaryIndex::default(),
            series: SeriesTracker::default(),
            has_paused: false,
            has_scraped: false,
            node,
            client,
            latest,
            reported_missing: Vec::new(),
            has_warned: false,
            has_responded: false,
            failed_at: None,
            reporter: Reporter::default(),
        }
    }

    pub(crate) fn node(&self) -> &Node {
        &self.node
    }

    /// Waits for the next request and converts the response.
    pub(crate) async fn next(&mut self) -> Vec<Signal> {
        sleep_until(self.next).await;
        self.client.client.fleet.turns.for_scrape().await;
        let at = self.client.clock.system_time();
        self.has_responded = false;
        // Boxed, so that the task is small while it waits.
        let result = Box::pin(self.measure(at)).await;
        self.schedule_next();
        if let Err(failure @ MetricsFailure::Exhausted(_)) = &result {
            self.reporter = Reporter::default();
            return vec![self.gap(&failure.to_string())];
        }
        let has_failed = result.is_err();
        let mut signals = match result {
            Ok((signals, supplies)) => self.finish(signals, &supplies, None, at),
            Err(failure) => self.fail(&failure, at),
        };
        signals.extend(self.up(!has_failed, at));
        // The clock may have been set back.
        self.failed_at = has_failed.then(|| self.failed_at.unwrap_or(at).min(at));
        self.has_paused = has_failed || self.leader.is_none();
        signals
    }

    fn schedule_next(&mut self) {
        let now = Instant::now();
        while self.following <= now {
            self.following += self.interval;
        }
        self.next = self.following;
    }

    /// Returns the series `up`, which dashboards expect next to the server's names.
    fn up(&self, is_up: bool, at: DateTime<Utc>) -> Option<Signal> {
        if !self.reader.has_original_names() {
            return None;
        }
        let mut sample = Origin { resource: &self.resource, at }.gauge("up", &[], f64::from(u8::from(is_up)))?;
        sample.audience = Audience::Sinks;
        Some(sample.into())
    }

    /// Adds the signals that end a measurement. `failure`: why the metrics cannot be read.
    fn finish(
        &mut self,
        mut signals: Vec<Signal>,
        supplies: &Supplies,
        failure: Option<String>,
        at: DateTime<Utc>,
    ) -> Vec<Signal> {
        let mut last = self.reporter.report(supplies, Origin { resource: &self.resource, at });
        last.extend(self.missing(failure, at));
        // Many intakes can wait for the router, so their capacity must not double.
        signals.reserve_exact(last.len());
        signals.extend(last);
        signals
    }

    fn fail(&mut self, failure: &MetricsFailure, at: DateTime<Utc>) -> Vec<Signal> {
        let reason = failure.to_string();
        let mut signals = vec![self.gap(&reason)];
        self.maintenance = Maintenance::default();
        let has_gossip = self.latest.read(&self.node.name, |node| Some(node.presence == Presence::Up));
        let round = self.latest.lock().at;
        // The gossip reports a node that is down. Only a round after the first failure shows that the node is up.
        let is_up = |first| has_gossip.is_none_or(|has_responded| has_responded && round > first);
        let is_excused = matches!(failure, MetricsFailure::Copying);
        if is_excused {
            signals.extend(self.excuse(at));
        }
        if is_excused || (!self.has_responded && !self.failed_at.is_some_and(is_up)) {
            self.reporter = Reporter::default();
            return signals;
        }
        let is_leader =
            if has_gossip.is_some() { self.latest.is_leader(&self.node.name) } else { self.leader.take().is_some() };
        self.finish(signals, &supplies::of_failure(&reason, &self.reader, is_leader), Some(reason), at)
    }

    /// Returns the samples for the issue `not-measured`. `reason`: why the metrics cannot be read.
    fn missing(&self, reason: Option<String>, at: DateTime<Utc>) -> impl Iterator<Item = Signal> {
        let sample = |name: &str, value: f64| {
            Sample::new(texts::name(name), self.resource.clone(), value, texts::name("1"), at).ok()
        };
        let value = f64::from(u8::from(reason.is_some()));
        let reason = reason.and_then(|reason| {
            let labels = [("reason", text::line(&reason, REASON_LIMIT))].into_iter().collect();
            Some(sample(METRICS_MISSING_REASON, 1.0)?.with_labels(labels))
        });
        reason.into_iter().chain(sample(METRICS_MISSING, value)).map(Signal::from)
    }

    /// Returns the samples that end the wait for `not-measured`, and close that issue, while the node copies the log.
    fn excuse(&self, at: DateTime<Utc>) -> impl Iterator<Item = Signal> {
        let origin = Origin { resource: &self.resource, at };
        [(METRICS_MISSING_REASON, 1.0), (METRICS_MISSING, 0.0)].into_iter().filter_map(move |(name, value)| {
            let mut sample = origin.gauge(name, &[("reason", COPYING_NODE)], value)?;
            sample.audience = Audience::Detectors;
            Some(sample.into())
        })
    }

    /// Returns a gap of the part `metrics`, since the node's gossip and log may still be available.
    fn gap(&mut self, reason: &str) -> Signal {
        // Missing figures are reported again once the node responds.
        self.reported_missing.clear();
        let why = format!("cannot read /metrics: {reason}");
        Signal::Gap { resource: self.resource.clone().with_part(METRICS_PART), why }
    }
}

/// Requests the metrics of a node during a gossip round, which must not wait for long.
pub(crate) async fn scrape_once(client: &NodeClient, node: &Node) -> Option<Scrape> {
    let endpoint = Endpoint { timeout: INFO.timeout, ..METRICS };
    let response = client.get(node, &endpoint, true).await.ok().filter(|response| response.status.is_success())?;
    let mut reader = Reader::new(ReaderOptions::new(Resource::new()));
    reader.read(&response.body, &response.content_type, client.clock.system_time()).ok()
}
