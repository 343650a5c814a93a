//! Completes the metrics of projections by their statistics.
//!
//! `/metrics` contains neither the reason of a fault nor the work that waits in a projection. Before 24.10.5 and 25.0.1 it
//! reports no status for a faulted projection that is enabled.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use http::StatusCode;
use serde_json::Value;
use tidegate_event::{Name, Sample, text};

use crate::consumers::Consumers;
use crate::list::{Names, Origin};
use crate::metrics::Reader;
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient};

pub(crate) const STATISTICS: Endpoint = Endpoint {
    path: "/projections/any",
    accept: "application/json",
    timeout: Duration::from_secs(5),
    // Thousands of projections.
    limit: 8 << 20,
    not_found: "projections are disabled on the node",
};
/// The longest label `reason`.
pub(crate) const REASON_LIMIT: usize = 300;

const NAMES: Names = Names {
    entry: "kurrentdb.projection_listed",
    count: "kurrentdb.projection_count",
    metrics: "kurrentdb.projection_",
    labels: &["projection"],
};

/// The statistics of each projection, by name.
type Statistics<'a> = BTreeMap<&'a str, &'a Value>;

/// The projections of a leader.
pub(crate) struct Projections {
    consumers: Consumers,
}

impl Projections {
    pub(crate) fn new() -> Self {
        Self { consumers: Consumers::new(&NAMES) }
    }

    /// Corrects the status of all projections and removes the deleted ones. Adds the reasons of faults in front, and at
    /// the end the waiting work, and the list if it has changed.
    pub(crate) async fn complete(
        &mut self,
        samples: &mut Vec<Sample>,
        reader: &Reader,
        client: &NodeClient,
        node: &Node,
        origin: Origin<'_>,
    ) {
        let is_due = self.consumers.observe(samples);
        if is_due || samples.iter().any(|sample| reported_status(sample).is_some()) {
            let response = client.get(node, &STATISTICS, true).await.ok();
            let status = response.as_ref().map(|response| response.status);
            let response = response.filter(|response| response.status == StatusCode::OK);
            let body: Option<Value> = response.and_then(|response| serde_json::from_slice(&response.body).ok());
            if let Some(statistics) = body.as_ref().and_then(read) {
                correct(samples, &statistics, origin);
                add_work(samples, &statistics, reader, origin);
                let keys = statistics.keys().map(|name| vec![Name::from(*name)]).collect();
                samples.extend(self.consumers.set_list(keys, &[], origin));
            } else if status == Some(StatusCode::NOT_FOUND) && !self.consumers.has_series() {
                samples.extend(self.consumers.set_list(BTreeSet::new(), &[("reason", "disabled")], origin));
            } else {
                self.consumers.retry_later();
            }
        }
        self.consumers.remove_deleted(samples);
    }
}

/// Returns the projection and the status that a sample reports as present or absent.
fn reported_status(sample: &Sample) -> Option<(Name, Name)> {
    let projection = sample.labels.value("projection")?.clone();
    match &*sample.name {
        "kurrentdb.projection_status" => Some((projection, sample.labels.value("status")?.clone())),
        "kurrentdb.projection_running" => Some((projection, "Running".into())),
        _ => None,
    }
}

/// Returns the statistics in a response. The system projections always exist, so an empty list is one that is still
/// being loaded.
fn read(body: &Value) -> Option<Statistics<'_>> {
    let projections = body["projections"].as_array().filter(|projections| !projections.is_empty())?;
    projections.iter().map(|projection| Some((projection["name"].as_str()?, projection))).collect()
}

fn correct(samples: &mut Vec<Sample>, statistics: &Statistics<'_>, origin: Origin<'_>) {
    let mut faults = Vec::new();
    for sample in samples.iter_mut() {
        let Some((name, reported)) = reported_status(sample) else { continue };
        let Some(projection) = statistics.get(&*name) else { continue };
        // The status may have an addition, such as `Faulted (Enabled)`.
        let is_current = projection["status"].as_str().is_some_and(|status| status.starts_with(&*reported));
        if is_current && &*reported == "Faulted" {
            let words: Vec<&str> = projection["stateReason"].as_str().unwrap_or_default().split_whitespace().collect();
            let reason = text::line(&words.join(" "), REASON_LIMIT);
            faults.extend(origin.gauge(
                "kurrentdb.projection_fault",
                &[("projection", &name), ("reason", &reason)],
                1.0,
            ));
        }
        *sample = with_value(sample, f64::from(u8::from(is_current)));
    }
    samples.splice(0..0, faults);
}

/// Adds the position and the waiting events of each projection that reports its progress.
fn add_work(samples: &mut Vec<Sample>, statistics: &Statistics<'_>, reader: &Reader, origin: Origin<'_>) {
    let mut work = Vec::new();
    for sample in samples.iter().filter(|sample| &*sample.name == "kurrentdb.projection_progress") {
        let Some(name) = sample.labels.value("projection") else { continue };
        let Some(projection) = statistics.get(&**name) else { continue };
        let writes = ["writePendingEventsBeforeCheckpoint", "writePendingEventsAfterCheckpoint"];
        let values = [
            ("kurrentdb.projection_position", projection["position"].as_str().and_then(position)),
            ("kurrentdb.projection_buffered_events", projection["bufferedEvents"].as_f64()),
            ("kurrentdb.projection_pending_writes", writes.iter().map(|field| projection[field].as_f64()).sum()),
        ];
        let included = values.into_iter().filter(|(metric, _)| reader.includes(metric));
        work.extend(included.filter_map(|(metric, value)| origin.gauge(metric, &[("projection", name)], value?)));
    }
    samples.extend(work);
}

/// Converts a position to a number that grows with it: the commit position in the log, or the sum of the event numbers
/// in the streams.
fn position(text: &str) -> Option<f64> {
    let number = |text: &str| text.trim().parse::<i64>().ok().map(|number| number as f64);
    let commit = text.strip_prefix("C:").and_then(|rest| number(rest.split_once("/P:")?.0));
    commit.or_else(|| text.split(';').filter_map(|stream| number(stream.rsplit(':').next()?)).reduce(|a, b| a + b))
}

/// Returns the same sample with another value.
fn with_value(sample: &Sample, value: f64) -> Sample {
    let Sample { name, resource, labels, unit, kind, at, .. } = sample.clone();
    let Ok(changed) = Sample::new(name, resource, value, unit, at) else { return sample.clone() };
    kind.into_iter().fold(changed.with_labels(labels), Sample::with_kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_each_kind_of_position() {
        for (text, expected) in [
            ("C:1200/P:1100", Some(1_200.0)),
            ("C:1200/P:1100; $et-Placed: 7; ", Some(1_200.0)),
            ("$ce-order: 41", Some(41.0)),
            ("a:b: 41; c: -1; ", Some(40.0)),
            ("9000", Some(9_000.0)),
            ("", None),
            ("Phase: 1 (completed)", None),
        ] {
            assert_eq!(position(text), expected, "{text}");
        }
    }
}
