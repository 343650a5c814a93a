//! The essential metrics: a few gauges that an operator can chart without further calculation.

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::{HashMap, HashSet};
use tidegate_event::fleet;
use tidegate_event::internal::{Audience, ESSENTIAL_PREFIX, system};
use tidegate_event::{ClusterState, Labels, Name, Presence, Resource, Sample, SampleKind, Severity};

use crate::kinds::FigureInput;
use crate::kinds::metrics::CONSUMER_LAG;
use crate::kurrentdb::consumer_reading::{ConsumerFigure, ConsumerReading};

/// The most nodes whose last value is kept.
const MAX_SUBJECTS: usize = fleet::MAX_PARTS;
/// The longest time between two counts that give a rate.
const LONGEST_PAUSE: TimeDelta = TimeDelta::minutes(15);
/// The number of consumer readings from which a new response drops the earlier ones.
const KEPT_READINGS: usize = 256;

/// Derives the essential metrics from the samples of sources, and from their [`Ratios`](crate::Ratios).
#[derive(Debug, Default)]
pub struct Essentials {
    written_events: HashMap<Resource, (DateTime<Utc>, f64)>,
    /// The readings in the last responses.
    consumers: HashMap<(Resource, Labels, DateTime<Utc>), ConsumerReading>,
    /// The time of the last of them.
    last_at: DateTime<Utc>,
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
        match &*sample.name {
            system::LOAD => of_node("load", value, "1"),
            "tidegate.core_load" => of_node("core_load", value, "1"),
            "kurrentdb.sys_cpu" => of_node("cpu_usage", value, "%"),
            system::MEMORY_USED => of_node("memory_used", value, "By"),
            system::MEMORY_AVAILABLE => of_node("memory_available", value, "By"),
            "tidegate.memory_usage" => of_node("memory_usage", value * 100.0, "%"),
            system::VOLUME_USED => of_node("disk_used", value, "By"),
            "tidegate.disk_usage" => of_node("disk_usage", value * 100.0, "%"),
            "kurrentdb.io_events" => of_node("write_rate", self.write_rate(sample)?, "{event}/s"),
            CONSUMER_LAG => of_consumer("consumer_lag", value, "s", sample),
            name if ConsumerReading::has_metric(name) => self.convert_consumer(sample),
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

    fn convert_consumer(&mut self, sample: &Sample) -> Option<Sample> {
        if std::mem::replace(&mut self.last_at, sample.at) != sample.at && self.consumers.len() >= KEPT_READINGS {
            self.consumers.clear();
        }
        let reading = self.consumers.entry((sample.resource.clone(), sample.labels.clone(), sample.at)).or_default();
        let (name, value, unit) = match reading.add(sample)? {
            ConsumerFigure::Running(value) => ("projection_running", value, "1"),
            ConsumerFigure::Progress(share) => ("projection_progress", share? * 100.0, "%"),
            ConsumerFigure::Connections(count) => ("subscription_consumers", count, "{consumer}"),
            ConsumerFigure::Parked(count) => ("subscription_parked", count, "{message}"),
            ConsumerFigure::Backlog(backlog) => {
                let backlog = backlog?;
                let name = if backlog.is_in_bytes { "subscription_backlog_bytes" } else { "subscription_backlog" };
                (name, backlog.size, backlog.unit())
            }
        };
        of_consumer(name, value, unit, sample)
    }

    /// Returns the number of a cluster's issues for each severity. `count` returns one of them.
    pub fn open_issues(cluster: &Resource, count: impl Fn(Severity) -> usize, at: DateTime<Utc>) -> Vec<Sample> {
        let sample = |severity: Severity| {
            let sample = gauge("open_issues", cluster.clone(), count(severity) as f64, "{issue}", at)?;
            Some(sample.with_labels(Labels::from_iter([("severity", severity.as_str())])))
        };
        Severity::ALL.into_iter().filter_map(sample).collect()
    }
}

/// Without the node, the series of a consumer continues after an election.
fn of_consumer(name: &str, value: f64, unit: &str, sample: &Sample) -> Option<Sample> {
    let cluster = Resource { cluster: sample.resource.cluster.clone(), ..Resource::new() };
    Some(gauge(name, cluster, value, unit, sample.at)?.with_labels(sample.labels.clone()))
}

fn add_roles(state: &ClusterState, carrier: &Sample, out: &mut Vec<Sample>) {
    // A member can be polled at two addresses.
    let live: HashSet<&Name> = state.nodes.iter().filter(|node| node.is_alive()).map(|node| &node.member).collect();
    out.extend(gauge("live_nodes", carrier.resource.clone(), live.len() as f64, "{node}", carrier.at));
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

fn gauge(name: &str, resource: Resource, value: f64, unit: &str, at: DateTime<Utc>) -> Option<Sample> {
    let name = [ESSENTIAL_PREFIX, name].concat();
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
