//! The requests and files of a source that fail while the source runs.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_detect::internal::{METRICS_MISSING, METRICS_MISSING_REASON, TARGET_FAILING, TARGET_FAILING_REASON};
use tidegate_event::internal::{Need, SUPPLY, Shortage, Supply};
use tidegate_event::{ClusterViews, Event, Resource, Sample, Signal};

/// The start and the reason of each failure, by its resource and request.
#[derive(Default)]
pub(super) struct Failures(BTreeMap<(Resource, &'static str), (DateTime<Utc>, String)>);

impl Failures {
    #[inline]
    pub(super) fn observe(&mut self, signal: &Signal) {
        match signal {
            Signal::Event(Event::Metric(sample)) => self.sample(sample),
            Signal::Views(views) => self.gossip(views),
            Signal::Retired { resource, .. } => self.0.retain(|(failing, _), _| !resource.covers(failing)),
            _ => {}
        }
    }

    /// Returns the oldest failure, with the number of the others.
    pub(super) fn oldest(&self) -> Option<(DateTime<Utc>, String)> {
        let ((resource, _), (since, reason)) = self.0.iter().min_by_key(|(_, (since, _))| since)?;
        let node = resource.node.as_ref().map(|node| format!("{node}: ")).unwrap_or_default();
        let others = if self.0.len() > 1 { format!(" (1 of {} failures)", self.0.len()) } else { String::new() };
        Some((*since, format!("{node}{reason}{others}")))
    }

    #[inline]
    fn sample(&mut self, sample: &Sample) {
        match &*sample.name {
            METRICS_MISSING | TARGET_FAILING if sample.value() == 0.0 => {
                self.set(&sample.resource, "metrics", None, sample.at);
            }
            METRICS_MISSING_REASON | TARGET_FAILING_REASON => {
                let reason = sample.labels.value("reason").map(|reason| format!("cannot read the metrics: {reason}"));
                self.set(&sample.resource, "metrics", reason, sample.at);
            }
            SUPPLY => {
                let (request, supply) = match Supply::read(sample) {
                    Some((Need::Request(request), supply)) => (request.path(), supply),
                    Some((Need::Log(_), supply)) if supply.shortage() != Some(Shortage::Off) => ("log", supply),
                    _ => return,
                };
                let lack = supply.lack().filter(|lack| lack.shortage == Shortage::Missing);
                self.set(&sample.resource, request, lack.map(|lack| lack.reason.to_string()), sample.at);
            }
            _ => {}
        }
    }

    fn gossip(&mut self, views: &ClusterViews) {
        let is_polled = |name| views.nodes.iter().any(|node| node.node == name);
        self.0.retain(|(failing, _), _| {
            failing.cluster != views.resource.cluster || failing.node.clone().is_none_or(is_polled)
        });
        for node in &views.nodes {
            let reason = node.view.as_ref().err().map(|error| format!("cannot read /gossip: {error}"));
            self.set(&views.resource.clone().with_node(node.node.clone()), "gossip", reason, views.at);
        }
    }

    fn set(&mut self, resource: &Resource, request: &'static str, reason: Option<String>, at: DateTime<Utc>) {
        let key = (resource.clone(), request);
        match reason {
            Some(reason) => self.0.entry(key).or_insert((at, String::new())).1 = reason,
            None => drop(self.0.remove(&key)),
        }
    }
}
