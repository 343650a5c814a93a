use std::collections::{BTreeMap, BTreeSet};

use tidegate_base::{Clock, Random};
use tidegate_detect::{Detector, Measure, Rule, Threshold};
use tidegate_event::{EventKind, IssueKey, LogRecord, Notification, Resource, Sample, Severity, Signal};
use tidegate_router::{Handle, Integration, Router, Subscription};
use tidegate_sink::Sink;

use super::clock::SimulatedClock;
use super::feed::Feed;
use super::guest::Guest;
use super::router_process::RouterProcess;
use super::services::Services;
use super::stores::{MemoryStores, RandomStoreFaults, Stores};

/// The number of monitored nodes. The last one is discovered, and never in the configuration.
pub const NODES: usize = 4;
/// The limit of both detectors.
pub const LIMIT: f64 = 0.8;
/// The kinds of issues. The detector of the second one can be removed from the configuration.
pub const KINDS: [&str; 2] = ["sim-level", "sim-extra"];
/// The cause in the issues of retired nodes.
pub const RETIRED: &str = "Taken out of service.";

/// The level of a sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Level {
    Normal,
    High,
    Critical,
}

/// The simulated environment of a router, and the history of its changes.
#[allow(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub struct World {
    pub random: Random,
    pub clock: SimulatedClock,
    pub stores: Box<dyn Stores>,
    pub store_faults: RandomStoreFaults,
    pub services: Services,
    pub guest: Option<Box<dyn Guest>>,
    pub feed: Feed,
    pub process: Option<RouterProcess>,
    pub configured_nodes: BTreeSet<usize>,
    pub has_second_detector: bool,
    /// The nodes that were ever removed from the configuration.
    pub removed_nodes: BTreeSet<usize>,
    pub ever_retired: BTreeSet<usize>,
    /// The nodes that are retired now.
    pub retired: BTreeSet<usize>,
    /// The last value for each node and kind of issue.
    pub values: BTreeMap<(usize, usize), f64>,
    /// The first and last intake with each value, by its bits.
    pub value_intakes: BTreeMap<u64, (usize, usize)>,
    /// The last revision of each notification, and its intake.
    pub notifications: BTreeMap<String, (u32, usize)>,
    /// The intake of each log line.
    pub logs: BTreeMap<String, usize>,
    pub trace: Vec<String>,
    /// Dead letters are retried, and old events replayed.
    pub has_redeliveries: bool,
    pub has_mutes: bool,
    /// Unstable issues stay open.
    pub has_steady_issues: bool,
    /// A replay that began before `chat` got a new destination also sends old events there.
    pub chat_is_replayed: bool,
    counter: u32,
}

/// The first seed of the schedules with replays and retried dead letters.
pub const REDELIVERIES: u64 = 1 << 32;
/// The first seed of the schedules with mutes.
pub const MUTES: u64 = 2 << 32;

impl World {
    /// Creates a world with stores in memory.
    pub fn new(seed: u64) -> Self {
        Self::with_stores(seed, |random| Box::new(MemoryStores::new(random)))
    }

