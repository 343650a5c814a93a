//! The requests and files of a source that fail while the source runs.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::internal::{METRICS_MISSING, METRICS_MISSING_REASON, TARGET_FAILING, TARGET_FAILING_REASON};
use tidegate_event::internal::{Need, SUPPLY, Shortage, Supply};
use tidegate_event::{ClusterViews, Event, Resource, Sample, Signal};

/// The time after which a log or volume that is no longer reported has ended.
const SILENCE: TimeDelta = TimeDelta::minutes(5);
const GOSSIP: &str = "gossip";
const LOG: &str = "log";
const VOLUME: &str = "volume";

/// The failures, by resource and request.
#[derive(Default)]
pub(super) struct Failures(BTreeMap<(Resource, &'static str), Failure>);

struct Failure {
    since: DateTime<Utc>,
    last_at: DateTime<Utc>,
    reason: String,
}

impl Failures {
    pub(super) fn observe(&mut self, signals: &[Signal], now: DateTime<Utc>) {
        for signal in signals {
            match signal {
                Signal::Event(Event::Metric(sample)) => self.sample(sample, now),
                Signal::Views(views) => self.gossip(views, now),
                Signal::Gap { resource, why } if resource.part.as_ref().is_some_and(|part| part.starts_with('/')) => {
                    self.set(resource, VOLUME, Some(why.clone()), now);
                }
                Signal::Retired { resource, .. } => self.0.retain(|(failing, _), _| !resource.covers(failing)),
                _ => {}
            }
        }
        self.0.retain(|(_, request), failure| ![LOG, VOLUME].contains(request) || now - failure.last_at < SILENCE);
    }

    /// Returns the oldest failure that has repeated, with the number of the others.
    pub(super) fn oldest(&self) -> Option<(DateTime<Utc>, String)> {
        let repeated = self.0.iter().filter(|(_, failure)| failure.last_at != failure.since);
        let count = repeated.clone().count();
        let ((resource, _), Failure { since, reason, .. }) = repeated.min_by_key(|(_, failure)| failure.since)?;
        let node = resource.node.as_ref().map(|node| format!("{node}: ")).unwrap_or_default();
        let others = if count > 1 { format!(" (1 of {count} failures)") } else { String::new() };
        Some((*since, format!("{node}{reason}{others}")))
    }

    fn sample(&mut self, sample: &Sample, now: DateTime<Utc>) {
        match &*sample.name {
            METRICS_MISSING | TARGET_FAILING if sample.value() == 0.0 => {
                self.set(&sample.resource, "metrics", None, now);
            }
            METRICS_MISSING_REASON | TARGET_FAILING_REASON => {
                let reason = sample.labels.value("reason").map(|reason| format!("cannot read the metrics: {reason}"));
                self.set(&sample.resource, "metrics", reason, now);
            }
            "system.filesystem.used" => self.set(&sample.resource, VOLUME, None, now),
            SUPPLY => {
                let (request, supply) = match Supply::read(sample) {
                    Some((Need::Request(request), supply)) => (request.path(), supply),
                    Some((Need::Log(_), supply)) if supply.shortage() != Some(Shortage::Off) => (LOG, supply),
                    _ => return,
                };
                let lack = supply.lack().filter(|lack| lack.shortage == Shortage::Missing);
                self.set(&sample.resource, request, lack.map(|lack| lack.reason.to_string()), now);
            }
            _ => {}
        }
    }

    fn gossip(&mut self, views: &ClusterViews, now: DateTime<Utc>) {
        let is_polled = |name| views.nodes.iter().any(|node| node.node == name);
        // A node is down before it is removed. The address of a load balancer is in no round, but still has metrics.
        let down = self.0.keys().filter(|(failing, request)| *request == GOSSIP && views.resource.covers(failing));
        let removed = down.filter(|(failing, _)| !failing.node.clone().is_none_or(is_polled));
        let removed: Vec<Resource> = removed.map(|(failing, _)| failing.clone()).collect();
        self.0.retain(|(failing, _), _| !removed.iter().any(|node| node.covers(failing)));
        for node in &views.nodes {
            let reason = node.view.as_ref().err().map(|error| format!("cannot read /gossip: {error}"));
            self.set(&views.resource.clone().with_node(node.node.clone()), GOSSIP, reason, now);
        }
    }

    fn set(&mut self, resource: &Resource, request: &'static str, reason: Option<String>, at: DateTime<Utc>) {
        let key = (resource.clone(), request);
        let since = self.0.remove(&key).map_or(at, |failure| failure.since);
        self.0.extend(reason.map(|reason| (key, Failure { since, last_at: at, reason })));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH + TimeDelta::seconds(second)
    }

    #[test]
    fn failure_counts_from_its_repetition_until_a_success() {
        let node = Resource::new().with_node("a");
        let sample = |name| Sample::new(name, node.clone(), 0.0, "1", at(0)).unwrap();
        let refused = [sample(METRICS_MISSING_REASON).with_labels([("reason", "401")].into_iter().collect()).into()];
        let mut failures = Failures::default();
        failures.observe(&refused, at(0));
        assert_eq!(failures.oldest(), None);
        let views = ClusterViews { resource: Resource::new(), at: at(5), expected: None, nodes: Vec::new() };
        failures.observe(&[Signal::Views(views)], at(5));
        failures.observe(&refused, at(15));
        assert_eq!(failures.oldest(), Some((at(0), "a: cannot read the metrics: 401".to_owned())));
        failures.observe(&[sample(METRICS_MISSING).into()], at(30));
        assert_eq!(failures.oldest(), None);
    }

    #[test]
    fn failure_of_a_volume_ends_when_it_is_no_longer_reported() {
        let gap = [Signal::Gap { resource: Resource::new().with_part("/data"), why: "/data hangs".to_owned() }];
        let mut failures = Failures::default();
        failures.observe(&gap, at(0));
        failures.observe(&gap, at(15));
        assert_eq!(failures.oldest(), Some((at(0), "/data hangs".to_owned())));
        failures.observe(&[], at(315));
        assert_eq!(failures.oldest(), None);
    }
}
