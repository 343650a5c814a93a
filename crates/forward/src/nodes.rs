//! The nodes that the central agent expects to report, and the samples for their issue `not-measured`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::internal::{NODE_AGENT_PART, NodeAgent, has_port};
use tidegate_event::{Resource, Sample, Signal, figure};

use crate::reporter::MAX_PERIOD;
use crate::wire::{MAX_NAME, Pulse, UNKNOWN_POD};

/// The number of nodes from which only listed ones are added.
pub(crate) const MAX_NODES: usize = 1000;
/// The time for batching and sending a pulse.
const DELAY: Duration = Duration::from_secs(2);
/// The further time for a pulse that travels with the log lines, in milliseconds. It covers the waits between retries.
const QUEUE_DELAY_MS: u64 = 60_000;
/// How long before a machine falls silent its replacement may start, in milliseconds. An upgrade adds the new machine first.
const OVERLAP_MS: i64 = 3_600_000;
/// Machines that run together and have joined within this time belong to one installation, in milliseconds.
const INSTALLATION_MS: i64 = 600_000;
/// How long a machine with a replacement may take to report again, in milliseconds. It may only be restarting.
const RETURN_MS: u64 = 120_000;
/// The metrics that the detector `not-measured` reads.
pub(crate) const MISSING: &str = "kurrentdb.metrics_missing";
pub(crate) const MISSING_REASON: &str = "kurrentdb.metrics_missing_reason";

/// The configured nodes.
#[derive(Debug, Clone)]
pub(crate) struct Expected {
    pub(crate) listed: BTreeSet<Resource>,
    pub(crate) removed: BTreeSet<Resource>,
    /// The resources of the other sources; `None` if they are unknown.
    pub(crate) monitored: Option<Vec<Resource>>,
    /// The longest interval of measurements that the detectors allow for.
    pub(crate) interval: Duration,
}

impl Expected {
    /// Returns whether a node may be a database node that another source monitors. Its issues must then stay open.
    fn may_be_polled(&self, node: &Resource) -> bool {
        node.node.as_deref().is_some_and(has_port)
            && self.monitored.as_ref().is_none_or(|all| all.iter().any(|one| one.covers(node)))
    }
}

/// The last report of a node agent.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeReport {
    pub node: Resource,
    /// `None` if the node has never reported.
    pub at: Option<DateTime<Utc>>,
    /// Why data of the node is missing.
    pub problem: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<(Resource, Node)>")]
