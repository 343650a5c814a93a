//! Completes the metrics of projections by their statistics.
//!
//! `/metrics` contains neither the reason of a fault nor the work that waits in a projection. Before 24.10.5 and 25.0.1 it
//! reports no status for a faulted projection that is enabled.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;
use tidegate_detect::internal::{
    MISSED_WRITE, OUT_OF_MEMORY, STOPPED_ENABLED, SUBSYSTEM_DOWN, SUBSYSTEM_DOWN_REASON, TRANSITION,
};
use tidegate_event::internal::Audience;
use tidegate_event::internal::{Need, Request, Shortage, Supply};
use tidegate_event::{Labels, Name, Sample, text};

use self::subsystem::Listing;
use self::writes::{Signs, Writes};
use crate::consumers::Consumers;
use crate::derived::count_appends;
use crate::list::{Names, Origin};
use crate::metrics::Reader;
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient, UNKNOWN_FORMAT};
use crate::supplies::{self, Supplies};

pub(crate) mod links;
mod subsystem;
mod writes;

pub(crate) const STATISTICS: Endpoint = Endpoint {
    path: Request::Projections.path(),
    accept: "application/json",
    timeout: Duration::from_secs(5),
    // Thousands of projections.
    limit: 8 << 20,
    not_found: "projections are disabled on the node",
};
const STATUS: &str = "kurrentdb.projection_status";
const PROGRESS: &str = "kurrentdb.projection_progress";
pub(crate) const POSITION: &str = "kurrentdb.projection_position";
const PENDING_WRITES: [&str; 2] = ["writePendingEventsBeforeCheckpoint", "writePendingEventsAfterCheckpoint"];
/// The longest label `reason`.
pub(crate) const REASON_LIMIT: usize = 300;

/// Returns the samples of a fault. Its `error` can quote an event, so sinks get the series without it.
pub(crate) fn fault(metric: &str, name: (&str, &str), error: &str, origin: Origin<'_>) -> Vec<Sample> {
    let sample = |labels: &[(&str, &str)], audience| {
        let mut sample = origin.gauge(metric, labels, 1.0)?;
        sample.audience = audience;
        Some(sample)
    };
    let with_reason = sample(&[name, ("reason", &fault_reason(error))], Audience::Detectors);
    with_reason.into_iter().chain(sample(&[name], Audience::Sinks)).collect()
}

/// Shortens the error of a projection or a connector. It keeps the exception that selects the remedy.
fn fault_reason(error: &str) -> String {
    let reason = text::line(error, REASON_LIMIT);
    if error.contains(OUT_OF_MEMORY) && !reason.contains(OUT_OF_MEMORY) {
        return text::line(&format!("{OUT_OF_MEMORY}: {error}"), REASON_LIMIT);
    }
    reason
}

pub(crate) const NAMES: Names = Names {
    entry: "kurrentdb.projection_listed",
    count: "kurrentdb.projection_count",
    metrics: "kurrentdb.projection_",
    labels: &["projection"],
};

/// The statuses that should last for seconds.
const TRANSITIONS: [&str; 8] =
    ["Creating", "Loading", "Preparing", "Prepared", "Starting", "Stopping", "Aborting", STOPPED_ENABLED];

/// The statistics of each projection, by name.
type Statistics<'a> = BTreeMap<&'a str, &'a Value>;

/// The projections of a leader.
pub(crate) struct Projections {
    consumers: Consumers,
    /// Whether the subsystem was last reported as down.
    is_down: Option<bool>,
    /// Why V2 projections are not watched, if there are any.
    without_position: Option<Supply>,
    writes: Writes,
}

/// The leader and its cluster.
pub(crate) struct Leader<'a> {
    pub(crate) client: &'a NodeClient,
    pub(crate) node: &'a Node,
    pub(crate) nodes: &'a [Node],
    /// The nodes that must not receive credentials.
    pub(crate) untrusted: &'a [Name],
    /// The end of its log in its last gossip.
    pub(crate) written: Option<u64>,
    /// Whether a subscription has seen a new event of a client since the last scrape.
    pub(crate) has_new_events: bool,
    /// The most events that subscriptions and connectors can have written since then.
    pub(crate) own_events: f64,
    /// The same per second for connectors.
    pub(crate) own_rate: f64,
    /// The speed of the node's time.
    pub(crate) pace: f64,
}

