use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::Course;
use tidegate_detect::internal::{ByCluster, CONSUMER_LAG, FAILED_CALLS, Impact, Variation, is_outage};
use tidegate_detect::kinds::{ConsumerStatus, Consumers, FigureInput, NODE_METRICS, REPLICATION_LAG};
use tidegate_detect::{ClusterConsensus, ClusterRound, ClusterRounds, Detector, LagReading};
use tidegate_event::fleet;
use tidegate_event::{ClusterState, Event, IssueEvent, Member, Name, Resource, Sample, Signal, time};
use tidegate_store::{Change, Space, StateStore, StoreError};

use clusters::Clusters;
pub use figures::{ClusterFigures, DailyPoint, DailyUptime, DailyUsage, VolumeFigures};
use gossip::{Gossip, Pauses};
use recent_lines::RecentLines;
use series::Series;
use traces::Traces;

use crate::engine::TimerSlot;

mod clusters;
mod daily;
mod days;
mod figures;
mod gossip;
mod meters;
mod past;
pub(crate) mod recent_lines;
mod record;
mod series;
#[cfg(test)]
mod tests;
mod traces;
mod uptime;
mod usage;

/// The limits for the memory. A usual node takes 6 kB.
const MAX_NODES: usize = fleet::MAX_NODES;
const MAX_SERIES: usize = 16;
/// How long a node without new data is listed, unless the last round of gossip had it.
const KEEP: TimeDelta = TimeDelta::hours(1);
/// Data that is older than the last of its kind by more than this shows that the clock was set back.
const LONGEST_DELAY: TimeDelta = TimeDelta::minutes(1);
/// How long a new router keeps the gossip of the one before. Without a round by then, it does not poll the cluster.
const FIRST_ROUND: TimeDelta = TimeDelta::minutes(1);
/// How often new data causes a search for expired entries.
const SWEEP: TimeDelta = TimeDelta::minutes(1);

/// The latest readings of each monitored node: load, memory, disks, pauses, queues, replication lag, and the state in its
/// cluster. Cheap to clone.
///
/// They are kept in memory, for at most 150,000 nodes and 500,000 projections and subscriptions. Only the daily history of the
/// [figures](Self::figures) is saved.
#[derive(Debug, Clone, Default)]
pub struct Readings {
    state: Arc<Mutex<State>>,
    /// The log lines are here because a reload passes the readings to the next router.
    lines: Arc<Mutex<RecentLines>>,
    /// The timers of a stopped router, for the same reason.
    pub(crate) timers: TimerSlot,
}

/// The state of a node.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// The cluster and the node.
    pub resource: Resource,
    /// When the last data arrived, or the last request for gossip failed.
    pub at: DateTime<Utc>,
    /// When the last data arrived; without any, when the first request failed.
    pub data_at: DateTime<Utc>,
    /// The node's own entry in its gossip; `None` without gossip.
    pub member: Option<Member>,
    /// The node's own entry in its last response, also if later requests have failed.
    pub last_member: Option<Member>,
    /// All members in the node's gossip, as it sees them.
    pub view: Vec<Member>,
    /// The [leaders](ClusterConsensus::leaders) of its cluster in the last round.
    pub leaders: Vec<Name>,
    /// The state of its cluster after that round.
    pub cluster_state: Option<Arc<ClusterState>>,
    /// The peers that it has listed as dead in the last minute, although they responded.
    pub lost_peers: Vec<Name>,
    /// The time of the last request for gossip; `None` if the last round did not include the node.
    pub polled_at: Option<DateTime<Utc>>,
    /// The time between two regular rounds of gossip, as reported by the source or measured; `None` until then.
    pub gossip_interval: Option<TimeDelta>,
    /// The error, if the last request for gossip failed.
    pub error: Option<String>,
    /// Since when the requests for gossip fail.
    pub failing_since: Option<DateTime<Utc>>,
    /// The latest value of each metric: load, memory, disks, the longest pause, the longest delay of a queue, the lag.
    pub samples: Vec<Sample>,
    /// The usual time between two samples, by metric; without the replication lag.
    intervals: BTreeMap<Name, TimeDelta>,
}

impl NodeStatus {
    /// Returns the time between two samples of the node's slowest metric; `None` before the second sample.
    pub fn metrics_interval(&self) -> Option<TimeDelta> {
        self.intervals.values().max().copied()
    }

