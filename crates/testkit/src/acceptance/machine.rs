//! Runs a sink behind the real router.
//!
//! The router runs in simulated time on a thread of its own. The sink stays on the runtime of the test, because simulated
//! time would end each request with a timeout while it waits for the network.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use async_trait::async_trait;
use tidegate_base::{Clock, Random};
use tidegate_detect::{Measure, Rule, Threshold};
use tidegate_event::{EpisodeId, Event, EventKind, IssueEvent, Sample, Signal};
use tidegate_router::{Handle, Integration, Policy, Route, Router, Subscription};
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Sink, SinkError};
use tidegate_store::{MemoryLog, MemoryState};
use tokio::runtime::{self, Runtime};

use crate::TokioClock;
use crate::shared::Shared;
use crate::{Crash, CrashingLog, CrashingState, sample};

const METRIC: &str = "disk-usage";
pub(super) const NORMAL: f64 = 0.5;
pub(super) const HIGH: f64 = 0.85;
pub(super) const CRITICAL: f64 = 0.97;

type Outcomes = Result<Vec<Outcome>, SinkError>;

/// The settings of the tested integration.
#[derive(Clone, Default)]
pub(super) struct Setup {
    pub(super) route: Option<Route>,
    pub(super) policy: Policy,
}

/// Everything that outlives a process.
#[derive(Clone, Default)]
pub(super) struct Machine {
    log: Arc<MemoryLog>,
    state: Arc<MemoryState>,
    pub(super) processes: Shared<u32>,
    setup: Setup,
    /// The log lines and samples that the first router has confirmed.
    pub(super) published: Shared<Vec<Event>>,
    /// The last event of each episode that reached the sink.
    pub(super) issues: Shared<BTreeMap<EpisodeId, IssueEvent>>,
    /// The last rejection or panic of the sink. The router's retries would hide it.
    pub(super) error: Shared<Option<String>>,
}

impl Machine {
    pub(super) fn with_setup(setup: Setup) -> Self {
        Self { setup, ..Self::default() }
    }

    /// Runs a router until it crashes or `script` ends.
    pub(super) async fn run(
        &self,
        sink: impl Sink + 'static,
        crash: Crash,
        script: impl AsyncFnOnce(Process) + Send + 'static,
    ) {
        let bridge = self.bridge(sink, crash.clone());
        let machine = self.clone();
        let process = async move || {
            let process = machine.start(bridge);
            tokio::select! {
                biased;
                () = crash.tripped() => {}
                () = script(process) => {}
            }
        };
        let ended = tokio::task::spawn_blocking(move || paused_runtime().block_on(process())).await;
        ended.unwrap_or_else(|error| resume_unwind(error.into_panic()));
    }

    /// Binds `sink` to the current runtime.
    pub(super) fn bridge(&self, sink: impl Sink + 'static, crash: Crash) -> Bridge {
        Bridge { sink: Arc::new(sink), runtime: runtime::Handle::current(), crash, machine: self.clone() }
    }

    /// Starts a router on the current runtime.
    pub(super) fn start(&self, bridge: Bridge) -> Process {
        let number = *self.processes.lock();
        *self.processes.lock() += 1;
        let mut random = Random::seeded(number.into());
        // Each process starts after the end of the last one.
        let clock = TokioClock::starting_at(sample::at() + Duration::from_mins(25) * number);
        let log = CrashingLog::new(self.log.clone(), bridge.crash.clone(), random.fork());
        let state = CrashingState::new(self.state.clone(), bridge.crash.clone(), random.fork());
        let detector = Threshold::builder(METRIC, Measure::value(METRIC, "1"), Rule::at_once(0.8)).with_critical(0.95);
        let profile = bridge.profile().clone();
        let subscription =
            self.setup.route.iter().cloned().fold(Subscription::new(profile.kinds()), Subscription::with_route);
        let router = Router::builder()
            .with_detector(detector.build().expect("valid limits"))
            .with_storage(log, state)
            .with_integration(Integration::new("tested", bridge, subscription).with_policy(self.setup.policy.clone()))
            .with_steady_issues(false)
            .with_clock(clock)
            .with_random(random)
            .build()
            .expect("a valid router");
        let handle = router.handle();
        tokio::spawn(router.run());
        Process { machine: self.clone(), handle, profile, clock }
    }
}

