use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, TimeDelta, Utc};
use futures::channel::mpsc;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt, TryStreamExt};
use tidegate_base::{Clock, Random};
use tidegate_detect::Detector;
use tidegate_event::internal::{Kind, Need, Supply};
use tidegate_event::{ControlPlaneEvent, Cursor, Name, Notification, Resource, Signal, time};
use tidegate_mock_kurrentdb as kurrentdb;
use tidegate_router::Readings;
use tidegate_source::{Intake, MetricDemand, Source, SourceError, SourceErrorKind};
use tidegate_source_kurrentdb::{KurrentDb, KurrentDbError};
use tokio::task::JoinSet;

use crate::builder::Setup;
use crate::names::Names;
use crate::scenario::{CONFIRM, GOSSIP_INTERVAL, Report, earlier_days, log_signal};
use crate::story::{Play, Story};
use crate::time::Scale;
use crate::{Accelerated, ClusterBuilder, Progress, Scene};

/// The interval of the simulation in real time.
const STEP: Duration = Duration::from_millis(10);
/// The shortest interval in simulated time. Shorter steps of a slow simulation would only cost processor time.
const SIMULATED_STEP: Duration = Duration::from_millis(100);
/// The maximum real time of a step, in intervals. If the program is suspended for longer, the scenario is suspended too: nobody
/// polled the nodes in the meantime, which would look like an outage.
const MAX_STEP: u32 = 10;
/// The time in which the ports are free again after the source was closed.
const CLOSING: Duration = Duration::from_secs(1);

/// A simulated or replayed cluster, and a source that monitors it. Clones are the same cluster.
///
/// The nodes listen on 127.0.0.1 from [`build`](ClusterBuilder::build) on, and respond while the source is open. The
/// source is named `simulated` and has no cursor: it plays the scenario from the start whenever it is opened.
#[derive(Clone)]
pub struct Cluster {
    inner: Arc<Inner>,
}

pub(crate) struct Inner {
    cluster: Resource,
    pub(crate) story: Story,
    pub(crate) scale: Scale,
    clock: Arc<dyn Clock>,
    random: Random,
    setup: Setup,
    /// The addresses from which the source discovers the nodes, if any.
    seeds: Vec<SocketAddr>,
    physical_memory: Option<u64>,
    /// Keeps the ports until the source is opened.
    listeners: Mutex<Option<Vec<TcpListener>>>,
    addresses: Vec<SocketAddr>,
    /// `host:port` of each node.
    pub(crate) names: Vec<Name>,
    position: Mutex<Position>,
}

/// The position in the scenario since the source was last opened.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Position {
    /// When the source was opened.
    pub(crate) started: Option<DateTime<Utc>>,
    /// The simulated time since then.
    pub(crate) elapsed: Duration,
}

impl Cluster {
    /// Creates a builder with the default settings.
    pub fn builder() -> ClusterBuilder {
        ClusterBuilder::new()
    }

