//! A node agent gives the same alerts as a local source.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tidegate_base::Secret;
use tidegate_event::internal::Kind;
use tidegate_event::{Event, EventKind};
use tidegate_forward::{Agents, Forwarder, NodeReporter};
use tidegate_http::{Transport, TransportError};
use tidegate_router::{Handle, Integration, Router, RouterBuilder, Subscription};
use tidegate_sink::{Sink, sink_fn};
use tidegate_source_host::{Host, Space};
use tidegate_store::{MemoryLog, MemoryState};
use tidegate_testkit::TokioClock;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use self::Step::{Delete, Fail, Fill, Free, Mount, Name, Pass, ReadOnly, Start, Stop, Unmount, Write};
use super::{Disks, SPACE, copy, host_with_disks};

const VOLUME: &str = "/srv/index";
const MOUNTS: &str = "proc/self/mountinfo";
const MOUNT: &str = "45 29 259:4 /index /srv/index rw - xfs /dev/nvme1n1 rw";
const IDLE: Step = Write("proc/loadavg", "0.1 0.1 0.1 1/9 9");
const BUSY: Step = Write("proc/loadavg", "99 99 99 1/9 9");

/// A change of [`VOLUME`], of the machine or of the agents.
#[derive(Debug, Clone, Copy)]
enum Step {
    Fill,
    Free,
    Fail(ErrorKind),
    Mount,
    Unmount,
    ReadOnly,
    Write(&'static str, &'static str),
    Delete(&'static str),
    /// Restarts the source with these `volumes`.
    Name(&'static [&'static str]),
    /// Stops and starts the agent that has the detectors.
    Stop,
    Start,
    /// Lets seconds pass, and notes the alerts.
    Pass(u64),
}

/// The source of the central agent, while that runs.
#[derive(Clone, Default)]
struct Central(Arc<Mutex<Option<Agents>>>);

#[async_trait]
impl Transport for Central {
    async fn send(&self, request: http::Request<Bytes>) -> Result<http::Response<Bytes>, TransportError> {
        let agents = self.0.lock().expect("no panic").clone();
        let is_accepted = match agents {
            Some(agents) => agents.submit(request.body()).await.is_ok(),
            None => false,
        };
        Ok(http::Response::builder().status(if is_accepted { 202 } else { 503 }).body(Bytes::new()).expect("valid"))
    }
}

/// A router that keeps its stores across restarts.
#[derive(Default)]
struct Agent {
    stores: (Arc<MemoryLog>, Arc<MemoryState>),
    running: Option<(Handle, JoinHandle<()>)>,
}

impl Agent {
    fn start(&mut self, router: RouterBuilder, clock: TokioClock) {
        let router = router.with_storage(Arc::clone(&self.stores.0), Arc::clone(&self.stores.1)).with_clock(clock);
        let router = router.with_complete_configuration().build().expect("valid");
        let handle = router.handle();
        self.running = Some((handle, tokio::spawn(async { drop(router.run().await.expect("a clean stop")) })));
    }

    async fn stop(&mut self) {
        if let Some((handle, task)) = self.running.take() {
            handle.stop();
            task.await.expect("no panic");
        }
    }

    /// Returns the parts without data, each with the time since when.
    async fn missing_data(&self) -> Vec<String> {
        let Some((handle, _)) = &self.running else { return Vec::new() };
        let rows = handle.snapshot().await.expect("it runs").missing_data;
        rows.into_iter().map(|row| format!("{} {}", row.resource.part.unwrap_or_default(), row.since)).collect()
    }
}

struct Setup {
    machine: tempfile::TempDir,
    disks: Disks,
    clock: TokioClock,
    volumes: &'static [&'static str],
    alerting: Agent,
    /// `None` for a local source.
    node: Option<(Agent, Central)>,
    received: Arc<Mutex<Vec<Event>>>,
}

impl Setup {
    fn new(has_node_agent: bool) -> Self {
        Self {
            machine: copy("bare"),
            disks: Disks::default(),
            clock: TokioClock::new(),
            volumes: &[],
            alerting: Agent::default(),
            node: has_node_agent.then(Default::default),
            received: Arc::default(),
        }
    }

    fn host(&self) -> Host {
        let host = host_with_disks(self.machine.path(), self.disks.clone()).with_clock(self.clock);
        let host = if self.volumes.is_empty() { host } else { host.with_volumes(self.volumes.iter().copied()) };
        host.with_cluster("orders").with_node("a").build().expect("valid")
    }