    /// Returns the time from one of the [samples](Self::samples) to the next of its metric; `None` if it is unknown.
    pub fn interval_after(&self, sample: &Sample) -> Option<TimeDelta> {
        if &*sample.name == REPLICATION_LAG {
            // A round without a leader has no lag.
            let is_of_last_round = self.polled_at.map(time::truncate) == Some(sample.at);
            return if is_of_last_round { self.gossip_interval } else { None };
        }
        self.intervals.get(&sample.name).copied()
    }
}

/// A value for each node, by its name.
type Nodes<T> = ByCluster<Option<Name>, T, MAX_NODES>;
type Limit = (f64, Option<Arc<dyn Variation>>);

#[derive(Debug, Default)]
struct State {
    nodes: Nodes<Node>,
    rounds: ClusterRounds,
    consumers: Consumers,
    clusters: Clusters,
    traces: Traces,
    /// By metric: the threshold of each detector, and its overrides.
    limits: BTreeMap<Name, Vec<Limit>>,
    swept_at: DateTime<Utc>,
    /// The last minute since 1970 that was added to the daily load and memory usage.
    usage_minute: i64,
}

#[derive(Debug, Default)]
struct Node {
    at: DateTime<Utc>,
    /// `None` if the last round of its cluster did not include it.
    gossip: Option<Gossip>,
    pauses: Pauses,
    /// By the [`index`] of the metric, and the part of the node. Boxed, because the map reserves room for eleven.
    series: BTreeMap<(usize, Option<Name>), Box<Series>>,
}

impl Readings {
    /// Returns the cluster and name of each node, in this order. Forgets nodes without new data in the hour before `now`,
    /// except those in the last round of gossip of their cluster.
    pub fn nodes(&self, now: DateTime<Utc>) -> Vec<Resource> {
        let mut state = self.lock();
        state.expire(now);
        let mut nodes: Vec<_> = state.nodes.keys().map(|(cluster, node)| node_resource(cluster, node)).collect();
        nodes.sort_unstable();
        nodes
    }

    /// Returns the [`nodes`](Self::nodes), and the resources of the `open` issues. The alerts of other programs have no readings.
    pub fn known_nodes(&self, open: &[IssueEvent], now: DateTime<Utc>) -> Vec<Resource> {
        let mut nodes = self.nodes(now);
        nodes.extend(open.iter().map(|issue| issue.key.resource().clone()));
        nodes
    }

    /// Returns the state of a node; `None` if there is no recent data.
    pub fn node(&self, resource: &Resource) -> Option<NodeStatus> {
        if resource.part.is_some() {
            return None;
        }
        let state = self.lock();
        let node = state.nodes.get(&resource.cluster, &resource.node)?;
        let gossip = node.gossip.as_ref();
        let (failing_since, error) = gossip.and_then(|gossip| gossip.failure.clone()).unzip();
        let last_member = gossip.and_then(|gossip| gossip.member.clone());
        let cluster_state = gossip.and_then(|gossip| gossip.state.clone());
        let measured = node.series.values().filter(|series| &*series.last.name != REPLICATION_LAG);
        Some(NodeStatus {
            resource: resource.clone(),
            at: gossip.map_or(node.at, |gossip| gossip.at.max(node.at)),
            data_at: node.at,
            member: if error.is_none() { last_member.clone() } else { None },
            last_member,
            view: gossip.map(|gossip| gossip.view.clone()).unwrap_or_default(),
            leaders: cluster_state.as_ref().map(|state| state.leaders.clone()).unwrap_or_default(),
            cluster_state,
            lost_peers: gossip.iter().flat_map(|gossip| gossip.lost.keys().cloned()).collect(),
            polled_at: gossip.map(|gossip| gossip.at),
            gossip_interval: node.pauses.interval(),
            error,
            failing_since,
            samples: node.series.values().map(|series| series.last.clone()).collect(),
            intervals: measured.filter_map(|series| Some((series.last.name.clone(), series.interval?))).collect(),
        })
    }

    /// Returns the values of a metric in the last hour, oldest first: the highest one of each two minutes. Empty if the metric
    /// has no readings.
    pub fn history(&self, resource: &Resource, metric: &str) -> Vec<(DateTime<Utc>, f64)> {
        self.lock().series(resource, metric).map(Series::history).unwrap_or_default()
    }

