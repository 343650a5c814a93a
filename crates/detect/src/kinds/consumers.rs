//! The latest state of projections and persistent subscriptions, for display.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::fleet;
use tidegate_event::{Name, Resource, Sample};

use super::Trend;
use super::metrics::CONSUMER_COUNT;
use crate::by_cluster::ByCluster;
use crate::kurrentdb::consumer_reading::{Backlog, ConsumerFigure, ConsumerReading, MIN_CHECKPOINT};
use crate::{LagReading, list};

/// The limit for the memory. Each takes about 700 bytes.
const MAX_CONSUMERS: usize = fleet::MAX_PARTS;
/// How long a consumer without new data is listed.
const KEEP: TimeDelta = TimeDelta::hours(1);

const STATUS: &str = "kurrentdb.projection_status";

/// The stream of a subscription, and the name.
type Key = (Option<Name>, Name);

/// The projections and persistent subscriptions of all clusters, at most 500,000.
#[derive(Debug, Default)]
pub struct Consumers {
    all: ByCluster<Key, ConsumerStatus, MAX_CONSUMERS>,
    /// The last sample of each consumer with its own checkpoint.
    lags: BTreeMap<Resource, Sample>,
}

/// The last reported state of a projection or a persistent subscription.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct ConsumerStatus {
    /// The name of the projection, or the group of the subscription.
    pub name: Name,
    /// The stream of a subscription; `None` for a projection.
    pub stream: Option<Name>,
    /// The node that reported it last: the leader at that time.
    pub node: Option<Name>,
    /// When the last data arrived.
    pub at: DateTime<Utc>,
    /// The status of a projection, such as `Running`.
    pub state: Option<Name>,
    /// The share of the log that a projection has read, from 0 to 1.
    pub progress: Option<f64>,
    /// The number of clients of a subscription.
    pub connections: Option<f64>,
    /// The number of parked messages of a subscription.
    pub parked: Option<f64>,
    /// The distance from the checkpoint of a subscription to its last known event; `None` if the positions do not show it.
    ///
    /// Up to 9 events can remain for ever, because a checkpoint needs 10. With a filter on `$all`, it can be too low.
    pub backlog: Option<f64>,
    /// Whether the backlog is in bytes of the log, as for `$all`, and not in events.
    pub is_backlog_in_bytes: bool,
    /// The change of the backlog per second, over the last two to four minutes. Needs two measurements.
    pub backlog_change: Option<f64>,
    /// The measurement of the time `at`.
    reading: ConsumerReading,
    trend: Trend<120>,
    /// The time of the last list that had it.
    listed_at: Option<DateTime<Utc>>,
}

impl ConsumerStatus {
    /// Returns the part of the resource of its issues.
    pub fn part(&self) -> String {
        match &self.stream {
            Some(stream) => ["subscription ", &self.name, " on ", stream].concat(),
            None => ["projection ", &self.name].concat(),
        }
    }

    fn add(&mut self, sample: &Sample) -> Option<ConsumerFigure> {
        if self.at != sample.at {
            self.reading = ConsumerReading::Empty;
        }
        self.at = sample.at;
        self.node.clone_from(&sample.resource.node);
        if *sample.name == *STATUS {
            self.set_status(sample);
        }
        let figure = self.reading.add(sample)?;
        match figure {
            ConsumerFigure::Running(_) => {}
            ConsumerFigure::Progress(share) => self.progress = share,
            ConsumerFigure::Connections(count) => self.connections = Some(count),
            ConsumerFigure::Parked(count) => self.parked = Some(count),
            ConsumerFigure::Backlog(backlog) => self.set_backlog(backlog),
        }
        Some(figure)
    }

    fn set_status(&mut self, sample: &Sample) {
        let state = sample.labels.value("status");
        if sample.value() > 0.0 {
            self.state = state.cloned();
        } else if self.state.as_ref() == state {
            self.state = None;
        }
    }

    fn set_backlog(&mut self, backlog: Option<Backlog>) {
        self.is_backlog_in_bytes = self.reading.subscription().is_of_all();
        self.backlog = backlog.map(|backlog| backlog.size);
        match self.backlog {
            Some(size) => self.trend.add(self.at, size),
            None => self.trend = Trend::default(),
        }
        let is_steady = self.trend.change().abs() < MIN_CHECKPOINT;
        self.backlog_change = self.trend.per_second().map(|rate| if is_steady { 0.0 } else { rate });
    }
}

