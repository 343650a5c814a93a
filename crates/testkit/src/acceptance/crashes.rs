//! Runs the sink behind the real router, which crashes at each await in turn.
//!
//! The router runs in simulated time on a thread of its own. The sink stays on the runtime of the test, because simulated
//! time would end each request with a timeout while it waits for the network.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use tidegate_base::{Clock, Random};
use tidegate_detect::{Measure, Rule, Threshold};
use tidegate_event::{EpisodeId, Event, EventKind, IssueEvent, Sample, Severity, Signal};
use tidegate_router::{Handle, Integration, Router, Subscription};
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Sink, SinkError};
use tidegate_store::{MemoryLog, MemoryState};
use tokio::runtime::{self, Runtime};
use tokio::time::{Instant, sleep};

use super::lost::{assert_stored, bulk};
use super::{Endpoint, Mock, SinkTests};
use crate::shared::Shared;
use crate::{Crash, CrashingLog, CrashingState, sample};

const METRIC: &str = "disk-usage";
const NORMAL: f64 = 0.5;
const HIGH: f64 = 0.85;
const CRITICAL: f64 = 0.97;

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    pub(super) async fn check_crashes(&self) {
        for point in 1.. {
            println!("a crash at point {point}");
            if !self.crash_at(point).await {
                assert!(point > 10, "only {point} points: too few to prove anything");
                return;
            }
        }
    }

    /// Runs a router until it crashes, and two more on the same stores. Returns whether the first one reached `point`.
    async fn crash_at(&self, point: u64) -> bool {
        let rig = self.rig().await;
        let has_issues = rig.profile().kinds().contains(EventKind::Issue);
        let is_exactly_once = self.lookup || rig.profile().deduplicates();
        let machine = Machine::default();
        let run = async |crash, values| machine.run((self.sink)(&rig.server.url()), crash, values).await;
        let crash = Crash::at(point);
        run(crash.clone(), &[HIGH, CRITICAL, NORMAL]).await;

        for (value, is_open) in [(&[CRITICAL], true), (&[NORMAL], false)] {
            run(Crash::never(), value).await;
            let issues = machine.issues.lock().clone();
            let open: Vec<_> = issues.values().filter(|issue| !issue.is_closed()).map(|issue| issue.severity).collect();
            assert_eq!(open, Vec::from_iter((has_issues && is_open).then_some(Severity::Critical)));
            for issue in issues.values() {
                let Some(shown) = (self.view)(&rig.mock, issue) else { continue };
                assert_eq!(shown.open, !issue.is_closed(), "{issue:?}");
                assert!(shown.copies <= 1 || !is_exactly_once, "{} copies of {issue:?}", shown.copies);
                assert!(issue.is_closed() || rig.mock.has_notified(issue) != Some(false), "nobody was notified");
            }
        }
        assert_stored(&rig.mock, &machine.published.lock());
        assert_eq!(rig.mock.violations(), [""; 0]);
        crash.is_tripped()
    }
}

/// Everything that outlives a process.
#[derive(Clone, Default)]
struct Machine {
    log: Arc<MemoryLog>,
    state: Arc<MemoryState>,
    processes: Shared<u32>,
    /// The log lines and samples that the first router has confirmed.
    published: Shared<Vec<Event>>,
    /// The last event of each episode that reached the sink.
    issues: Shared<BTreeMap<EpisodeId, IssueEvent>>,
}

impl Machine {
    /// Runs a router that observes `values`, until it crashes or has had the time to deliver everything.
    async fn run(&self, sink: impl Sink + 'static, crash: Crash, values: &'static [f64]) {
        let issues = self.issues.clone();
        let bridge = Bridge { sink: Arc::new(sink), runtime: runtime::Handle::current(), crash: crash.clone(), issues };
        let machine = self.clone();
        let process = async move {
            let (handle, clock) = machine.start(bridge.clone());
            tokio::select! {
                biased;
                () = crash.tripped() => {}
                () = machine.publish(&handle, clock, bridge.profile(), values) => {}
            }
        };
        let ended = tokio::task::spawn_blocking(move || paused_runtime().block_on(process)).await;
        ended.expect("the router's thread does not panic");
    }

    fn start(&self, bridge: Bridge) -> (Handle, PausedClock) {
        let number = *self.processes.lock();
        *self.processes.lock() += 1;
        let mut random = Random::seeded(number.into());
        // Each process starts after the end of the last one.
        let clock = PausedClock { start: Instant::now(), at: sample::at() + Duration::from_mins(25) * number };
        let log = CrashingLog::new(self.log.clone(), bridge.crash.clone(), random.fork());
        let state = CrashingState::new(self.state.clone(), bridge.crash.clone(), random.fork());
        let detector = Threshold::builder(METRIC, Measure::value(METRIC, "1"), Rule::at_once(0.8)).with_critical(0.95);
        let subscription = Subscription::new(bridge.profile().kinds());
        let router = Router::builder()
            .with_detector(detector.build().expect("valid limits"))
            .with_storage(log, state)
            .with_integration(Integration::new("tested", bridge, subscription))
            .with_steady_issues(false)
            .with_clock(clock)
            .with_random(random)
            .build()
            .expect("a valid router");
        let handle = router.handle();
        tokio::spawn(router.run());
        (handle, clock)
    }

    async fn publish(&self, handle: &Handle, clock: PausedClock, profile: &Profile, values: &[f64]) {
        let is_first = *self.processes.lock() == 1;
        for kind in [EventKind::Log, EventKind::Metric] {
            if is_first && profile.kinds().contains(kind) {
                let events = bulk(kind);
                let signals: Vec<Signal> = events.iter().cloned().map(Signal::from).collect();
                handle.publish(signals).await.expect("the router runs");
                self.published.lock().extend(events);
            }
        }
        for value in values {
            let sample = Sample::new(METRIC, sample::node(), *value, "1", clock.now()).expect("a finite value");
            handle.publish(vec![Signal::from(sample)]).await.expect("the router runs");
            sleep(Duration::from_secs(20)).await;
        }
        if !is_first {
            sleep(Duration::from_mins(20)).await;
        }
    }
}

fn paused_runtime() -> Runtime {
    runtime::Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime")
}

/// A clock that follows the paused time of tokio.
#[derive(Debug, Clone, Copy)]
struct PausedClock {
    start: Instant,
    at: DateTime<Utc>,
}

impl Clock for PausedClock {
    fn now(&self) -> DateTime<Utc> {
        self.at + self.start.elapsed()
    }
}

/// Passes the router's calls to a sink on another runtime.
#[derive(Clone)]
struct Bridge {
    sink: Arc<dyn Sink>,
    runtime: runtime::Handle,
    crash: Crash,
    issues: Shared<BTreeMap<EpisodeId, IssueEvent>>,
}

impl Bridge {
    /// Blocks the router's thread during `call`, so that no simulated time passes.
    fn wait_for<T: Send + 'static>(&self, call: impl Future<Output = T> + Send + 'static) -> T {
        let (sender, receiver) = mpsc::channel();
        self.runtime.spawn(async move { drop(sender.send(call.await)) });
        receiver.recv().expect("the sink does not panic")
    }

    /// Records the issues of `batch`, and runs `call` between two crash points.
    async fn send<T: Send + 'static>(&self, batch: &[Delivery], call: impl Future<Output = T> + Send + 'static) -> T {
        self.crash.point().await;
        for delivery in batch {
            if let Event::Issue(issue) = &*delivery.event {
                self.issues.lock().insert(issue.episode, IssueEvent::clone(issue));
            }
        }
        let outcomes = self.wait_for(call);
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