impl Projections {
    pub(crate) fn new() -> Self {
        Self {
            consumers: Consumers::new(&NAMES, "the cluster runs no projections"),
            is_down: None,
            without_position: None,
            writes: Writes::default(),
        }
    }

    /// Corrects the status of all projections and removes the deleted ones. Adds the reasons of faults in front, and at
    /// the end the waiting work, the list if it has changed, and the state of the subsystem.
    pub(crate) async fn complete(
        &mut self,
        samples: &mut Vec<Sample>,
        reader: &Reader,
        leader: &Leader<'_>,
        origin: Origin<'_>,
    ) {
        let is_due = self.consumers.observe(samples) || self.is_down == Some(true);
        if is_due || samples.iter().any(|sample| &*sample.name == STATUS || reported_status(sample).is_some()) {
            let listing = subsystem::request(leader, self.consumers.has_series()).await;
            self.apply(&listing, samples, reader, leader, origin);
        }
        self.consumers.remove_deleted(samples);
    }

    fn apply(
        &mut self,
        listing: &Listing,
        samples: &mut Vec<Sample>,
        reader: &Reader,
        leader: &Leader<'_>,
        origin: Origin<'_>,
    ) {
        match listing {
            Listing::Projections(projections) => {
                let Some(statistics) = read(projections) else { return self.fail(UNKNOWN_FORMAT) };
                self.without_position = without_position(&statistics);
                if reader.includes(STATUS) {
                    add_missing_statuses(samples, &statistics, origin);
                }
                correct(samples, &statistics, origin);
                add_work(samples, &statistics, reader, leader, origin);
                if reader.includes(PROGRESS) {
                    self.add_missed_writes(samples, &statistics, leader, origin);
                }
                let keys = statistics.keys().map(|name| (Name::from(*name), None)).collect();
                samples.extend(self.consumers.set_list(keys, &[], origin));
                samples.extend(self.report_running(origin));
            }
            Listing::Disabled => {
                samples.extend(self.consumers.set_list(BTreeSet::new(), &[("reason", "disabled")], origin));

                samples.extend(self.report_running(origin));
            }
            // The list may only be slow.
            Listing::Down(_) if self.consumers.has_changed() => {
                self.fail("the leader does not respond in time");
                samples.extend(self.report_running(origin));
            }
            Listing::Down(reason) => {
                // The metrics keep their last values, such as `Running`.
                samples.retain(|sample| !sample.name.starts_with(NAMES.metrics));
                samples.extend(origin.gauge(SUBSYSTEM_DOWN_REASON, &[("reason", reason)], 1.0));
                samples.extend(origin.gauge(SUBSYSTEM_DOWN, &[], 1.0));
                self.is_down = Some(true);
                self.consumers.supply = Shortage::Interrupted.because("the leader does not run its projections", "");
            }
            Listing::OffOnLeader => {
                self.consumers.retry_later(Shortage::NotApplicable.because("the leader runs no projections", ""));
            }
            Listing::Unknown(reason) => self.fail(reason),
        }
    }

    fn add_missed_writes(
        &mut self,
        samples: &mut Vec<Sample>,
        statistics: &Statistics<'_>,
        leader: &Leader<'_>,
        origin: Origin<'_>,
    ) {
        let mut positions = Vec::new();
        for (name, projection) in statistics {
            let is_running = projection["status"].as_str().is_some_and(|status| status.starts_with("Running"))
                && projection["mode"] != "Transient";
            let text = projection["position"].as_str().filter(|text| is_running && is_in_whole_log(text));
            positions.extend(text.and_then(position).map(|position| (*name, position)));
        }
        // A projection that works can emit any number of events.
        let is_writing =
            |projection: &&Value| PENDING_WRITES.iter().any(|field| projection[field].as_f64() > Some(0.0));
        let may_emit =
            self.consumers.has_changed() || self.without_position.is_some() || statistics.values().any(is_writing);
        let signs = Signs {
            seconds: origin.at.timestamp_millis() as f64 / 1_000.0 * leader.pace,
            log_end: log_end(samples, leader),
            appends: count_appends(samples, "successful"),
            events: value(samples, "kurrentdb.io_events", ("activity", "written")),
            own_events: if may_emit { f64::INFINITY } else { leader.own_events },
            own_rate: leader.own_rate,
            has_new_events: leader.has_new_events,
        };
        let missed = self.writes.missed_by(positions, signs);
        samples.extend(missed.into_iter().filter_map(|name| origin.gauge(MISSED_WRITE, &[("projection", name)], 1.0)));
    }