    /// Returns the last hour of a metric of a node, a cluster or a consumer, for a chart.
    #[doc(hidden)]
    pub fn course(&self, resource: &Resource, metric: &str) -> Option<Course> {
        let limit = self.limit_at(resource, metric);
        let state = self.lock();
        let Some(series) = state.series(resource, metric) else { return state.traces.course(resource, metric) };
        Some(Course { metric: series.last.name.clone(), unit: series.last.unit.clone(), limit, points: series.trace() })
    }

    /// Returns the time and the result of the last gossip round in the cluster of `resource`.
    pub(crate) fn last_round(&self, resource: &Resource) -> Option<(DateTime<Utc>, Arc<ClusterState>)> {
        self.lock()
            .nodes
            .of(&resource.cluster)
            .find_map(|(_, node)| node.gossip.as_ref().and_then(|last| Some((last.at, last.state.clone()?))))
    }

    /// Returns the gaps in the [history](Self::history), each from the last sample before it to the first one after it.
    ///
    /// A gap is longer than a minute, and than two and a half times the usual time between two samples.
    pub fn gaps(&self, resource: &Resource, metric: &str) -> Vec<Range<DateTime<Utc>>> {
        self.lock().series(resource, metric).map(|series| series.gaps.iter().cloned().collect()).unwrap_or_default()
    }

    /// Returns the lowest limit that a detector has for a metric.
    pub fn limit(&self, metric: &str) -> Option<f64> {
        self.lock().limits.get(metric)?.iter().map(|(limit, _)| *limit).reduce(f64::min)
    }

    /// Like [`limit`](Self::limit), with the [overrides](crate::Overrides) for a resource.
    pub fn limit_at(&self, resource: &Resource, metric: &str) -> Option<f64> {
        let own = |(limit, overrides): &Limit| overrides.as_ref().map_or(Some(*limit), |it| it.threshold(resource));
        self.lock().limits.get(metric)?.iter().filter_map(own).reduce(f64::min)
    }

    /// Returns the projections of a cluster by name, then its persistent subscriptions by stream.
    pub fn consumers(&self, cluster: Option<&Name>) -> Vec<ConsumerStatus> {
        self.lock().consumers.of_cluster(cluster)
    }

    /// Returns the time and the result of the last measurement of each configured consumer, by name.
    pub fn consumer_lags(&self, cluster: Option<&Name>) -> Vec<(DateTime<Utc>, LagReading)> {
        self.lock().consumers.lags(cluster)
    }

    /// Returns the write rate, volumes, dates and daily history of a cluster.
    pub fn figures(&self, cluster: Option<&Name>, now: DateTime<Utc>) -> ClusterFigures {
        self.lock().clusters.figures(cluster, now)
    }

    /// Returns the measured volumes of a node, each with whether the server reports it as the volume of its database.
    #[doc(hidden)]
    pub fn volumes(&self, node: &Resource) -> Vec<(Name, bool)> {
        self.lock().clusters.volumes(node)
    }

    /// Returns the effect on clients that the last gossip round of a cluster has shown.
    #[doc(hidden)]
    pub fn impact(&self, cluster: Option<&Name>) -> Option<Impact> {
        self.lock().clusters.impact(cluster)
    }

    /// Records an event of an issue, so that the uptime counts the same outages as the alerts.
    pub(crate) fn observe_issue(&self, issue: &IssueEvent) {
        if is_outage(issue) {
            let has_issue = !issue.is_closed() && !issue.is_recovered();
            self.lock().clusters.set_outage(issue.key.resource().cluster.as_ref(), has_issue);
        }
    }

    /// Passes the readings to a new router, whose sources have to renew the advice and the gossip.
    pub(crate) fn inherit(&self, now: DateTime<Utc>) {
        let mut state = self.lock();
        state.clusters.inherit();
        for gossip in state.nodes.values_mut().filter_map(|node| node.gossip.as_mut()) {
            gossip.inherited_at.get_or_insert(now);
        }
    }

    /// Reads the daily history. No alert depends on it, so an unreadable record does not prevent the start.
    pub(crate) async fn load_daily(&self, store: &dyn StateStore) -> Result<(), StoreError> {
        for (key, value) in store.load(Space::Catalog, record::PREFIX).await? {
            if let Some((resource, history)) = record::read(&key, &value) {
                self.lock().clusters.daily.restore(resource, history);
            } else {
                tracing::warn!(%key, "cannot read a daily history; it starts again");
            }
        }
        Ok(())
    }

    pub(crate) fn expire_daily(&self, now: DateTime<Utc>) {
        self.lock().clusters.daily.expire(now);
    }