    pub(crate) fn new(builder: ClusterBuilder, listeners: Vec<TcpListener>) -> io::Result<Self> {
        let ClusterBuilder { cluster, story, speed, clock, random, setup, seeds, physical_memory } = builder;
        let addresses = listeners.iter().map(TcpListener::local_addr).collect::<io::Result<Vec<_>>>()?;
        let inner = Inner {
            cluster: Resource::new().with_cluster(cluster),
            names: story.names(&addresses),
            scale: Scale::new(clock.system_time(), speed, story.duration()),
            story,
            clock,
            random,
            setup,
            seeds,
            physical_memory,
            listeners: Mutex::new(Some(listeners)),
            addresses,
            position: Mutex::default(),
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// Lets `detector` use simulated time. Without that, issues that need some minutes neither open nor close.
    pub fn accelerate<D: Detector>(&self, detector: D) -> Accelerated<D> {
        Accelerated::new(detector, Arc::clone(&self.inner))
    }

    /// Lets all `detectors` use simulated time, for `RouterBuilder::with_detectors`.
    pub fn accelerate_all(&self, detectors: impl IntoIterator<Item = Box<dyn Detector>>) -> Vec<Box<dyn Detector>> {
        detectors.into_iter().map(|detector| Box::new(self.accelerate(detector)) as _).collect()
    }

    /// Returns the real duration of the scenario.
    pub fn duration(&self) -> Duration {
        self.inner.scale.to_real(self.inner.story.duration())
    }

    /// Returns the speed of the simulated time.
    pub fn speed(&self) -> f64 {
        self.inner.scale.speed
    }

    /// Returns all scenes in order.
    pub fn scenes(&self) -> Vec<Scene> {
        self.inner.story.scenes(&self.inner.names)
    }

    /// Returns the progress of the scenario, which stays up to date.
    pub fn progress(&self) -> Progress {
        Progress { cluster: Arc::clone(&self.inner) }
    }

    /// Returns the addresses of the nodes in order. While the source is open, they respond to `GET /gossip`,
    /// `/metrics`, `/info` and `/health/live`.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.inner.addresses
    }

    /// Returns the daily history of the demo until now, for `RouterBuilder::with_readings`.
    #[doc(hidden)]
    pub fn earlier_days(&self) -> Readings {
        earlier_days(&self.inner.cluster, self.inner.clock.system_time())
    }

    /// Returns the cluster and its nodes, for `RouterBuilder::with_source_watching`.
    pub fn resources(&self) -> Vec<Resource> {
        let cluster = &self.inner.cluster;
        let configured = self.inner.names.iter().filter(|_| self.inner.seeds.is_empty());
        let nodes = configured.map(|name| cluster.clone().with_node(name.clone()));
        std::iter::once(cluster.clone()).chain(nodes).collect()
    }
}

impl Inner {
    pub(crate) fn position(&self) -> MutexGuard<'_, Position> {
        self.position.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets the nodes listen on their ports. No other handle to a port may exist, so that a node that is down refuses
    /// connections.
    async fn listen(&self, nodes: &kurrentdb::Cluster) -> io::Result<kurrentdb::Nodes> {
        let listeners = self.listeners.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(listeners) = listeners {
            return nodes.serve_on(listeners);
        }
        // The tasks of the last opening may still use the ports.
        for _ in 0..CLOSING.as_millis() / STEP.as_millis() {
            if let Ok(listening) = nodes.serve_at(&self.addresses).await {
                return Ok(listening);
            }
            tokio::time::sleep(STEP).await;
        }
        nodes.serve_at(&self.addresses).await
    }

    /// Returns the real time of the current position. It is behind the clock after a suspension.
    fn now(&self) -> DateTime<Utc> {
        let Position { started, elapsed } = *self.position();
        let elapsed = TimeDelta::from_std(self.scale.to_real(elapsed)).ok();
        let now = started.zip(elapsed).and_then(|(started, elapsed)| started.checked_add_signed(elapsed));
        time::truncate(now.unwrap_or_else(|| self.clock.system_time()))
    }

    /// Creates the real source, with its default intervals in simulated time.
    fn source(self: &Arc<Self>) -> Result<KurrentDb, KurrentDbError> {
        let seconds = |seconds: u32| Duration::from_secs(seconds.into());
        let nodes = if self.seeds.is_empty() { &self.addresses } else { &self.seeds };
        let mut source = KurrentDb::builder(self.cluster.cluster.as_deref().unwrap_or_default())
            .with_nodes(nodes.iter().map(|address| format!("http://{address}")))
            .with_discover(!self.seeds.is_empty())
            .with_gossip_interval(seconds(GOSSIP_INTERVAL))
            .with_confirm(seconds(CONFIRM))
            .with_pace(self.scale.speed)
            .with_clock(PositionClock(Arc::clone(self)));
        if let Some(bytes) = self.physical_memory {
            source = source.with_physical_memory(bytes);
        }
        self.story.configure(source).build()
    }

    /// Moves the simulated time until the end of the story.
    async fn run(self: Arc<Self>, mut nodes: Box<dyn Play>, intakes: mpsc::UnboundedSender<Intake>) {
        let mut last = self.clock.steady_time();
        let interval = self.scale.to_real(SIMULATED_STEP).max(STEP);
        let longest_step = if self.story.is_endless() { Duration::MAX } else { interval * MAX_STEP };
        while nodes.elapsed() < self.story.duration() {
            tokio::time::sleep(interval).await;
            let now = self.clock.steady_time();
            let step = (now - last).to_std().unwrap_or_default().min(longest_step);
            last = now;
            nodes.advance(self.scale.to_simulated(step));
            self.position().elapsed = nodes.elapsed();
            let reports = nodes.take_reports().into_iter().filter_map(|report| self.signal(report));
            let log = nodes.take_log();
            let signals: Vec<Signal> = reports.chain(log.iter().map(|(node, line)| self.log(*node, line))).collect();
            if !signals.is_empty() {
                // Fails only if the stream is dropped.
                let _ = intakes.unbounded_send(Intake::new(signals));
            }
        }
    }

