//! Measurements that are currently missing, with their causes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use chrono::{DateTime, Utc};
use tidegate::detect::internal::METRICS_MISSING;
use tidegate::detect::{Detector, Finding, Inputs};
use tidegate::event::internal::{LOGS_PART, LOGS_READABLE};
use tidegate::event::{Event, Resource, Sample, Signal};

/// The resources without measurements. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Gaps {
    causes: Arc<Mutex<BTreeMap<Resource, String>>>,
}

impl Gaps {
    pub(crate) fn now(&self) -> BTreeMap<Resource, String> {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Resource, String>> {
        self.causes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a gap. Returns whether it is new or has a new cause.
    fn add(&self, resource: &Resource, cause: &str) -> bool {
        self.lock().insert(resource.clone(), cause.to_owned()).is_none_or(|before| before != cause)
    }

    /// Removes the gaps that a measurement closes, and returns them.
    fn remove(&self, mut measured: Vec<Resource>) -> Vec<Resource> {
        measured.retain(|resource| self.lock().remove(resource).is_some());
        measured
    }
}

/// A detector without issues: logs once when a measurement is missing, and once when it is available again.
#[derive(Debug, Default)]
pub(crate) struct GapWatch {
    gaps: Gaps,
    last: LastMeasured,
    /// Whether there are gaps. It saves a lock for each signal.
    has_gaps: bool,
}

/// The resource and part of the last measurement; a gap clears it. Hundreds of samples or lines in a row share them, and only
/// the first can close a gap.
#[derive(Debug, Default)]
struct LastMeasured(Option<(Resource, Option<&'static str>)>);

impl LastMeasured {
    /// Records a measurement. Returns whether it differs from the last one.
    fn update(&mut self, resource: &Resource, part: Option<&'static str>) -> bool {
        let is_new = self.0.as_ref().is_none_or(|last| (&last.0, last.1) != (resource, part));
        if is_new {
            self.0 = Some((resource.clone(), part));
        }
        is_new
    }
}

impl GapWatch {
    pub(crate) fn gaps(&self) -> &Gaps {
        &self.gaps
    }
}

impl Detector for GapWatch {
    fn kind(&self) -> &'static str {
        "gaps"
    }

    fn inputs(&self) -> Inputs {
        Inputs::passive()
    }

    fn observe(&mut self, signal: &Signal, _findings: &mut Vec<Finding>) {
        if matches!(signal, Signal::Gap { .. }) {
            self.last = LastMeasured::default();
        } else if !self.has_gaps {
            return;
        }
        match signal {
            Signal::Event(Event::Metric(sample)) if *sample.name == *LOGS_READABLE => {
                self.gaps.remove(vec![sample.resource.clone()]);
            }
            Signal::Event(Event::Metric(sample)) => {
                for resource in self.gaps.remove(measured(sample, &mut self.last)) {
                    tracing::warn!(%resource, "measurements are available again");
                }
            }
            // The source of log files logs its own errors, with the name of the file.
            Signal::Event(Event::Log(record)) => {
                self.gaps.remove(logged(&record.resource, &mut self.last));
            }
            Signal::Gap { resource, why } if resource.part.as_deref() == Some(LOGS_PART) => {
                self.gaps.add(resource, why);
            }
            Signal::Gap { resource, why } if self.gaps.add(resource, why) => {
                tracing::warn!(%resource, cause = why, "measurements are missing");
            }
            _ => {}
        }
        self.has_gaps = !self.gaps.lock().is_empty();
    }

    fn tick(&mut self, _now: DateTime<Utc>, _findings: &mut Vec<Finding>) {}
}

/// Returns the resources of the gaps that a log line of `resource` closes; none if it repeats `last`.
fn logged(resource: &Resource, last: &mut LastMeasured) -> Vec<Resource> {
    if !last.update(resource, Some(LOGS_PART)) {
        return Vec::new();
    }
    let files = resource.clone().with_part(LOGS_PART);
    // Without a configured node, each line has its own.
    vec![Resource { node: None, ..files.clone() }, files]
}

/// Returns the resources of the gaps that `sample` closes, including its node. The host source uses parts such as `memory`
/// for missing measurements of the node itself. Returns none if the sample repeats `last`.
fn measured(sample: &Sample, last: &mut LastMeasured) -> Vec<Resource> {
    // These are also reported for a volume or a target that cannot be measured.
    if sample.name.starts_with("system.filesystem.missing")
        || sample.name.starts_with("tidegate.target_failing")
        || &*sample.name == "up"
    {
        return Vec::new();
    }
    let part = match sample.name.strip_prefix("system.") {
        Some(name) if name.starts_with("load.") => Some("load"),
        Some(name) if name.starts_with("cpu.") => Some("cpu"),
        // Not `memory.available`: KurrentDB nodes report it even if the total, and so the usage, is unknown.
        Some("memory.used") => Some("memory"),
        Some(name) if name.starts_with("filesystem.") => Some("filesystems"),
        // Other samples of KurrentDB also come from the gossip, or report the failure.
        _ => (*sample.name == *METRICS_MISSING && sample.value() == 0.0).then_some("metrics"),
    };
    if !last.update(&sample.resource, part) {
        return Vec::new();
    }
    let node = sample.resource.without_part();
    let mut measured = vec![sample.resource.clone()];
    measured.extend(part.map(|part| node.clone().with_part(part)));
    if sample.resource.part.is_some() {
        measured.push(node);
    }
    measured
}

#[cfg(test)]
mod tests {
    use tidegate::event::LogRecord;

    use super::*;

    #[test]
    fn free_memory_without_a_total_leaves_the_gap_open() {
        let node = Resource::new().with_node("a");
        let mut watch = GapWatch::default();
        let gap = Signal::Gap { resource: node.clone().with_part("memory"), why: "no total".to_owned() };
        let free = Sample::new("system.memory.available", node, 1.0, "By", DateTime::UNIX_EPOCH).expect("finite");
        for signal in [gap, free.into()] {
            watch.observe(&signal, &mut Vec::new());
        }
        assert_eq!(watch.gaps().now().len(), 1);
    }

    #[test]
    fn only_a_successful_scrape_closes_the_gap_of_the_metrics() {
        let node = Resource::new().with_node("a");
        let mut watch = GapWatch::default();
        watch.observe(
            &Signal::Gap { resource: node.clone().with_part("metrics"), why: "401".to_owned() },
            &mut Vec::new(),
        );
        for (name, value, gaps) in
            [("kurrentdb.recent_starts", 0.0, 1), (METRICS_MISSING, 1.0, 1), (METRICS_MISSING, 0.0, 0)]
        {
            let sample = Sample::new(name, node.clone(), value, "1", DateTime::UNIX_EPOCH).expect("finite");
            watch.observe(&sample.into(), &mut Vec::new());
            assert_eq!(watch.gaps().now().len(), gaps, "{name} {value}");
        }
    }

    #[test]
    fn similar_samples_in_a_row_close_their_gaps() {
        let node = |name: &str| Resource::new().with_node(name);
        let gap = |of: &str, part: &str| Signal::Gap { resource: node(of).with_part(part), why: "gone".to_owned() };
        let sample =
            |of: &str, name: &str| Sample::new(name, node(of), 1.0, "1", DateTime::UNIX_EPOCH).expect("finite").into();
        let mut watch = GapWatch::default();
        for (signal, gaps) in [
            (gap("b", "cpu"), 1),
            (gap("b", "load"), 2),
            (gap("a", "load"), 3),
            (sample("a", "system.load.1m"), 2),
            (gap("a", "load"), 3),
            (sample("a", "system.load.1m"), 2),
            (sample("b", "system.load.1m"), 1),
            (sample("b", "system.cpu.physical.count"), 0),
        ] {
            watch.observe(&signal, &mut Vec::new());
            assert_eq!(watch.gaps().now().len(), gaps, "{signal:?}");
        }
    }

    #[test]
    fn measurements_close_their_gaps() {
        let node = || Resource::new().with_node("a");
        let table = [
            (node().with_part("load"), "system.load.1m", node()),
            (node().with_part("cpu"), "system.cpu.physical.count", node()),
            (node().with_part("memory"), "system.memory.used", node()),
            (node().with_part("/data"), "system.filesystem.used", node().with_part("/data")),
            (node().with_part("filesystems"), "system.filesystem.used", node().with_part("/")),
            (node(), "system.filesystem.used", node().with_part("/")),
        ];
        let mut watch = GapWatch::default();
        let mut observe = |signal: Signal| {
            watch.observe(&signal, &mut Vec::new());
            watch.gaps().now()
        };
        for (resource, name, measured) in table {
            let gap = Signal::Gap { resource: resource.clone(), why: "gone".to_owned() };
            assert_eq!(observe(gap), BTreeMap::from([(resource.clone(), "gone".to_owned())]));
            let sample = |name: &str, resource: &Resource| {
                Signal::from(Sample::new(name, resource.clone(), 1.0, "1", DateTime::UNIX_EPOCH).expect("finite"))
            };
            assert_eq!(observe(sample("orders.total", &Resource::new().with_node("b"))).len(), 1, "{resource}");
            assert_eq!(observe(sample("system.filesystem.missing", &resource)).len(), 1, "{resource}");
            assert_eq!(observe(sample(name, &measured)), BTreeMap::new(), "{resource}");
        }
        for files in [node(), Resource::new()] {
            let gap = Signal::Gap { resource: files.with_part(LOGS_PART), why: "leads to no log file yet".to_owned() };
            assert_eq!(observe(gap).len(), 1);
            assert_eq!(observe(LogRecord::new(node(), "a line", DateTime::UNIX_EPOCH).into()), BTreeMap::new());
        }
    }
}