    fn start_alerting(&mut self) {
        let received = Arc::clone(&self.received);
        let sink = sink_fn("pager", move |event| {
            received.lock().expect("no panic").push(Event::clone(&event));
            async { Ok(()) }
        });
        let detectors = tidegate_detect::standard();
        let kinds = Kind::ALL.iter().map(|kind| kind.name);
        let pager = Integration::new("pager", sink, Subscription::new([EventKind::Issue]));
        let router = Router::builder().with_detectors(detectors).with_enabled_kinds(kinds).with_integration(pager);
        let host = self.host();
        let router = if let Some((_, central)) = &self.node {
            let agents = Agents::new("agents").with_nodes([host.node().clone()]).with_clock(self.clock);
            *central.0.lock().expect("no panic") = Some(agents.clone());
            router.with_measured([host.node().clone()]).with_source(agents)
        } else {
            router.with_polled_source(host.clone(), host.resources())
        };
        self.alerting.start(router, self.clock);
    }

    async fn restart_source(&mut self) {
        let host = self.host();
        let Some((agent, central)) = &mut self.node else {
            self.alerting.stop().await;
            return self.start_alerting();
        };
        agent.stop().await;
        let sink = Forwarder::new(vec!["https://central.example".into()], Secret::literal("t0ken"), central.clone());
        let sink: Arc<dyn Sink> = Arc::new(sink.expect("valid").with_clock(self.clock));
        let mut reporter = NodeReporter::new([Arc::clone(&sink)]).with_clock(self.clock);
        let source = reporter.watch(host.clone(), host.node().clone(), Some(host.interval()));
        let central = Integration::new("central", sink, Subscription::new([EventKind::Log, EventKind::Metric]));
        agent.start(Router::builder().with_source(source).with_source(reporter).with_integration(central), self.clock);
    }

    fn set_mount(&self, line: &str) {
        let others = fs::read_to_string(super::fixture("bare").join(MOUNTS)).expect("a fixture");
        let lines: Vec<&str> = others.lines().filter(|line| !line.contains(VOLUME)).chain([line]).collect();
        fs::write(self.machine.path().join(MOUNTS), lines.join("\n")).expect("written");
    }

    async fn apply(&mut self, step: Step) {
        match step {
            Fill => self.disks.set(VOLUME, || Ok(Space { free: 150, available: 150, ..SPACE })),
            Free => self.disks.set(VOLUME, || Ok(SPACE)),
            Fail(kind) => self.disks.set(VOLUME, move || Err(io::Error::from(kind))),
            Mount => self.set_mount(MOUNT),
            Unmount => self.set_mount(""),
            ReadOnly => self.set_mount(&MOUNT.replace(" rw", " ro")),
            Write(file, text) => fs::write(self.machine.path().join(file), text).expect("written"),
            Delete(file) => fs::remove_file(self.machine.path().join(file)).expect("removed"),
            Name(volumes) => {
                self.volumes = volumes;
                self.restart_source().await;
            }
            Stop => {
                self.node.iter().for_each(|(_, central)| *central.0.lock().expect("no panic") = None);
                self.alerting.stop().await;
            }
            Start => self.start_alerting(),
            Pass(seconds) => sleep(Duration::from_secs(seconds)).await,
        }
    }

    /// Returns the episodes that have opened (`+`) and closed (`-`) in each [`Pass`], with a `|` after it.
    async fn play(&mut self, steps: &[Step]) -> String {
        self.apply(IDLE).await;
        if self.node.is_some() {
            self.start_alerting();
        }
        self.restart_source().await;
        // No step falls on a measurement.
        sleep(Duration::from_secs(33)).await;
        let (mut story, mut seen) = (Vec::new(), BTreeSet::new());
        for &step in steps {
            self.apply(step).await;
            if let Pass(_) = step {
                let events = std::mem::take(&mut *self.received.lock().expect("no panic"));
                let changes = events.into_iter().filter_map(|event| match event {
                    Event::Issue(issue) if seen.insert((issue.episode, issue.is_closed())) => {
                        Some(format!("{}{}", if issue.is_closed() { '-' } else { '+' }, issue.key.kind()))
                    }
                    _ => None,
                });
                let mut changes: Vec<String> = changes.collect();
                changes.sort();
                story.extend(changes.into_iter().chain(["|".to_owned()]));
            }
        }
        story.join(" ")
    }