    /// Returns the resource of a node, by its number.
    fn node(&self, number: usize) -> Resource {
        self.cluster.clone().with_node(self.names[number - 1].clone())
    }

    fn signal(&self, report: Report) -> Option<Signal> {
        let now = self.now();
        match report {
            Report::ProvisionFailed => Some(self.provision_failed().into()),
            _ => report.of_node(|node| self.node(node), now, self.scale.simulated_time(now)),
        }
    }

    /// Returns the reports that the logs of all nodes are read. A recording has no logs.
    fn log_supplies(&self) -> impl Iterator<Item = Signal> {
        let has_logs = matches!(self.story, Story::Scenario(_));
        let logs = Kind::all_needs().iter().filter(move |need| has_logs && matches!(need, Need::Log(_)));
        logs.filter_map(|need| Supply::Available.report(*need, &self.cluster, self.now()))
    }

    /// Parses a log line of a node.
    fn log(&self, node: usize, line: &str) -> Signal {
        log_signal(self.node(node), line, self.now())
    }

    /// Creates the notification of the scenario, with a new id whenever the source is opened.
    fn provision_failed(&self) -> Notification {
        let started = self.position().started.unwrap_or_default();
        let id = format!("simulated-volumes-{}", started.timestamp_millis());
        let event = ControlPlaneEvent::VolumesProvisionFailed;
        let message = format!(
            "{}: the volume of {} stays at 500 GiB, because no volume of 1 TiB is available in its zone.",
            event.message(),
            self.names[1]
        );
        Notification::new(id, event.kind(), message, self.now())
            .with_severity(event.severity())
            .with_resource(self.cluster.clone())
    }
}

/// The real time of the position in the scenario, for the source.
#[derive(Clone)]
struct PositionClock(Arc<Inner>);

impl Clock for PositionClock {
    fn now(&self) -> DateTime<Utc> {
        self.0.now()
    }
}

#[async_trait]
impl Source for Cluster {
    fn name(&self) -> &'static str {
        "simulated"
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        self.open_with_demand(from, MetricDemand::default()).await
    }

    async fn open_with_demand(
        &self,
        _from: Option<Cursor>,
        demand: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let inner = &self.inner;
        let fail = |context: &str| SourceError::new(SourceErrorKind::Misconfigured, context);
        let nodes = inner.story.start(
            inner.scale.simulated_time(inner.clock.system_time()),
            inner.scale.speed,
            inner.random.clone(),
        );
        let cluster = nodes.cluster().clone();
        (inner.setup)(&cluster);
        let listening = inner
            .listen(&cluster)
            .await
            .map_err(|error| fail("the simulated nodes cannot listen").with_source(error))?;
        let source = inner.source().map_err(|error| fail("cannot monitor the simulated nodes").with_source(error))?;
        let started = Some(time::truncate(inner.clock.system_time()));
        *inner.position() = Position { started, elapsed: Duration::ZERO };
        let intakes = source.open_with_demand(None, demand).await?;
        let (sender, notifications) = mpsc::unbounded();
        let mut running = JoinSet::new();
        running.spawn(Arc::clone(inner).run(nodes, sender));
        // The nodes belong to the stream, so dropping it closes them.
        let ended = async move {
            running.join_next().await;
            drop(listening);
        };
        let names = Names::new(&inner.addresses, &inner.names);
        let inner = Arc::clone(inner);
        let convert = move |mut intake: Intake| {
            let elapsed = inner.position().elapsed;
            intake.signals.retain(|signal| inner.story.includes(signal, elapsed));
            if intake.signals.iter().any(|signal| matches!(signal, Signal::Views(_))) {
                intake.signals.extend(inner.log_supplies());
            }
            names.replace(Intake { cursor: None, ..intake })
        };
        let intakes = intakes.map_ok(convert);
        Ok(stream::select(intakes.take_until(ended.boxed()), notifications.map(Ok)).boxed())
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster")
            .field("cluster", &self.inner.cluster.to_string())
            .field("speed", &self.speed())
            .field("position", &*self.inner.position())
            .finish_non_exhaustive()
    }
}