    /// Adds the service that `guest` creates with the clock of this world.
    pub fn with_guest<G: Guest + 'static>(mut self, guest: impl FnOnce(SimulatedClock) -> G) -> Self {
        self.guest = Some(Box::new(guest(self.clock)));
        self
    }

    pub fn with_stores(seed: u64, stores: impl FnOnce(&mut Random) -> Box<dyn Stores>) -> Self {
        let mut random = Random::seeded(seed);
        let one_in = [0, 40, 8][usize::try_from(random.below(3)).expect("one of three")];
        let clock = SimulatedClock::new();
        Self {
            clock,
            stores: stores(&mut random),
            store_faults: RandomStoreFaults::new(random.fork(), one_in),
            services: Services::new(&mut random),
            guest: None,
            feed: Feed::default(),
            process: None,
            configured_nodes: (0..NODES - 1).collect(),
            has_second_detector: true,
            removed_nodes: BTreeSet::new(),
            ever_retired: BTreeSet::new(),
            retired: BTreeSet::new(),
            values: BTreeMap::new(),
            value_intakes: BTreeMap::new(),
            notifications: BTreeMap::new(),
            logs: BTreeMap::new(),
            trace: Vec::new(),
            has_redeliveries: (REDELIVERIES..MUTES).contains(&seed),
            has_mutes: seed >= MUTES,
            has_steady_issues: seed.is_multiple_of(4),
            chat_is_replayed: false,
            counter: 0,
            random,
        }
    }

    /// Adds a line to the trace, with the time and the last point at which the router could crash.
    pub fn note(&mut self, message: impl AsRef<str>) {
        let point = self.process.as_ref().map_or(0, |process| process.crash.points());
        let line = format!("{:9.3} s, point {point}: {}", self.clock.seconds(), message.as_ref());
        if std::env::var_os("TIDEGATE_TRACE").is_some() {
            eprintln!("{line}");
        }
        self.trace.push(line);
    }

    pub fn detectors(&self) -> Vec<Box<dyn Detector>> {
        let kinds = if self.has_second_detector { &KINDS[..] } else { &KINDS[..1] };
        kinds
            .iter()
            .map(|kind| {
                let open = Rule::at_once(LIMIT);
                let detector = Threshold::builder(*kind, Measure::value(*kind, "1"), open).with_critical(0.95).build();
                Box::new(detector.expect("valid limits")) as Box<dyn Detector>
            })
            .collect()
    }

    /// Starts a router without faults, which sends the issues of this world to `sink`.
    pub fn spawn_router(&self, name: &str, sink: impl Sink + 'static) -> Handle {
        let builder = Router::builder()
            .with_source(self.feed.clone())
            .with_detectors(self.detectors())
            .with_clock(self.clock)
            .with_integration(Integration::new(name, sink, Subscription::new([EventKind::Issue])));
        let router = builder.build().expect("a router");
        let handle = router.handle();
        tokio::spawn(router.run());
        handle
    }

    pub fn configured_resources(&self) -> Vec<Resource> {
        self.configured_nodes.iter().map(|node| resource(*node)).collect()
    }

    pub fn publish_level(&mut self, node: usize, kind: usize, level: Level) {
        self.counter += 1;
        let base = match level {
            Level::Normal => 0.5,
            Level::High => 0.85,
            Level::Critical => 0.97,
        };
        // Each value is different, so that a close can be traced to its sample.
        self.publish_value(node, kind, base + f64::from(self.counter) * 1e-7);
        self.note(format!("node {node} {} {level:?}", KINDS[kind]));
    }

    pub fn publish_value(&mut self, node: usize, kind: usize, value: f64) {
        let sample = Sample::new(KINDS[kind], resource(node), value, "1", self.clock.now()).expect("finite");
        let intake = self.feed.publish(vec![Signal::from(sample)]);
        self.values.insert((node, kind), value);
        self.value_intakes.entry(value.to_bits()).or_insert((intake, intake)).1 = intake;
    }

    pub fn publish_notification(&mut self, id: &str, revision: u32) {
        self.counter += 1;
        let severity = if self.random.one_in(3) { Severity::Critical } else { Severity::Warning };
        let notification = Notification::new(id, "sim", format!("number {}", self.counter), self.clock.now())
            .with_revision(revision)
            .with_severity(severity);
        let intake = self.feed.publish(vec![Signal::from(notification)]);
        let last = self.notifications.entry(id.to_owned()).or_insert((revision, intake));
        if revision > last.0 {
            *last = (revision, intake);
        }
        self.note(format!("notification {id} revision {revision}"));
    }

    pub fn publish_logs(&mut self, lines: u64) {
        let mut signals = Vec::new();
        let mut texts = Vec::new();
        for _ in 0..lines {
            self.counter += 1;
            let text = format!("line {}", self.counter);
            signals.push(Signal::from(LogRecord::new(resource(0), text.clone(), self.clock.now())));
            texts.push(text);
        }
        let intake = self.feed.publish(signals);
        self.note(format!("{} in intake {intake}", texts.join(", ")));
        self.logs.extend(texts.into_iter().map(|text| (text, intake)));
    }

    pub fn retire(&mut self, node: usize) {
        self.retired.insert(node);
        self.ever_retired.insert(node);
        self.feed.publish(vec![Signal::Retired { resource: resource(node), why: RETIRED.to_owned() }]);
        self.note(format!("node {node} is retired"));
    }

    pub fn restore(&mut self, node: usize) {
        self.retired.remove(&node);
        self.feed.publish(vec![Signal::Restored { resource: resource(node) }]);
        self.note(format!("node {node} is restored"));
    }

    /// Returns the issues that must be open after the router has processed all intakes.
    pub fn expected_issues(&self) -> BTreeSet<IssueKey> {
        let open = self.values.iter().filter(|((node, kind), value)| {
            **value > LIMIT && !self.retired.contains(node) && (*kind == 0 || self.has_second_detector)
        });
        open.map(|((node, kind), _)| IssueKey::new(KINDS[*kind], resource(*node))).collect()
    }

    /// Returns the number of issue events and notifications that were saved so far.
    pub fn saved_events(&self) -> usize {
        self.stores.durable().events().len()
    }
}

pub fn resource(node: usize) -> Resource {
    Resource::new().with_cluster("orders").with_node(format!("n{node}"))
}
