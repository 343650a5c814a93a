use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::kinds::NODE_METRICS;
use tidegate_event::{ClusterViews, Event, Member, Name, Resource, Sample, Signal};

/// The limits for the memory: about 60 MB if all are reached, and 5 kB for a usual node.
const MAX_NODES: usize = 5_000;
const MAX_SERIES: usize = 16;
const MAX_MEMBERS: usize = 32;
const MAX_POINTS: usize = 30;
/// The time between two points of a history.
const STEP: TimeDelta = TimeDelta::minutes(2);
/// How long a node without new data is listed.
const KEEP: TimeDelta = TimeDelta::hours(1);

/// The latest readings of each monitored node: load, memory, disks, pauses, queues, and the state in its cluster. Cheap to
/// clone.
///
/// They are kept in memory, for at most 5,000 nodes.
#[derive(Debug, Clone, Default)]
pub struct Readings {
    nodes: Arc<Mutex<BTreeMap<Resource, Node>>>,
}

/// The state of a node.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// The cluster and the node.
    pub resource: Resource,
    /// When the last data arrived.
    pub at: DateTime<Utc>,
    /// The node's own entry in its gossip; `None` without gossip.
    pub member: Option<Member>,
    /// All members in the node's gossip, as it sees them.
    pub view: Vec<Member>,
    /// The error, if the last request for gossip failed.
    pub error: Option<String>,
    /// The latest value of each metric: load, memory, disks, the longest pause, the longest delay of a queue.
    pub samples: Vec<Sample>,
}

#[derive(Debug, Default)]
struct Node {
    at: DateTime<Utc>,
    member: Option<Member>,
    view: Vec<Member>,
    error: Option<String>,
    /// By the index of the metric in [`NODE_METRICS`], and the part of the node.
    series: BTreeMap<(usize, Option<Name>), Series>,
}

#[derive(Debug)]
struct Series {
    last: Sample,
    /// The highest value of each two minutes. Together they cover the last hour.
    points: VecDeque<(DateTime<Utc>, f64)>,
}

impl Readings {
    /// Returns the cluster and name of each node, in this order. Forgets nodes without new data in the hour before `now`.
    pub fn nodes(&self, now: DateTime<Utc>) -> Vec<Resource> {
        let mut nodes = self.lock();
        nodes.retain(|_, node| now - node.at <= KEEP);
        nodes.keys().cloned().collect()
    }

    /// Returns the state of a node; `None` if there is no recent data.
    pub fn node(&self, resource: &Resource) -> Option<NodeStatus> {
        let nodes = self.lock();
        let node = nodes.get(resource)?;
        Some(NodeStatus {
            resource: resource.clone(),
            at: node.at,
            member: node.member.clone(),
            view: node.view.clone(),
            error: node.error.clone(),
            samples: node.series.values().map(|series| series.last.clone()).collect(),
        })
    }

    /// Returns the values of a metric in the last hour, oldest first: the highest one of each two minutes. Empty if the metric
    /// has no readings.
    pub fn history(&self, resource: &Resource, metric: &str) -> Vec<(DateTime<Utc>, f64)> {
        let Some(metric) = index(metric) else { return Vec::new() };
        let nodes = self.lock();
        let node = nodes.get(&node_of(resource));
        let series = node.and_then(|node| node.series.get(&(metric, resource.part.clone())));
        series.map(|series| series.points.iter().copied().collect()).unwrap_or_default()
    }

    pub(crate) fn observe(&self, signal: &Signal) {
        match signal {
            Signal::Event(Event::Metric(sample)) => self.add(sample),
            Signal::Views(views) => self.add_views(views),
            Signal::Retired { resource, .. } => self.lock().retain(|node, _| !resource.covers(node)),
            Signal::Event(_) | Signal::Restored { .. } | Signal::Gap { .. } => {}
        }
    }

    pub(crate) fn add(&self, sample: &Sample) {
        let Some(metric) = index(&sample.name) else { return };
        let mut nodes = self.lock();
        let Some(node) = entry(&mut nodes, node_of(&sample.resource), sample.at) else { return };
        let key = (metric, sample.resource.part.clone());
        if let Some(series) = node.series.get_mut(&key) {
            series.add(sample);
        } else if node.series.len() < MAX_SERIES {
            let points = VecDeque::from([(sample.at, sample.value())]);
            node.series.insert(key, Series { last: sample.clone(), points });
        }
    }