    fn fail(&mut self, reason: &str) {
        self.consumers.retry_later(supplies::of_failed_request(STATISTICS.path, reason));
    }

    pub(crate) fn add_supplies(&self, supplies: &mut Supplies) {
        supplies::add_list(supplies, Request::Projections, &self.consumers.supply);
        if let Some(lack) = &self.without_position
            && let Some((Need::Request(Request::Projections), supply @ Supply::Available)) = supplies.last_mut()
        {
            *supply = lack.clone();
        }
        if let Some(doubt) = self.writes.doubt() {
            supplies::restrict(supplies, PROGRESS, &doubt);
        }
    }

    /// Returns the sample that closes the issue of the subsystem, unless it was the last one.
    fn report_running(&mut self, origin: Origin<'_>) -> Option<Sample> {
        let is_new = self.is_down.replace(false) != Some(false);
        if is_new { origin.gauge(SUBSYSTEM_DOWN, &[], 0.0) } else { None }
    }
}

/// Returns the projection and the status that a sample reports as present or absent.
pub(crate) fn reported_status(sample: &Sample) -> Option<(&str, &str)> {
    let status = match &*sample.name {
        STATUS => sample.labels.value("status")?,
        "kurrentdb.projection_running" => "Running",
        _ => return None,
    };
    Some((sample.labels.value("projection")?, status))
}

/// Returns why running projections without a position are not watched. A stalled one looks like one without work.
fn without_position(statistics: &Statistics<'_>) -> Option<Supply> {
    let is_blind =
        |one: &Value| one["status"] == "Running" && one["position"] == "" && one["progress"].as_f64() == Some(0.0);
    let names: Vec<&str> = statistics.iter().filter(|(_, one)| is_blind(one)).map(|(name, _)| *name).collect();
    if names.is_empty() {
        return None;
    }
    let reason = format!(
        "projections of the engine V2 report no position, and stay Running after an error: {}",
        names.join(", ")
    );
    Some(Shortage::Partial.because(&reason, "monitor their output, or use the engine V1"))
}

/// Returns the statistics by name; `None` if a projection has no name.
fn read(projections: &[Value]) -> Option<Statistics<'_>> {
    projections.iter().map(|projection| Some((projection["name"].as_str()?, projection))).collect()
}

/// Returns the status of a projection if it should last for seconds, without additions such as `/LoadStateRequested`.
fn transition(projection: &Value) -> Option<&'static str> {
    let status = projection["status"].as_str()?;
    TRANSITIONS.into_iter().find(|transition| status.starts_with(transition))
}

/// Adds the series `Faulted` for the projections beyond the server's limit on series.
fn add_missing_statuses(samples: &mut Vec<Sample>, statistics: &Statistics<'_>, origin: Origin<'_>) {
    if !samples.iter().any(|sample| &*sample.name == STATUS) {
        return;
    }
    let statuses = samples.iter().filter_map(reported_status);
    let reported: BTreeSet<&str> = statuses.filter(|(_, status)| *status == "Faulted").map(|(name, _)| name).collect();
    let missing = statistics.iter().filter(|(name, one)| !reported.contains(**name) && one["mode"] == "Continuous");
    let sample = |(name, _): (&&str, _)| origin.gauge(STATUS, &[("projection", name), ("status", "Faulted")], 0.0);
    let added: Vec<Sample> = missing.filter_map(sample).collect();
    samples.extend(added);
}

fn correct(samples: &mut Vec<Sample>, statistics: &Statistics<'_>, origin: Origin<'_>) {
    // A projection that is starting may fault again at once.
    samples.retain(|sample| {
        let faulted = reported_status(sample).filter(|(_, status)| *status == "Faulted");
        faulted.is_none_or(|(name, _)| statistics.get(name).is_none_or(|one| transition(one).is_none()))
    });
    let mut faults = Vec::new();
    for sample in samples.iter_mut() {
        let Some((name, reported)) = reported_status(sample) else { continue };
        let Some(projection) = statistics.get(name) else { continue };
        // The status may have an addition, such as `Faulted (Enabled)`.
        let is_current = projection["status"].as_str().is_some_and(|status| status.starts_with(reported));
        if is_current && reported == "Faulted" {
            let words: Vec<&str> = projection["stateReason"].as_str().unwrap_or_default().split_whitespace().collect();
            faults.extend(fault("kurrentdb.projection_fault", ("projection", name), &words.join(" "), origin));
        }
        if sample.value().to_bits() != f64::from(is_current).to_bits() {
            *sample = with_value(sample, f64::from(is_current));
        }
    }
    samples.splice(0..0, faults);
}

