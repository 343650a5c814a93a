//! The nodes that the central agent expects to report, and the samples for their issue `not-measured`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Resource, Sample, Signal, figure};

use crate::reporter::MAX_PERIOD;
use crate::wire::Pulse;

/// The number of nodes from which only listed ones are added.
pub(crate) const MAX_NODES: usize = 1000;
/// The longest name of a cluster or node, in bytes.
const MAX_NAME: usize = 255;
/// The time for batching and sending a pulse.
const DELAY: Duration = Duration::from_secs(2);
/// The further time for a pulse that travels with the log lines, in milliseconds. It covers the waits between retries.
const QUEUE_DELAY_MS: u64 = 60_000;
/// The part of the issue. It distinguishes the issue from that of another source for the same node.
const PART: &str = "agent";
/// The metrics that the detector `not-measured` reads.
pub(crate) const MISSING: &str = "kurrentdb.metrics_missing";
pub(crate) const MISSING_REASON: &str = "kurrentdb.metrics_missing_reason";

/// The configured nodes.
#[derive(Debug, Clone)]
pub(crate) struct Expected {
    pub(crate) listed: BTreeSet<Resource>,
    pub(crate) removed: BTreeSet<Resource>,
    /// The longest interval of measurements that the detectors allow for.
    pub(crate) interval: Duration,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<(Resource, Node)>")]
pub(crate) struct Nodes(#[serde(serialize_with = "as_list")] BTreeMap<Resource, Node>);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Node {
    is_listed: bool,
    /// The arrival of the last current pulse, and the time until the node counts as silent, both in milliseconds.
    pulse: Option<(i64, u64)>,
    /// The arrival of the last current pulse that travelled with the log lines, or else of the first pulse.
    #[serde(default)]
    queued_pulse: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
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
        removed.into_iter().flat_map(|resource| self.close_issues(resource)).collect()
    }

    fn close_issues(&self, node: Resource) -> [Signal; 2] {
        let why = format!("The configuration has removed the agent of {node}.");
        // A node without a cluster covers the nodes with its name in all clusters.
        let covers_others = self.0.keys().any(|other| node.covers(other));
        let resource = if covers_others { node.with_part(PART) } else { node };
        // Other sources may still monitor the node, so it must not stay retired.
        [Signal::Retired { resource: resource.clone(), why }, Signal::Restored { resource }]
    }

    /// Records a pulse. An old one only adds its node. `is_queued`: whether it has travelled with the log lines.
    pub(crate) fn observe(
        &mut self,
        pulse: Pulse,
        is_current: bool,
        is_queued: bool,
        expected: &Expected,
        now: DateTime<Utc>,
    ) {
        if expected.removed.contains(&pulse.node) {
            return;
        }
        let names = [&pulse.node.cluster, &pulse.node.node, &pulse.node.part];
        let has_room = self.0.len() < MAX_NODES && names.into_iter().flatten().all(|name| name.len() <= MAX_NAME);
        if !has_room && !self.0.contains_key(&pulse.node) {
            tracing::warn!(node = %pulse.node, "too many nodes, or the name is too long; add this node to `nodes`");
            return;
        }
        let node = self.0.entry(pulse.node).or_default();
        if is_current {
            let limit = pulse.period.min(MAX_PERIOD) * 3 + DELAY;
            node.pulse = Some((now.timestamp_millis(), u64::try_from(limit.as_millis()).unwrap_or(u64::MAX)));
            node.queued_pulse = node.queued_pulse.filter(|_| !is_queued).or(Some(now.timestamp_millis()));
            node.problem = pulse.problem.or_else(|| mismatch(pulse.interval, node.is_listed, expected.interval));
        }
    }

    /// Returns the samples of all nodes for the detector `not-measured`.
    pub(crate) fn samples(&self, now: DateTime<Utc>) -> Vec<Signal> {
        let mut signals = Vec::new();
        for (resource, node) in &self.0 {
            let sample = |name, value| Sample::new(name, resource.clone().with_part(PART), value, "1", now).ok();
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
    fn why_missing(&self, now: DateTime<Utc>) -> Option<String> {
        let Some((at, limit)) = self.pulse else { return Some("the agent has never sent current data".to_owned()) };
        // The clock may have been set back.
        let age = |at| now.timestamp_millis().abs_diff(at);
        let time = |at| figure::time(DateTime::from_timestamp_millis(at).unwrap_or(DateTime::UNIX_EPOCH));
        if age(at) > limit {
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