impl Consumers {
    /// Returns whether a metric may describe a consumer.
    #[inline]
    pub fn has_metric(name: &str) -> bool {
        name.starts_with("kurrentdb.projection_")
            || name.starts_with("kurrentdb.persistent_sub_")
            || matches!(name, LagReading::METRIC | CONSUMER_COUNT)
    }

    /// Records a sample, and returns the figure that it completes. Ignores other metrics.
    pub fn observe(&mut self, sample: &Sample) -> Option<(&ConsumerStatus, ConsumerFigure)> {
        match &*sample.name {
            LagReading::METRIC | CONSUMER_COUNT => self.observe_lag(sample),
            name if name == STATUS || ConsumerReading::has_metric(name) => return self.observe_value(sample),
            _ => self.observe_list(sample),
        }
        None
    }

    fn observe_value(&mut self, sample: &Sample) -> Option<(&ConsumerStatus, ConsumerFigure)> {
        let key = key(sample)?;
        let create = || ConsumerStatus { stream: key.0.clone(), name: key.1.clone(), ..ConsumerStatus::default() };
        let consumer = self.all.get_or_insert(&sample.resource.cluster, &key, create)?;
        // Only a former leader can be late. An older sample of the same node shows that the clock was set back.
        let is_late = sample.at < consumer.at
            && consumer.node != sample.resource.node
            && (consumer.at - sample.at).num_minutes() == 0;
        let figure = if is_late { None } else { consumer.add(sample) }?;
        Some((consumer, figure))
    }

    fn observe_lag(&mut self, sample: &Sample) {
        if &*sample.name == CONSUMER_COUNT {
            // The source has started, perhaps with other consumers.
            self.lags.retain(|resource, _| resource.cluster != sample.resource.cluster);
        } else if self.lags.len() < MAX_CONSUMERS || self.lags.contains_key(&sample.resource) {
            self.lags.insert(sample.resource.clone(), sample.clone());
        }
    }

    /// Returns the last reading of each consumer with its own checkpoint, by name.
    pub fn lags(&self, cluster: Option<&Name>) -> Vec<(DateTime<Utc>, LagReading)> {
        let first = Resource { cluster: cluster.cloned(), ..Resource::new() };
        let own = self.lags.range(first..).take_while(|(resource, _)| resource.cluster.as_ref() == cluster);
        own.filter_map(|(_, sample)| Some((sample.at, LagReading::from_sample(sample)?))).collect()
    }

    /// Removes the consumers that are missing in the leader's list.
    fn observe_list(&mut self, sample: &Sample) {
        let is_of_subscriptions = list::SUBSCRIPTIONS.has(sample);
        if !is_of_subscriptions && !list::PROJECTIONS.has(sample) {
            return;
        }
        if let Some(key) = key(sample) {
            if let Some(consumer) = self.all.get_mut(&sample.resource.cluster, &key) {
                consumer.listed_at = Some(sample.at);
            }
            return;
        }
        let is_deleted = |consumer: &ConsumerStatus| {
            consumer.stream.is_some() == is_of_subscriptions
                && consumer.listed_at != Some(sample.at)
                && consumer.at < sample.at
        };
        self.all.retain_of(&sample.resource.cluster, |consumer| !is_deleted(consumer));
    }

    /// Returns the projections of a cluster by name, then its subscriptions by stream.
    pub fn of_cluster(&self, cluster: Option<&Name>) -> Vec<ConsumerStatus> {
        self.all.of(&cluster.cloned()).map(|(_, consumer)| consumer.clone()).collect()
    }

    /// Forgets the consumers without new data in the hour before `now`.
    pub fn expire(&mut self, now: DateTime<Utc>) {
        self.all.retain(|_, _, consumer| now - consumer.at <= KEEP);
        self.lags.retain(|_, sample| now - sample.at <= KEEP);
    }

    /// Forgets the consumers of a retired cluster.
    pub fn retire(&mut self, resource: &Resource) {
        self.remove(|other| resource.covers(other));
    }

    /// Forgets these consumers, and those of these clusters.
    pub fn remove(&mut self, is_removed: impl Fn(&Resource) -> bool) {
        self.lags.retain(|consumer, _| !is_removed(consumer));
        self.all.retain(|cluster, _, _| !is_removed(&Resource { cluster: cluster.clone(), ..Resource::new() }));
    }
}

