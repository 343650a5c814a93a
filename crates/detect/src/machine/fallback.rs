//! Uses a server's own figures for the load, memory and volumes that the host source of its node does not measure.
//!
//! Only the detectors and the readings receive them, so the forwarded series stay those of the host source. Nothing is saved:
//! after a start, the evidence of the open issues shows what they were about.

mod memory;
mod volumes;

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::HashMap;
use tidegate_event::internal::system;
use tidegate_event::{IssueEvent, IssueKey, Name, Origin, Resource, Sample, Signal};

use self::memory::Memory;
use self::volumes::Volumes;
use super::{ServerFigures, ServerMemory};
use crate::Ledger;
use crate::cadence::Cadence;

/// The shortest time for which a measurement is current: three default intervals of the host source.
const CURRENT: TimeDelta = TimeDelta::seconds(30);
/// The time after which a node without figures is forgotten.
const FORGET_AFTER: TimeDelta = TimeDelta::hours(1);

/// The nodes that have both a host source and the figures of their server.
#[derive(Debug)]
pub struct Fallback {
    nodes: HashMap<Resource, Node>,
    /// The configured interval of each node's host source.
    host_intervals: HashMap<Resource, Duration>,
}

/// The result of one response of a server.
#[derive(Debug)]
pub struct Selected {
    /// The samples and gaps for the detectors.
    pub signals: Vec<Signal>,
    /// The issues that nothing will measure again, each with the cause of its close.
    pub ended: Vec<(IssueEvent, &'static str)>,
    /// The names of the node's database volumes.
    pub database_volumes: Vec<Name>,
}

#[derive(Debug, Default)]
struct Node {
    /// The time of the first figures, until the host source has sent its first sample.
    waiting_since: Option<DateTime<Utc>>,
    figures: Freshness,
    heap_limit: Option<f64>,
    /// Whether that limit has changed while the host source was down.
    may_be_resized: bool,
    load: Freshness,
    cores: Option<f64>,
    memory: Memory,
    volumes: Volumes,
}

/// The arrival times of a measurement.
#[derive(Debug, Default)]
struct Freshness {
    at: Option<DateTime<Utc>>,
    cadence: Cadence,
}

/// The decision on one response of a server.
struct Selection<'a> {
    /// The sample that carries the figures.
    carrier: &'a Sample,
    ledger: &'a Ledger,
    now: DateTime<Utc>,
    first_timeout: TimeDelta,
    /// Whether the first sample of the host source may still come.
    is_waiting: bool,
    /// Whether it has come.
    has_host: bool,
    signals: Vec<Signal>,
    /// The issues that nothing will measure again, each with the cause of its close.
    ended: Vec<(IssueEvent, &'static str)>,
}

impl Fallback {
    /// Creates a fallback with the configured interval of each node's host source.
    pub fn new(host_intervals: Vec<(Resource, Duration)>) -> Self {
        Self { nodes: HashMap::default(), host_intervals: host_intervals.into_iter().collect() }
    }

    /// Returns the time after which a host source is overdue, until its samples have shown its interval.
    fn first_timeout(&self, node: &Resource) -> TimeDelta {
        let interval = self.host_intervals.get(node).copied().unwrap_or_default();
        TimeDelta::from_std(interval.saturating_mul(3) / 2).unwrap_or(TimeDelta::MAX).max(CURRENT)
    }

    /// Records a sample of a host source.
    pub fn observe(&mut self, sample: &Sample, now: impl FnOnce() -> DateTime<Utc>) {
        if self.nodes.is_empty() || !sample.name.starts_with("system.") {
            return;
        }
        let Some(node) = self.nodes.get_mut(&sample.resource.without_part()) else { return };
        node.waiting_since = None;
        match (&*sample.name, &sample.resource.part) {
            (system::CORES, None) => node.cores = Some(sample.value()),
            (system::LOAD, None) => node.load.renew(now()),
            (system::MEMORY_TOTAL, None) => node.memory.total = Some(sample.value()),
            (system::MEMORY_USED, None) => node.memory.observe(sample.value(), now()),
            (system::VOLUME_SIZE | system::VOLUME_USED, Some(path)) => node.volumes.observe(path, sample, now()),
            _ => {}
        }
    }

    /// Returns whether the server measures the volume of a gap. Each gap would restart the time above the threshold.
    pub fn fills(&self, gap: &Resource, now: DateTime<Utc>) -> bool {
        let node = self.nodes.get(&gap.without_part()).filter(|node| node.figures.is_current(now, CURRENT));
        node.zip(gap.part.as_ref()).is_some_and(|(node, part)| node.volumes.is_selected(part))
    }

    /// Forgets the nodes of a retired resource.
    pub fn remove(&mut self, resource: &Resource) {
        self.nodes.retain(|node, _| !resource.covers(node));
    }