    pub(crate) fn measure_usage(&self, now: DateTime<Utc>) {
        self.lock().measure_usage(now);
    }

    /// Lets the next changes include the uptime and the usage since their last save.
    pub(crate) fn save_clusters(&self) {
        self.lock().clusters.save_all();
    }

    /// Returns up to `count` unsaved changes of the daily history.
    pub(crate) fn take_changes(&self, count: usize) -> Vec<Change> {
        self.lock().clusters.daily.take_changes(count)
    }

    /// Removes the readings of a resource.
    pub(crate) fn remove(&self, resource: &Resource) {
        let is_covered = |other: &Resource| resource.covers(other);
        self.recent_lines().remove_clusters(is_covered);
        self.lock().remove(is_covered, is_covered);
    }

    /// Removes the readings of the `dropped` resources, except for those of the `kept` resources in them.
    pub(crate) fn remove_all(&self, dropped: &BTreeSet<Resource>, kept: &BTreeSet<Resource>) {
        let kept: BTreeSet<Resource> = kept.iter().filter(|one| one.is_covered_by(dropped)).cloned().collect();
        let partly_kept: BTreeSet<_> = kept.iter().map(|one| &one.cluster).collect();
        self.recent_lines()
            .remove_clusters(|cluster| dropped.contains(cluster) && !partly_kept.contains(&cluster.cluster));
        let is_dropped = |other: &Resource| other.is_covered_by(dropped);
        self.lock().remove(is_dropped, |other| is_dropped(other) && !other.is_covered_by(&kept));
    }

    pub(crate) fn set_limits(&self, detectors: &[Box<dyn Detector>]) {
        let mut state = self.lock();
        state.limits.clear();
        for detector in detectors {
            if let Some((metric, limit)) = detector.metric_limit() {
                state.limits.entry(metric.into()).or_default().push((limit, detector.variation()));
            }
        }
    }

    pub(crate) fn observe(&self, signal: &Signal) {
        match signal {
            Signal::Event(Event::Metric(sample)) if sample.cluster_state().is_none() => self.add(sample),
            Signal::Event(Event::Metric(_)) | Signal::Views(_) => {
                let mut state = self.lock();
                if let Some(round) = state.rounds.observe(signal) {
                    state.add_round(&round);
                }
            }
            Signal::Retired { resource, .. } => self.remove(resource),
            Signal::Event(_) | Signal::Restored { .. } | Signal::Gap { .. } => {}
        }
    }

    pub(crate) fn add(&self, sample: &Sample) {
        if let Some(metric) = index(&sample.name) {
            self.lock().add(metric, sample);
        } else if matches!(&*sample.name, CONSUMER_LAG | FAILED_CALLS) {
            self.lock().traces.observe(sample);
        } else if Consumers::has_metric(&sample.name) {
            let State { consumers, traces, .. } = &mut *self.lock();
            if let Some((consumer, figure)) = consumers.observe(sample) {
                traces.add_figure(consumer, figure, sample);
            }
        } else if &*sample.name == ClusterConsensus::INTERVAL_METRIC {
            self.lock().set_gossip_interval(sample);
        } else if let Some(input) = FigureInput::of(sample) {
            let mut state = self.lock();
            state.clusters.add(input, sample);
            if matches!(input, FigureInput::WrittenEvents(_)) {
                state.traces.add_written(sample);
            }
        } else if let Some(advice) = sample.payload() {
            self.lock().clusters.set_advice(advice, sample);
        }
    }

    pub(crate) fn set_database_volumes(&self, node: &Resource, names: Vec<Name>) {
        self.lock().clusters.set_database_volumes(node, names);
    }

    pub(crate) fn recent_lines(&self) -> MutexGuard<'_, RecentLines> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // Each reading is complete in itself, so a panic between two of them does no harm.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Consumers belong to no node, so they end with their cluster, even if some of its nodes are not removed.
    fn remove(&mut self, is_dropped: impl Fn(&Resource) -> bool, is_removed: impl Fn(&Resource) -> bool + Copy) {
        self.nodes.retain(|cluster, name, node| {
            node.series.retain(|_, series| !is_removed(&series.last.resource));
            !is_removed(&node_resource(cluster, name))
        });
        self.consumers.remove(is_dropped);
        self.traces.remove(is_removed);
        self.clusters.remove(is_removed);
    }