    fn add_views(&self, views: &ClusterViews) {
        let mut nodes = self.lock();
        for view in &views.nodes {
            let resource = Resource { node: Some(view.node.clone()), ..views.resource.clone() };
            let Some(node) = entry(&mut nodes, resource, views.at) else { continue };
            let gossip = view.view.as_ref().ok();
            node.member = gossip.and_then(|gossip| gossip.own_member().cloned());
            node.view =
                gossip.map(|gossip| gossip.members.iter().take(MAX_MEMBERS).cloned().collect()).unwrap_or_default();
            node.error = view.view.as_ref().err().map(|error| error.message.clone());
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Resource, Node>> {
        // Each reading is complete in itself, so a panic between two of them does no harm.
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Series {
    fn add(&mut self, sample: &Sample) {
        let value = sample.value();
        match self.points.back_mut() {
            Some((at, highest)) if sample.at - *at < STEP => *highest = highest.max(value),
            _ => {
                if self.points.len() >= MAX_POINTS {
                    self.points.pop_front();
                }
                self.points.push_back((sample.at, value));
            }
        }
        // Samples of one measurement differ in their labels, such as the queue.
        if sample.at > self.last.at || (sample.at == self.last.at && value > self.last.value()) {
            self.last = sample.clone();
        }
    }
}

fn index(metric: &str) -> Option<usize> {
    NODE_METRICS.iter().position(|name| *name == metric)
}

fn node_of(resource: &Resource) -> Resource {
    Resource { part: None, ..resource.clone() }
}

fn entry(nodes: &mut BTreeMap<Resource, Node>, resource: Resource, at: DateTime<Utc>) -> Option<&mut Node> {
    if nodes.len() >= MAX_NODES && !nodes.contains_key(&resource) {
        nodes.retain(|_, node| at - node.at <= KEEP);
        if nodes.len() >= MAX_NODES {
            return None;
        }
    }
    let node = nodes.entry(resource).or_default();
    node.at = at.max(node.at);
    Some(node)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> DateTime<Utc> {
        DateTime::from_timestamp(1_700_000_000 + seconds, 0).expect("a date of this century")
    }

    fn node(name: &str) -> Resource {
        Resource::new().with_cluster("orders").with_node(name)
    }

    fn disk(node: Resource, value: f64, seconds: i64) -> Sample {
        Sample::new("tidegate.disk_usage", node.with_part("/data"), value, "1", at(seconds)).expect("finite")
    }

    #[test]
    fn history_has_the_highest_values_of_the_last_hour() {
        let readings = Readings::default();
        for second in (0..2 * 3_600).step_by(15) {
            readings.add(&disk(node("a"), f64::from(second), second.into()));
        }
        let history = readings.history(&node("a").with_part("/data"), "tidegate.disk_usage");
        assert_eq!(
            (history.len(), history.first(), history.last()),
            (30, Some(&(at(3_600), 3_705.0)), Some(&(at(7_080), 7_185.0)))
        );
        let status = readings.node(&node("a")).expect("a node");
        assert_eq!(status.samples, [disk(node("a"), 7_185.0, 7_185)]);
        assert_eq!(readings.history(&node("a"), "tidegate.disk_usage"), [], "another resource");
    }

    #[test]
    fn nodes_without_new_data_and_retired_ones_are_left_out() {
        let readings = Readings::default();
        readings.add(&disk(node("old"), 0.5, 0));
        readings.add(&disk(node("b"), 0.5, 3_000));
        readings.add(&disk(node("a"), 0.5, 3_601));
        assert_eq!(readings.nodes(at(3_601)), [node("a"), node("b")]);
        readings.observe(&Signal::Retired { resource: node("a"), why: "replaced".to_owned() });
        assert_eq!(readings.nodes(at(3_601)), [node("b")]);
    }

    #[test]
    fn number_of_nodes_is_limited() {
        let readings = Readings::default();
        for number in 0..=MAX_NODES {
            readings.add(&disk(node(&number.to_string()), 0.5, 0));
        }
        assert_eq!(readings.nodes(at(0)).len(), MAX_NODES);
        // Those without new data make room.
        readings.add(&disk(node("new"), 0.5, 3_601));
        assert_eq!(readings.nodes(at(3_601)), [node("new")]);
    }
}