    async fn stop(mut self) {
        if let Some((agent, _)) = &mut self.node {
            agent.stop().await;
        }
        self.alerting.stop().await;
    }
}

/// Checks the alerts of both setups.
async fn compare(scenarios: &[(&[Step], &str)]) {
    let mut differences = Vec::new();
    for (steps, expected) in scenarios {
        for has_node_agent in [false, true] {
            let mut setup = Setup::new(has_node_agent);
            let found = setup.play(steps).await;
            setup.stop().await;
            if found != *expected {
                differences.push(format!("node agent: {has_node_agent}, {steps:?}: {found}"));
            }
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

const LONG: Step = Pass(480);

#[tokio::test(start_paused = true)]
async fn volumes_that_fill_fail_and_disappear() {
    let (denied, broken) = (Fail(ErrorKind::PermissionDenied), Fail(ErrorKind::Other));
    compare(&[
        (&[Fill, LONG, Free, LONG], "+disk-usage | -disk-usage |"),
        (&[Fill, LONG, Unmount, Pass(120), Mount, LONG], "+disk-usage | -disk-usage | +disk-usage |"),
        (&[Fill, LONG, ReadOnly, LONG, Mount, Free, LONG], "+disk-usage | +not-measured | -disk-usage -not-measured |"),
        (&[Fill, LONG, denied, LONG, Free, LONG], "+disk-usage | +not-measured | -disk-usage -not-measured |"),
        (&[broken, LONG, Unmount, LONG], "+not-measured | -not-measured |"),
        (&[Fill, LONG, Delete(MOUNTS), LONG, Mount, LONG], "+disk-usage | +not-measured | -not-measured |"),
        (&[Fill, LONG, Name(&["/"]), LONG], "+disk-usage | -disk-usage |"),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn named_volumes() {
    let named = Name(&["/", VOLUME]);
    compare(&[
        (&[named, Pass(60), Unmount, Pass(90), Mount, Pass(60)], "| +volume-missing | -volume-missing |"),
        (&[named, Pass(60), ReadOnly, LONG, Mount, LONG], "| +volume-missing | -volume-missing |"),
        (&[named, Pass(60), Fail(ErrorKind::Other), LONG, Free, LONG], "| +volume-missing | -volume-missing |"),
        (&[named, Fill, LONG, Unmount, LONG], "+disk-usage | +volume-missing -disk-usage |"),
        (&[Unmount, named, LONG, Name(&["/"]), LONG], "+volume-missing | -volume-missing |"),
        (&[Unmount, named, LONG, Name(&[]), LONG], "+volume-missing | -volume-missing |"),
        (&[Unmount, named, LONG, named, LONG], "+volume-missing | |"),
        (&[Unmount, named, LONG, Delete(MOUNTS), named, LONG], "+volume-missing | +not-measured |"),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn load_and_memory() {
    let full = Write("proc/meminfo", "MemTotal: 1000000 kB\nMemFree: 10000 kB\nMemAvailable: 10000 kB\n");
    compare(&[
        (&[BUSY, Pass(30), IDLE, LONG], "+core-load | -core-load |"),
        (
            &[BUSY, LONG, Delete("proc/loadavg"), LONG, IDLE, LONG],
            "+core-load | +not-measured | -core-load -not-measured |",
        ),
        (&[Delete("proc/meminfo"), LONG, full, LONG], "+not-measured | +memory-usage -not-measured |"),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn changes_during_a_restart_of_the_alerting_agent() {
    compare(&[
        (&[Fill, LONG, Stop, Pass(30), Start, LONG], "+disk-usage | | |"),
        (&[Fill, LONG, Stop, Unmount, Pass(30), Start, LONG], "+disk-usage | | -disk-usage |"),
        (&[Fill, LONG, Unmount, Pass(20), Stop, Start, LONG], "+disk-usage | | -disk-usage |"),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn node_agent_reports_an_unreadable_volume_once_and_its_recovery() {
    let mut setup = Setup::new(true);
    setup.play(&[Fail(ErrorKind::PermissionDenied), Pass(20)]).await;
    let mut found = Vec::new();
    for step in [Pass(10), Pass(60), Free, Pass(20)] {
        setup.apply(step).await;
        found.push(setup.node.as_ref().expect("a node agent").0.missing_data().await);
    }
    assert!(found[0].len() == 1 && found[1] == found[0] && found[3].is_empty(), "{found:?}");
    setup.stop().await;
}