    fn add(&mut self, metric: usize, sample: &Sample) {
        let Some(node) = self.entry(&sample.resource, sample.at) else { return };
        node.at = node.at.max(sample.at);
        let key = (metric, sample.resource.part.clone());
        if let Some(series) = node.series.get_mut(&key) {
            if series.last.at - sample.at > LONGEST_DELAY {
                **series = Series::new(sample);
                node.at = sample.at;
            } else {
                series.add(sample);
            }
        } else if node.series.len() < MAX_SERIES {
            node.series.insert(key, Box::new(Series::new(sample)));
        }
    }

    fn add_round(&mut self, round: &ClusterRound<'_>) {
        let views = round.views;
        // Without any address, nothing shows that a node has left.
        if views.nodes.is_empty() {
            return;
        }
        if (views.at - self.swept_at).abs() >= SWEEP {
            self.expire(views.at);
        }
        for (name, node) in self.nodes.of_mut(&views.resource.cluster) {
            if views.nodes.iter().all(|polled| name.as_ref() != Some(&polled.node)) {
                node.gossip = None;
            }
        }
        let interval = self.nodes.of(&views.resource.cluster).find_map(|(_, node)| node.pauses.interval());
        self.clusters.add_round(views, &round.state, interval);
        self.traces.add_round(&views.resource, &round.state, views.at);
        for polled in &views.nodes {
            let resource = views.resource.clone().with_node(polled.node.clone());
            let Some(node) = self.entry(&resource, views.at) else { continue };
            // Otherwise each regular round after frequent ones would look like a gap.
            if let Some(lag) = node.series.get_mut(&(NODE_METRICS.len(), None)) {
                lag.interval = node.pauses.interval();
            }
            if let Some(last) = node.gossip.as_ref().filter(|last| last.at < views.at) {
                node.pauses.add(views.at - last.at);
            }
            if node.gossip.as_ref().is_some_and(|last| last.at - views.at > LONGEST_DELAY) {
                node.at = node.at.min(views.at);
            }
            node.gossip.get_or_insert_default().add(polled, round);
            if polled.view.is_ok() {
                node.at = node.at.max(views.at);
            }
        }
        for lag in gossip::lags(round) {
            self.add(NODE_METRICS.len(), &lag);
        }
    }

    fn set_gossip_interval(&mut self, sample: &Sample) {
        let interval = std::time::Duration::try_from_secs_f64(sample.value()).ok();
        let interval = interval.and_then(|interval| TimeDelta::from_std(interval).ok());
        for (_, node) in self.nodes.of_mut(&sample.resource.cluster) {
            node.pauses = Pauses::reported(interval);
        }
    }

    fn series(&self, resource: &Resource, metric: &str) -> Option<&Series> {
        let node = self.nodes.get(&resource.cluster, &resource.node)?;
        node.series.get(&(index(metric)?, resource.part.clone())).map(Box::as_ref)
    }

    /// Returns the node of `resource`, which is added if there is room.
    fn entry(&mut self, resource: &Resource, at: DateTime<Utc>) -> Option<&mut Node> {
        let Resource { cluster, node, .. } = resource;
        if self.nodes.is_full() && self.nodes.get(cluster, node).is_none() && (at - self.swept_at).abs() >= SWEEP {
            self.expire(at);
        }
        self.nodes.get_or_insert(cluster, node, || Node { at, ..Node::default() })
    }

    fn expire(&mut self, now: DateTime<Utc>) {
        self.swept_at = now;
        self.nodes.retain(|_, _, node| {
            if node.gossip.as_ref().and_then(|gossip| gossip.inherited_at).is_some_and(|at| now - at > FIRST_ROUND) {
                node.gossip = None;
            }
            node.gossip.is_some() || now - node.at <= KEEP
        });
        self.clusters.expire(now, |node| self.nodes.get(&node.cluster, &node.node).is_some());
        self.consumers.expire(now);
        self.traces.expire(now);
    }
}

#[expect(clippy::ref_option, reason = "they are the keys of `Nodes`")]
fn node_resource(cluster: &Option<Name>, node: &Option<Name>) -> Resource {
    Resource { cluster: cluster.clone(), node: node.clone(), part: None }
}

/// Returns the position of a metric in [`NODE_METRICS`]. The replication lag follows them.
fn index(metric: &str) -> Option<usize> {
    NODE_METRICS.iter().chain([&REPLICATION_LAG]).position(|name| *name == metric)
}