/// Adds the position, the waiting events and a transitional status of each projection that reports its progress.
fn add_work(
    samples: &mut Vec<Sample>,
    statistics: &Statistics<'_>,
    reader: &Reader,
    leader: &Leader<'_>,
    origin: Origin<'_>,
) {
    let log_end = log_end(samples, leader);
    let mut work = Vec::new();
    for sample in samples.iter().filter(|sample| &*sample.name == PROGRESS) {
        let Some(name) = sample.labels.value("projection") else { continue };
        let Some(projection) = statistics.get(&**name) else { continue };
        let reads_whole_log = projection["position"].as_str().is_some_and(is_in_whole_log);
        let values = [
            ("kurrentdb.projection_log_end", if reads_whole_log { log_end } else { None }),
            (POSITION, projection["position"].as_str().and_then(position)),
            ("kurrentdb.projection_buffered_events", projection["bufferedEvents"].as_f64()),
            (
                "kurrentdb.projection_pending_writes",
                PENDING_WRITES.iter().map(|field| projection[field].as_f64()).sum(),
            ),
        ];
        let included = values.into_iter().filter(|(metric, _)| reader.includes(metric));
        let labels = Labels::from_iter([("projection", name.clone())]);
        let gauges = included.filter_map(|(metric, value)| origin.gauge(metric, &[], value?));
        work.extend(gauges.map(|gauge| gauge.with_labels(labels.clone())));
        if let Some(status) = transition(projection) {
            work.extend(origin.gauge(TRANSITION, &[("projection", name), ("status", status)], 1.0));
        }
    }
    samples.extend(work);
}

/// Returns the end of the node's log in its metrics, or else in its gossip.
fn log_end(samples: &[Sample], leader: &Leader<'_>) -> Option<f64> {
    value(samples, "kurrentdb.checkpoints", ("name", "writer")).or(leader.written.map(|written| written as f64))
}

/// Returns the value of the series of a metric that has a label.
pub(crate) fn value(samples: &[Sample], metric: &str, (label, expected): (&str, &str)) -> Option<f64> {
    let has_label = |sample: &&Sample| sample.labels.value(label).is_some_and(|found| &**found == expected);
    samples.iter().filter(|sample| &*sample.name == metric).find(has_label).map(Sample::value)
}

/// Returns whether a position is that of a projection that reads the whole log: `C:1696584/P:1696584`. One that reads some
/// types of events has these after it, and stands while other events are written.
fn is_in_whole_log(position: &str) -> bool {
    let numbers = position.strip_prefix("C:").and_then(|rest| rest.split_once("/P:"));
    numbers.is_some_and(|(_, prepare)| prepare.parse::<i64>().is_ok())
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
    let Sample { name, resource, labels, unit, kind, at, audience, .. } = sample.clone();
    let Ok(mut changed) = Sample::new(name, resource, value, unit, at) else { return sample.clone() };
    (changed.labels, changed.kind, changed.audience) = (labels, kind, audience);
    changed
}

#[cfg(test)]
mod tests {
    use tidegate_event::Resource;
    use tidegate_event::internal::Audience;

    use super::*;

    #[test]
    fn a_corrected_status_stays_hidden_from_sinks_that_get_the_original_name() {
        let origin = Origin { resource: &Resource::new(), at: chrono::DateTime::UNIX_EPOCH };
        let mut status = origin.gauge(STATUS, &[("projection", "totals"), ("status", "Running")], 1.0).expect("finite");
        status.audience = Audience::Detectors;
        let mut samples = vec![status];
        correct(&mut samples, &[("totals", &serde_json::json!({ "status": "Stopped" }))].into(), origin);
        assert_eq!(
            samples.iter().map(|one| (one.value(), one.audience)).collect::<Vec<_>>(),
            [(0.0, Audience::Detectors)]
        );
    }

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
