//! The essential metrics: a few gauges that an operator can chart without further calculation.

use std::cell::RefCell;

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::HashMap;
use tidegate_event::internal::{Audience, ESSENTIAL_PREFIX};
use tidegate_event::{ClusterState, Labels, Name, Presence, Resource, Sample, SampleKind};

use crate::kinds::FigureInput;
use crate::kinds::metrics::CONSUMER_LAG;

/// The most nodes, and the most subscriptions, whose last value is kept.
const MAX_SUBJECTS: usize = 100_000;
/// The longest time between two counts that give a rate.
const LONGEST_PAUSE: TimeDelta = TimeDelta::minutes(15);
/// The last event number of a deleted stream is `i64::MAX`.
const DELETED: f64 = 9e18;

thread_local! {
    /// The full name and the unit that the samples of a metric share, by its short name and its unit.
    static NAMES: RefCell<HashMap<[&'static str; 2], (Name, Name)>> = RefCell::default();
}

/// Derives the essential metrics from the samples of sources, and from their [`Ratios`](crate::Ratios).
#[derive(Debug, Default)]
pub struct Essentials {
    written_events: HashMap<Resource, (DateTime<Utc>, f64)>,
    /// The end of each subscription's stream or its negated checkpoint, until the other one arrives.
    positions: HashMap<(Resource, Labels), (DateTime<Utc>, f64)>,
}

impl Essentials {
    /// Processes a sample, and adds the metrics that it completes to `out`.
    pub fn observe(&mut self, sample: &Sample, out: &mut Vec<Sample>) {
        if let Some(state) = sample.cluster_state() {
            add_roles(state, sample, out);
        } else if sample.audience != Audience::Sinks && sample.value().abs() < f64::MAX {
            out.extend(self.convert(sample));
        }
    }

    fn convert(&mut self, sample: &Sample) -> Option<Sample> {
        let value = sample.value();
        let of_node = |name, value, unit| gauge(name, sample.resource.clone(), value, unit, sample.at);
        // Without the node, a series continues after an election.
        let of_consumer = |name, value, unit| {
            let cluster = Resource { cluster: sample.resource.cluster.clone(), ..Resource::new() };
            Some(gauge(name, cluster, value, unit, sample.at)?.with_labels(sample.labels.clone()))
        };
        let backlog = |events| of_consumer("subscription_backlog", events, "{event}");
        let backlog_bytes = |bytes| of_consumer("subscription_backlog_bytes", bytes, "By");
        match &*sample.name {
            "system.load.1m" => of_node("load", value, "1"),
            "tidegate.core_load" => of_node("core_load", value, "1"),
            "kurrentdb.sys_cpu" => of_node("cpu_usage", value, "%"),
            "system.memory.used" => of_node("memory_used", value, "By"),
            "system.memory.available" => of_node("memory_available", value, "By"),
            "tidegate.memory_usage" => of_node("memory_usage", value * 100.0, "%"),
            "system.filesystem.used" => of_node("disk_used", value, "By"),
            "tidegate.disk_usage" => of_node("disk_usage", value * 100.0, "%"),
            "kurrentdb.io_events" => of_node("write_rate", self.write_rate(sample)?, "{event}/s"),
            CONSUMER_LAG => of_consumer("consumer_lag", value, "s"),
            "kurrentdb.projection_running" => of_consumer("projection_running", value, "1"),
            "kurrentdb.projection_progress" if value >= 0.0 => of_consumer("projection_progress", value * 100.0, "%"),
            "kurrentdb.persistent_sub_connections" => of_consumer("subscription_consumers", value, "{consumer}"),
            "kurrentdb.persistent_sub_parked_messages" => of_consumer("subscription_parked", value, "{message}"),
            "kurrentdb.persistent_sub_last_known_event_number" => backlog(self.distance(sample, value)?),
            "kurrentdb.persistent_sub_checkpointed_event_number" => backlog(self.distance(sample, -value)?),
            "kurrentdb.persistent_sub_last_known_event_commit_position" => backlog_bytes(self.distance(sample, value)?),
            "kurrentdb.persistent_sub_checkpointed_event_commit_position" => {
                backlog_bytes(self.distance(sample, -value)?)
            }
            _ => None,
        }
    }

    /// Returns the events per second since the last sample; `None` after a restart of the node.
    fn write_rate(&mut self, sample: &Sample) -> Option<f64> {
        let FigureInput::WrittenEvents(count) = FigureInput::of(sample)? else { return None };
        if self.written_events.len() >= MAX_SUBJECTS {
            self.written_events.clear();
        }
        let (earlier, earlier_count) = self.written_events.insert(sample.resource.clone(), (sample.at, count))?;
        let pause = sample.at - earlier;
        let is_valid = count >= earlier_count && pause > TimeDelta::zero() && pause <= LONGEST_PAUSE;
        is_valid.then(|| (count - earlier_count) / pause.as_seconds_f64())
    }

    /// Returns the sum of a subscription's two positions in one response.
    fn distance(&mut self, sample: &Sample, position: f64) -> Option<f64> {
        let key = (sample.resource.clone(), sample.labels.clone());
        if let Some((_, other)) = self.positions.remove(&key).filter(|(at, _)| *at == sample.at) {
            return Some((position + other).max(0.0)).filter(|distance| *distance < DELETED);
        }
        if self.positions.len() >= MAX_SUBJECTS {
            self.positions.clear();
        }
        self.positions.insert(key, (sample.at, position));
        None
    }
}

fn add_roles(state: &ClusterState, carrier: &Sample, out: &mut Vec<Sample>) {
    for node in state.nodes.iter().filter(|node| node.presence != Presence::Unknown) {
        let of_node = |name, value, unit| {
            gauge(name, carrier.resource.clone().with_node(node.name.clone()), value, unit, carrier.at)
        };
        let is_leader = state.leader().is_some_and(|leader| leader.name == node.name);
        out.extend(of_node("up", node.is_alive().into(), "1"));
        out.extend(of_node("leader", is_leader.into(), "1"));
        out.extend(state.lag(node).and_then(|bytes| of_node("replication_lag", bytes as f64, "By")));
    }
}

fn gauge(name: &'static str, resource: Resource, value: f64, unit: &'static str, at: DateTime<Utc>) -> Option<Sample> {
    let create = || ([ESSENTIAL_PREFIX, name].concat().into(), unit.into());
    let (name, unit) = NAMES.with_borrow_mut(|names| names.entry([name, unit]).or_insert_with(create).clone());
    Some(Sample::new(name, resource, value, unit, at).ok()?.with_kind(SampleKind::Gauge))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{at, cluster, node};

    /// Each input has the name after `kurrentdb.`, the second, the value of the label `activity`, and the value.
    fn derive(inputs: &[(&str, i64, &str, f64)]) -> Vec<(Resource, f64)> {
        let (mut essentials, mut out) = (Essentials::default(), Vec::new());
        for &(name, second, label, value) in inputs {
            let sample = Sample::new(format!("kurrentdb.{name}"), node("a"), value, "1", at(second)).expect("finite");
            essentials.observe(&sample.with_labels([("activity", label)].into_iter().collect()), &mut out);
        }
        out.into_iter().map(|sample| (sample.resource.clone(), sample.value())).collect()
    }

    #[test]
    fn write_rate_skips_reads_and_restarts() {
        let counts = [
            (0, "written", 100.0),
            (5, "read", 900.0),
            (10, "written", 150.0),
            (20, "written", 0.0),
            (30, "written", 20.0),
        ];
        let rates = derive(&counts.map(|(second, label, value)| ("io_events", second, label, value)));
        assert_eq!(rates, [(node("a"), 5.0), (node("a"), 2.0)]);
    }

    #[test]
    fn backlog_pairs_the_positions_of_one_subscription_and_response() {
        let [end, checkpoint] = ["persistent_sub_last_known_event_number", "persistent_sub_checkpointed_event_number"];
        let inputs = [(end, 0, "x", 7.0), (checkpoint, 15, "x", 10.0), (end, 15, "y", 99.0), (end, 15, "x", 14.0)];
        assert_eq!(derive(&inputs), [(cluster(), 4.0)]);
        assert_eq!(derive(&[(checkpoint, 0, "x", 10.0), (end, 0, "x", i64::MAX as f64)]), []);
    }
}