    /// Forgets the nodes whose server has sent no figures for an hour.
    pub fn expire(&mut self, now: DateTime<Utc>) {
        self.nodes.retain(|_, node| node.figures.at.is_some_and(|at| now - at <= FORGET_AFTER));
    }

    /// Selects those figures of a server that no host source measures. `carrier` is the sample with the figures.
    pub fn select(
        &mut self,
        carrier: &Sample,
        figures: &ServerFigures,
        ledger: &Ledger,
        now: DateTime<Utc>,
    ) -> Selected {
        let mut selection = Selection {
            carrier,
            ledger,
            now,
            first_timeout: self.first_timeout(&carrier.resource),
            is_waiting: false,
            has_host: false,
            signals: Vec::new(),
            ended: Vec::new(),
        };
        let database_volumes = self.select_figures(figures, &mut selection);
        Selected { signals: selection.signals, ended: selection.ended, database_volumes }
    }

    /// Selects the figures to use. Returns the names of the database volumes.
    fn select_figures(&mut self, figures: &ServerFigures, selection: &mut Selection<'_>) -> Vec<Name> {
        let (resource, now) = (&selection.carrier.resource, selection.now);
        if !figures.is_fallback {
            self.nodes.remove(resource);
            for part in [ServerMemory::CONTAINER, ServerMemory::MACHINE] {
                selection.end(part, "The host source was removed. High usage is now reported for the node.");
            }
            for (path, _) in &figures.volumes {
                let cause = "The host source was removed. High usage is now reported under the path of the volume.";
                selection.end(&volumes::with_suffix(path), cause);
            }
            return figures.volumes.iter().map(|(path, _)| path.clone()).collect();
        }
        let node =
            self.nodes.entry(resource.clone()).or_insert_with(|| Node { waiting_since: Some(now), ..Node::default() });
        let heap = figures.memory.heap_limit;
        let former_heap = heap.and_then(|heap| node.heap_limit.replace(heap));
        if former_heap.is_some() && former_heap != heap && !selection.is_current(&node.memory.used) {
            (node.may_be_resized, node.cores, node.memory.total) = (true, None, None);
            node.waiting_since = Some(now);
        }
        node.figures.renew(now);
        selection.has_host = node.waiting_since.is_none();
        selection.is_waiting = node.waiting_since.is_some_and(|since| (now - since).abs() < selection.first_timeout);
        if !selection.is_waiting && (node.cores.is_none() || !selection.is_current(&node.load)) {
            let cores =
                node.cores.or_else(|| evidence(selection.issue("core-load", None)?, system::CORES)).or(figures.cores);
            for (name, value) in
                [(system::CORES, cores)].into_iter().chain(ServerFigures::LOAD.into_iter().zip(figures.load))
            {
                // Without cores, the detector would divide by those of the former machine.
                if let Some(value) = value.filter(|_| cores.is_some() || !node.may_be_resized) {
                    selection.add(name, None, value, "1");
                }
            }
        }
        node.memory.select(&figures.memory, selection);
        node.volumes.select(&figures.volumes, selection)
    }
}

impl Freshness {
    fn renew(&mut self, now: DateTime<Utc>) {
        if let Some(last) = self.at.replace(now) {
            self.cadence.add((now - last).num_milliseconds());
        }
    }

    fn is_current(&self, now: DateTime<Utc>, first_timeout: TimeDelta) -> bool {
        let least = if self.cadence.interval().is_some() { CURRENT } else { first_timeout };
        self.at.is_some_and(|at| (now - at).num_milliseconds().abs() <= self.cadence.timeout(least.num_milliseconds()))
    }
}

impl<'a> Selection<'a> {
    fn is_current(&self, measurement: &Freshness) -> bool {
        measurement.is_current(self.now, self.first_timeout)
    }

    fn resource(&self, part: Option<&str>) -> Resource {
        Resource { part: part.map(Name::from), ..self.carrier.resource.clone() }
    }

    fn add(&mut self, name: &str, part: Option<&str>, value: f64, unit: &str) {
        self.signals.extend(Sample::new(name, self.resource(part), value, unit, self.carrier.at).map(Signal::from));
    }

    /// Returns an open issue of the node.
    fn issue(&self, kind: &str, part: Option<&str>) -> Option<&'a IssueEvent> {
        self.ledger.find(&IssueKey::new(kind, self.resource(part)))
    }

    /// Closes the issues of a part, including those of custom rules.
    fn end(&mut self, part: &str, cause: &'static str) {
        let resource = self.resource(Some(part));
        let issues =
            self.ledger.open().filter(|issue| issue.key.origin() == Origin::Own && *issue.key.resource() == resource);
        self.ended.extend(issues.map(|issue| (issue.clone(), cause)));
    }
}

/// Returns the value of a metric in the last event of an issue.
fn evidence(issue: &IssueEvent, metric: &str) -> Option<f64> {
    issue.evidence.iter().find(|reading| *reading.name == *metric).map(|reading| reading.value)
}