fn key(sample: &Sample) -> Option<Key> {
    let label = |name| sample.labels.value(name).cloned();
    match label("projection") {
        Some(name) => Some((None, name)),
        None => Some((Some(label("event_stream_id")?), label("group_name")?)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scope::fill;
    use crate::test_util::{at, cluster, node};

    const GROUP: [(&str, &str); 2] = [("event_stream_id", "orders"), ("group_name", "billing")];

    fn sample(name: &str, labels: &[(&str, &str)], value: f64, second: i64) -> Sample {
        let sample = Sample::new(format!("kurrentdb.{name}"), node("a"), value, "1", at(second)).expect("finite");
        sample.with_labels(labels.iter().copied().collect())
    }

    fn parts(consumers: &Consumers) -> Vec<String> {
        consumers.of_cluster(cluster().cluster.as_ref()).iter().map(ConsumerStatus::part).collect()
    }

    #[test]
    fn projection_has_the_status_whose_value_is_one() {
        let mut consumers = Consumers::default();
        for (second, current) in [(0, "Running"), (15, "Faulted"), (30, "Running")] {
            for status in ["Running", "Faulted", "Stopped"] {
                let labels = [("projection", "totals"), ("status", status)];
                consumers.observe(&sample("projection_status", &labels, f64::from(status == current), second));
            }
            assert_eq!(consumers.of_cluster(cluster().cluster.as_ref())[0].state.as_deref(), Some(current));
        }
        assert_eq!(consumers.of_cluster(None), []);
    }

    fn measure(consumers: &mut Consumers, unit: &str, checkpoint: f64, end: f64, second: i64) -> ConsumerStatus {
        for (name, value) in [("last_known", end), ("checkpointed", checkpoint)] {
            consumers.observe(&sample(&format!("persistent_sub_{name}_event_{unit}"), &GROUP, value, second));
        }
        consumers.of_cluster(cluster().cluster.as_ref()).remove(0)
    }

    #[test]
    fn backlog_and_its_change_ignore_unknown_positions() {
        let mut consumers = Consumers::default();
        for (second, checkpoint, end, expected) in [
            (0, 0.0, 100.0, (Some(100.0), None)),
            (5, 50.0, 159.0, (Some(109.0), Some(0.0))),
            (10, 100.0, 400.0, (Some(300.0), Some(20.0))),
            (15, 100.0, 0.0, (None, None)),
            (20, 200.0, 400.0, (Some(200.0), None)),
            (25, 300.0, 400.0, (Some(100.0), Some(-20.0))),
            (30, 300.0, 9.3e18, (None, None)),
        ] {
            let status = measure(&mut consumers, "number", checkpoint, end, second);
            assert_eq!((status.backlog, status.backlog_change), expected, "at {second} s");
            assert!(!status.is_backlog_in_bytes);
        }
    }

    #[test]
    fn backlog_of_all_is_in_bytes() {
        for (checkpoint, end, expected) in [(100.0, 900.0, Some(800.0)), (100.0, -1.0, Some(0.0)), (0.0, 9e9, None)] {
            let status = measure(&mut Consumers::default(), "commit_position", checkpoint, end, 0);
            assert_eq!((status.backlog, status.is_backlog_in_bytes), (expected, true));
        }
    }

    #[test]
    fn deleted_and_silent_consumers_are_removed() {
        let mut consumers = Consumers::default();
        let kept = sample("projection_progress", &[("projection", "kept")], 1.0, 0);
        let subscription = sample("persistent_sub_connections", &GROUP, 1.0, 0);
        consumers.observe(&kept);
        consumers.observe(&subscription);
        consumers.observe(&sample("projection_progress", &[("projection", "deleted")], 1.0, 0));
        consumers.observe(&sample("projection_listed", &[("projection", "kept")], 1.0, 15));
        consumers.observe(&sample("projection_count", &[], 1.0, 15));
        let of_issues = [fill(list::PROJECTION, &kept), fill(list::SUBSCRIPTION, &subscription)];
        assert_eq!(parts(&consumers), of_issues.map(Option::unwrap_or_default));
        consumers.expire(at(3_601));
        assert_eq!(parts(&consumers), [""; 0]);
    }
}
