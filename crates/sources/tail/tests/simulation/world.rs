//! A log file, the agents that pass its lines on, and the services that receive them.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use chrono::{DateTime, Utc};
use tempfile::TempDir;
use tidegate_base::{Clock as _, Random, Secret};
use tidegate_detect::{Detector, Finding};
use tidegate_event::{EpisodeId, Event, EventKind, LogRecord, Resource, Signal};
use tidegate_forward::{Agents, Forwarder, NodeReporter, SubmitError};
use tidegate_http::{Transport, TransportError};
use tidegate_router::{Integration, Policy, Subscription};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError, SinkErrorKind};
use tidegate_source_tail::{StartFrom, Tail};
use tidegate_testkit::TokioClock;

use crate::machine::Machine;

/// The least size of a line in a store.
pub(crate) const LINE_BYTES: u64 = 1_000;

/// What the services and the central agent's detectors have received. Lines are known by their number.
#[derive(Default)]
pub(crate) struct Received {
    pub(crate) is_service_down: bool,
    pub(crate) delivered: Vec<u64>,
    pub(crate) detected: Vec<u64>,
    /// The number of dropped lines in each alert.
    pub(crate) reported: BTreeMap<EpisodeId, f64>,
    /// The causes of all alerts, for the message of a failed test.
    pub(crate) causes: Vec<String>,
    /// The source of the running central agent.
    agents: Option<Agents>,
    /// Whether the node agent sends the requests of version 0.1.7.
    pub(crate) is_node_old: bool,
}

/// The log service, the pager, the detector and the network.
#[derive(Clone)]
struct Outside(Arc<Mutex<Received>>, Profile);

impl Outside {
    fn received(&self) -> MutexGuard<'_, Received> {
        self.0.lock().expect("no panic")
    }
}

fn number(line: &LogRecord) -> u64 {
    line.message.split(' ').next().and_then(|number| number.parse().ok()).expect("a numbered line")
}

#[async_trait]
impl Sink for Outside {
    fn profile(&self) -> &Profile {
        &self.1
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut received = self.received();
        for delivery in batch {
            match &*delivery.event {
                Event::Log(_) if received.is_service_down => {
                    return Err(SinkError::new(SinkErrorKind::Unreachable, "down"));
                }
                Event::Log(line) => received.delivered.push(number(line)),
                Event::Issue(issue) => {
                    received.causes.push(format!("{} {}: {}", issue.at, issue.key.id(), issue.cause));
                    // An integration that is also unavailable has the count only in its cause.
                    let in_cause = || issue.cause.split_once("up to ")?.1.split('.').next()?.parse().ok();
                    let count = issue.evidence.first().map(|count| count.value).or_else(in_cause);
                    received.reported.extend(count.map(|count| (issue.episode, count)));
                }
                _ => {}
            }
        }
        Ok(vec![Outcome::Accepted(None); batch.len()])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }
}

impl Detector for Outside {
    fn kind(&self) -> &'static str {
        "counted-lines"
    }

    fn observe(&mut self, signal: &Signal, _: &mut Vec<Finding>) {
        if let Signal::Event(Event::Log(line)) = signal {
            self.received().detected.push(number(line));
        }
    }

    fn tick(&mut self, _: DateTime<Utc>, _: &mut Vec<Finding>) {}
}

#[async_trait]
impl Transport for Outside {
    async fn send(&self, request: http::Request<Bytes>) -> Result<http::Response<Bytes>, TransportError> {
        let (agents, mut body) = (self.received().agents.clone(), String::from_utf8_lossy(request.body()).into_owned());
        if self.received().is_node_old {
            body = body.replace(",\"ahead\":[]", "");
        }
        let status = match agents {
            None => 503,
            Some(agents) => match tokio::time::timeout(Duration::from_secs(20), agents.submit(body.as_bytes())).await {
                Ok(Ok(())) => 202,
                Ok(Err(SubmitError::Unsaved)) => 507,
                Ok(Err(SubmitError::Stopped)) | Err(_) => 503,
                Ok(Err(error)) => panic!("{error}"),
            },
        };
        Ok(http::Response::builder().status(status).body(Bytes::new()).expect("a response"))
    }
}