/// A running router.
pub(super) struct Process {
    pub(super) machine: Machine,
    pub(super) handle: Handle,
    pub(super) profile: Profile,
    clock: TokioClock,
}

impl Process {
    /// Publishes some log lines and samples, if the sink accepts them.
    pub(super) async fn publish_bulk(&self) {
        for kind in [EventKind::Log, EventKind::Metric].into_iter().filter(|kind| self.profile.kinds().contains(*kind))
        {
            self.publish_batch(kind).await;
        }
    }

    /// Publishes log lines or samples, each with its own message or name.
    pub(super) async fn publish_batch(&self, kind: EventKind) {
        let event =
            |name| if kind == EventKind::Log { sample::log(name).into() } else { sample::metric(name, 1.0).into() };
        let events: [Event; 3] = ["first", "second", "third"].map(event);
        self.handle.publish(events.clone().map(Signal::from)).await.expect("the router runs");
        self.machine.published.lock().extend(events);
    }

    /// Publishes the usage of a disk.
    pub(super) async fn measure(&self, value: f64) {
        let sample = Sample::new(METRIC, sample::node(), value, "1", self.clock.now()).expect("a finite value");
        self.handle.publish(vec![Signal::from(sample)]).await.expect("the router runs");
    }
}

pub(super) fn paused_runtime() -> Runtime {
    runtime::Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime")
}

/// Passes the router's calls to a sink on another runtime.
#[derive(Clone)]
pub(super) struct Bridge {
    sink: Arc<dyn Sink>,
    runtime: runtime::Handle,
    crash: Crash,
    machine: Machine,
}

impl Bridge {
    /// Blocks the router's thread during `call`, so that no simulated time passes.
    fn wait_for<T: Send + 'static>(&self, call: impl Future<Output = T> + Send + 'static) -> T {
        let (sender, receiver) = mpsc::channel();
        self.runtime.spawn(async move { drop(sender.send(call.await)) });
        let result = receiver.recv();
        if result.is_err() {
            *self.machine.error.lock() = Some("the sink panicked".to_owned());
        }
        result.expect("the sink does not panic")
    }

    /// Records the issues of `batch`, and runs `call` between two crash points.
    async fn send(&self, batch: &[Delivery], call: impl Future<Output = Outcomes> + Send + 'static) -> Outcomes {
        self.crash.point().await;
        for delivery in batch {
            if let Event::Issue(issue) = &*delivery.event {
                self.machine.issues.lock().insert(issue.episode, IssueEvent::clone(issue));
            }
        }
        let outcomes = self.wait_for(call);
        for outcome in outcomes.iter().flatten() {
            if let Outcome::Rejected(reason) = outcome {
                *self.machine.error.lock() = Some(format!("rejected: {reason}"));
            }
        }
        self.crash.point().await;
        outcomes
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl Sink for Bridge {
    fn profile(&self) -> &Profile {
        self.sink.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let sink = self.sink.clone();
        let copy = batch.to_vec();
        self.send(batch, async move { sink.deliver(&copy).await }).await
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        let sink = self.sink.clone();
        let copy = batch.to_vec();
        let fields = fields.to_vec();
        self.send(batch, async move { sink.deliver_with_fields(&copy, &fields).await }).await
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        let sink = self.sink.clone();
        self.wait_for(async move { sink.probe().await })
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        self.sink.preview(delivery)
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        self.sink.preview_with_fields(delivery, fields)
    }

    /// Returns `None`: the router would run the listener in simulated time.
    fn listener(&self) -> Option<Arc<dyn Listener>> {
        None
    }
}