pub(crate) struct Nodes(#[serde(serialize_with = "as_list")] BTreeMap<Resource, Node>);

#[derive(Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
struct Node {
    is_listed: bool,
    /// The arrival of the last current pulse, and the time until the node counts as silent, both in milliseconds.
    pulse: Option<(i64, u64)>,
    /// The arrival of the last current pulse that travelled with the log lines, or else of the first pulse.
    #[serde(default)]
    queued_pulse: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
    /// The time of the first pulse, in milliseconds; 0 in the state of earlier versions.
    #[serde(default)]
    joined_at: i64,
    /// Outside of Kubernetes, a new machine may be unrelated to a dead one.
    #[serde(default)]
    is_in_kubernetes: bool,
    /// The pod of its agent. The state of earlier versions lacks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pod: Option<String>,
    /// The identity of its agent's log, and the position of the last pulse in it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    position: Option<(u64, u64)>,
    /// Whether another agent has a copy of that log, as on a cloned machine. The identity then proves nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_copy: bool,
    /// Whether it has taken the place of another machine. It does so only once.
    #[serde(default)]
    is_replacement: bool,
    /// Since when it has been silent while a new machine reports, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    replaced_since: Option<i64>,
}

impl From<Vec<(Resource, Node)>> for Nodes {
    fn from(nodes: Vec<(Resource, Node)>) -> Self {
        Self(nodes.into_iter().collect())
    }
}

/// Serializes the nodes as a list, because the keys of a JSON object must be texts.
fn as_list<S: serde::Serializer>(nodes: &BTreeMap<Resource, Node>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(nodes)
}

impl Nodes {
    /// Applies the configuration. Returns the signals that close the issues of removed nodes.
    pub(crate) fn configure(&mut self, expected: &Expected) -> Vec<Signal> {
        // A node that is only missing from the list stays: after a takeover, the file can be an older one.
        let is_removed = |resource: &Resource, _: &mut Node| expected.removed.contains(resource);
        let removed: Vec<Resource> = self.0.extract_if(.., is_removed).map(|(resource, _)| resource).collect();
        for node in self.0.values_mut() {
            node.is_listed = false;
        }
        for resource in &expected.listed {
            self.0.entry(resource.clone()).or_default().is_listed = true;
        }
        let close = |node| self.close_issues(format!("The configuration has removed the agent of {node}."), node);
        removed.into_iter().flat_map(close).collect()
    }

    /// Removes each silent node whose agent now reports it under another cluster. Returns the signals that close their issues.
    pub(crate) fn remove_renamed(&mut self, expected: &Expected, now: DateTime<Utc>) -> Vec<Signal> {
        let now = now.timestamp_millis();
        let (silent, reporting): (Vec<_>, Vec<_>) = self.0.iter().partition(|(_, node)| node.is_silent(now));
        let rename = |(old, node): (&Resource, &Node)| {
            let (new, _) = reporting.iter().find(|(new, other)| other.continues(node) && new.node == old.node)?;
            Some((old.clone(), (*new).clone()))
        };
        let mut renamed: Vec<_> = silent.into_iter().filter(|(_, node)| !node.is_listed).filter_map(rename).collect();
        renamed.retain(|(old, _)| !expected.may_be_polled(old));
        let mut signals = Vec::new();
        for (old, new) in renamed {
            let Some(former) = self.0.remove(&old) else { continue };
            let why = format!("Its agent now reports it as {new}.");
            // It is no new machine, and so replaces no dead one.
            let node = self.0.entry(new).or_default();
            node.joined_at = node.joined_at.min(former.joined_at);
            node.is_replacement |= former.is_replacement;
            signals.extend(self.close_issues(why, old));
        }
        signals
    }

    /// Removes each silent machine whose place a new one has taken. Returns the signals that close their issues.
    pub(crate) fn remove_replaced(&mut self, now: DateTime<Utc>) -> Vec<Signal> {
        let now = now.timestamp_millis();
        let replacements = self.replacements(now);
        for (resource, node) in &mut self.0 {
            node.replaced_since = replacements.contains_key(resource).then(|| node.replaced_since.unwrap_or(now));
        }
        let mut signals = Vec::new();
        for (old, new) in replacements {
            if self
                .0
                .get(&old)
                .and_then(|node| node.replaced_since)
                .is_some_and(|since| now.abs_diff(since) >= RETURN_MS)
            {
                self.0.remove(&old);
                signals.extend(self.close_issues(format!("The machine was replaced by {new}."), old));
                self.0.entry(new).or_default().is_replacement = true;
            }
        }
        signals
    }

    /// Pairs silent machines with new ones of the same cluster.
    fn replacements(&self, now: i64) -> BTreeMap<Resource, Resource> {
        let machines = self.0.iter().filter(|(resource, node)| node.is_machine(resource) && !node.is_listed);
        let (silent, mut reporting): (Vec<_>, Vec<_>) = machines.partition(|(_, node)| node.is_silent(now));
        reporting.sort_by_key(|(_, node)| node.joined_at);
        let pair = |(old, node): (&Resource, &Node)| {
            let index =
                reporting.iter().position(|(new, other)| new.cluster == old.cluster && other.can_replace(node))?;
            Some((old.clone(), reporting.remove(index).0.clone()))
        };
        silent.into_iter().filter_map(pair).collect()
    }

    fn close_issues(&self, why: String, node: Resource) -> [Signal; 2] {
        // A node without a cluster covers the nodes with its name in all clusters.
        let covers_others = self.0.keys().any(|other| node.covers(other));
        let resource = if covers_others { node.with_part(NODE_AGENT_PART) } else { node };
        // Other sources may still monitor the node, so it must not stay retired.
        [Signal::Retired { resource: resource.clone(), why }, Signal::Restored { resource }]
    }

    /// Records a pulse. An old one only adds its node. It has a `position` if it has travelled with the log lines.
    pub(crate) fn observe(
        &mut self,
        pulse: Pulse,
        is_current: bool,
        position: Option<(u64, u64)>,
        expected: &Expected,
        now: DateTime<Utc>,
    ) {
        if expected.removed.contains(&pulse.node) {
            return;
        }
        let has_room = self.0.len() < MAX_NODES && pulse.node.part.as_ref().is_none_or(|name| name.len() <= MAX_NAME);
        if !has_room && !self.0.contains_key(&pulse.node) {
            tracing::warn!(node = %pulse.node, "too many nodes, or the name is too long; add this node to `nodes`");
            return;
        }
        let has_copy = position.is_some_and(|position| self.mark_copies(&pulse.node, position));
        let node =
            self.0.entry(pulse.node).or_insert_with(|| Node { joined_at: now.timestamp_millis(), ..Node::default() });
        (node.is_in_kubernetes, node.pod) = (pulse.pod.is_some(), pulse.pod);
        node.position = position.or(node.position);
        node.has_copy |= has_copy;
        if is_current {
            let limit = pulse.period.min(MAX_PERIOD) * 3 + DELAY;
            node.pulse = Some((now.timestamp_millis(), u64::try_from(limit.as_millis()).unwrap_or(u64::MAX)));
            if position.is_some() || node.queued_pulse.is_none() {
                node.queued_pulse = Some(now.timestamp_millis());
            }
            node.problem = pulse.problem.or_else(|| mismatch(pulse.interval, node.is_listed, expected.interval));
        }
    }

    /// Marks the entries of a node in other clusters that are further ahead in the same log. Returns whether there are any.
    fn mark_copies(&mut self, resource: &Resource, (log, number): (u64, u64)) -> bool {
        let mut has_copy = false;
        for (other, node) in &mut self.0 {
            let is_ahead = node.position.is_some_and(|position| position.0 == log && position.1 > number);
            if is_ahead && other.node == resource.node && other != resource {
                (node.has_copy, has_copy) = (true, true);
            }
        }
        has_copy
    }

    pub(crate) fn reports(&self, now: DateTime<Utc>) -> Vec<NodeReport> {
        let report = |(resource, node): (&Resource, &Node)| NodeReport {
            node: resource.clone(),
            at: node.pulse.and_then(|(at, _)| DateTime::from_timestamp_millis(at)),
            problem: node.why_missing(now),
        };
        self.0.iter().map(report).collect()
    }

    /// Returns the samples of all nodes for the detector `not-measured`.
    pub(crate) fn samples(&self, now: DateTime<Utc>) -> Vec<Signal> {
        let mut signals = Vec::new();
        for (resource, node) in self.0.iter().filter(|(_, node)| node.replaced_since.is_none()) {
            let sample =
                |name, value| Sample::new(name, resource.clone().with_part(NODE_AGENT_PART), value, "1", now).ok();
            let pod = node.is_in_kubernetes.then(|| node.pod.as_deref().unwrap_or(UNKNOWN_POD).into());
            signals.push(Sample::carrying(NodeAgent::METRIC, resource.clone(), NodeAgent { pod }, now).into());
            let reason = node.why_missing(now);
            let value = f64::from(u8::from(reason.is_some()));
            let labels = reason.map(|reason| [("reason", reason)].into_iter().collect());
            let reason = labels.and_then(|labels| Some(sample(MISSING_REASON, 1.0)?.with_labels(labels)));
            signals.extend(reason.into_iter().chain(sample(MISSING, value)).map(Signal::from));
        }
        signals
    }
}

impl Node {
    /// Returns whether it is a machine of Kubernetes. Any other name can be that of a database node, whose issues must stay open.
    fn is_machine(&self, resource: &Resource) -> bool {
        self.is_in_kubernetes
            && resource.cluster.is_some()
            && resource.node.as_deref().is_some_and(|node| !has_port(node))
    }

    fn is_silent(&self, now: i64) -> bool {
        self.pulse.is_none_or(|(at, limit)| now.abs_diff(at) > limit)
    }

    /// Returns whether the agent of `old` has sent a pulse for this node since its last one for `old`.
    fn continues(&self, old: &Self) -> bool {
        let is_later = |((log, number), (old_log, old_number))| log == old_log && number > old_number;
        !old.has_copy
            && self.position.zip(old.position).is_some_and(is_later)
            && self.queued_pulse > old.pulse.map(|(at, _)| at)
    }

    fn can_replace(&self, old: &Self) -> bool {
        let silent_since = old.pulse.map_or(old.joined_at, |(at, _)| at);
        let came_in_advance = self.joined_at > (silent_since - OVERLAP_MS).max(old.joined_at + INSTALLATION_MS);
        !self.is_replacement && (self.joined_at > silent_since || came_in_advance)
    }

    fn why_missing(&self, now: DateTime<Utc>) -> Option<String> {
        let Some((at, limit)) = self.pulse else { return Some("the agent has never sent current data".to_owned()) };
        // The clock may have been set back.
        let age = |at| now.timestamp_millis().abs_diff(at);
        let time = |at| figure::time(DateTime::from_timestamp_millis(at).unwrap_or(DateTime::UNIX_EPOCH));
        if self.is_silent(now.timestamp_millis()) {
            return Some(format!("the agent has sent no current data since {}", time(at)));
        }
        let late = self.queued_pulse.filter(|at| age(*at) > limit.saturating_add(QUEUE_DELAY_MS));
        let late = late.map(|at| format!("the agent's queue for log lines has been behind since {}", time(at)));
        self.problem.clone().or(late)
    }
}

/// Returns why the detectors cannot rely on the measurements of a node.
fn mismatch(interval: Option<Duration>, is_listed: bool, longest: Duration) -> Option<String> {
    let span = |duration| figure::span(TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX));
    match interval {
        // Other sources leave out the load, memory and disks of a listed node.
        None if is_listed => Some("the node is in `nodes`, but its agent has no source `host`".to_owned()),
        Some(interval) if interval > longest => {
            let (interval, longest) = (span(interval), span(longest));
            Some(format!("the agent measures every {interval}, but `interval` of the source `agents` is {longest}"))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wait_for_a_replaced_machine_continues_after_a_reload() {
        let machine = |name: &str, joined_at, limit| {
            let node = Node { pulse: Some((joined_at, limit)), joined_at, is_in_kubernetes: true, ..Node::default() };
            (Resource::new().with_cluster("orders").with_node(name), node)
        };
        let mut nodes = Nodes::from(vec![machine("old", 0, 30_000), machine("new", 50_000, u64::MAX)]);
        let is_removed = [60, 120, 180].map(|second| {
            nodes = serde_json::from_str(&serde_json::to_string(&nodes).expect("JSON")).expect("JSON");
            !nodes.remove_replaced(DateTime::from_timestamp(second, 0).expect("a time")).is_empty()
        });
        assert_eq!(is_removed, [false, false, true]);
    }
}