pub(crate) struct World {
    pub(crate) central: Machine,
    /// `None` if the central agent reads the file itself.
    pub(crate) node: Option<Machine>,
    pub(crate) written: u64,
    outside: Outside,
    clock: TokioClock,
    logs: TempDir,
}

impl World {
    pub(crate) fn start(has_node_agent: bool, bulk_size: u64, random: &mut Random) -> Self {
        let mut world = Self {
            central: Machine::new(bulk_size, random.fork()),
            node: has_node_agent.then(|| Machine::new(bulk_size, random.fork())),
            written: 0,
            outside: Outside(Arc::default(), Profile::new("service").with_batch(200)),
            clock: TokioClock::new(),
            logs: tempfile::tempdir().expect("a directory"),
        };
        world.write(1);
        world.start_agents();
        world
    }

    pub(crate) fn received(&self) -> MutexGuard<'_, Received> {
        self.outside.received()
    }

    pub(crate) fn write(&mut self, lines: u64) {
        let (at, filler) = (self.clock.now().to_rfc3339(), "x".repeat(usize::try_from(LINE_BYTES).expect("small")));
        let line = |number| format!("{{\"@t\":\"{at}\",\"@mt\":\"{number} {filler}\",\"@l\":\"Information\"}}\n");
        let text: Vec<String> = (self.written..self.written + lines).map(line).collect();
        let file = OpenOptions::new().create(true).append(true).open(self.logs.path().join("log20260725.json"));
        file.and_then(|mut file| file.write_all(text.concat().as_bytes())).expect("a writable file");
        self.written += lines;
    }

    /// Empties the file, as after a rotation by copy.
    pub(crate) fn truncate_log(&self) {
        std::fs::write(self.logs.path().join("log20260725.json"), "").expect("a writable file");
    }

    pub(crate) async fn stop_central(&mut self, is_killed: bool) {
        self.received().agents = None;
        self.central.stop(is_killed).await;
    }

    /// Starts the agents that do not run.
    pub(crate) fn start_agents(&mut self) {
        let (clock, outside) = (self.clock, self.outside.clone());
        let tail = Tail::builder().with_path(self.logs.path()).with_cluster("orders").with_node("db1");
        let tail = tail.with_from(StartFrom::Beginning).with_interval(Duration::from_secs(1)).with_clock(clock);
        let tail = tail.build().expect("valid settings");
        let policy = Policy::new().with_buffer_bytes(128 << 10);
        if !self.central.is_running() {
            let logs = Integration::new("logs", outside.clone(), Subscription::new([EventKind::Log]))
                .with_policy(policy.clone());
            let pager = Integration::new("pager", outside.clone(), Subscription::new([EventKind::Issue]));
            let agents = self.node.is_some().then(|| Agents::new("agents").with_clock(clock));
            self.received().agents.clone_from(&agents);
            self.central.start(clock, |router| {
                let router = router.with_detector(outside.clone()).with_integration(logs).with_integration(pager);
                if let Some(agents) = agents { router.with_source(agents) } else { router.with_source(tail.clone()) }
            });
        }
        if let Some(node) = self.node.as_mut().filter(|node| !node.is_running()) {
            let sink = Forwarder::new(vec!["https://central.example".to_owned()], Secret::literal("t0ken"), outside);
            let sink: Arc<dyn Sink> = Arc::new(sink.expect("a URL").with_clock(clock));
            let mut reporter = NodeReporter::new([Arc::clone(&sink)]).with_clock(clock);
            let tail = reporter.watch(tail, Resource::new().with_cluster("orders").with_node("db1"), None);
            let central = Integration::new("central", sink, Subscription::new([EventKind::Log, EventKind::Metric]));
            node.start(clock, |router| {
                router.with_source(tail).with_source(reporter).with_integration(central.with_policy(policy))
            });
        }
    }
}
