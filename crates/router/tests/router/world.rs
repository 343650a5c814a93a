use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::{Clock, Random};
use tidegate_event::{Event, EventKind, LogRecord, Notification, Resource, Sample, Signal};
use tidegate_router::{Handle, Integration, Leftover, Router, RouterBuilder, RouterError, Subscription};
use tidegate_sink::Sink;
use tidegate_store::Space;
use tidegate_testkit::TokioClock;
use tidegate_testkit::acceptance::pass_time;
use tokio::task::JoinHandle;

pub(crate) use crate::level::{LEVEL, Level};
use crate::stores::{Log, State};

/// The stores and the clock, which outlive a router.
#[derive(Clone)]
pub(crate) struct World {
    pub(crate) bulk: Log,
    pub(crate) state: State,
    pub(crate) clock: TokioClock,
}

impl World {
    pub(crate) fn new() -> Self {
        let clock = TokioClock::new();
        Self { bulk: Log::default(), state: State::default(), clock }
    }

    /// Returns a router with these stores and the detector [`Level`].
    pub(crate) fn router(&self) -> RouterBuilder {
        self.router_without_detector().with_detector(Level)
    }

    pub(crate) fn router_without_detector(&self) -> RouterBuilder {
        Router::builder()
            .with_storage(self.bulk.clone(), self.state.clone())
            .with_clock(self.clock)
            .with_random(Random::seeded(11))
    }

    /// Returns another machine: the same state, and a bulk log of its own.
    pub(crate) fn other_machine(&self) -> Self {
        Self { bulk: Log::default(), ..self.clone() }
    }

    /// Returns the same machine, with its clock set back to the start of the test.
    pub(crate) fn set_back(&self) -> Self {
        Self { clock: TokioClock::new(), ..self.clone() }
    }

    pub(crate) fn now(&self) -> DateTime<Utc> {
        self.clock.now()
    }

    /// Returns a sample for [`Level`], which opens an issue above 0.8.
    pub(crate) fn level(&self, node: &str, value: f64) -> Event {
        Sample::new(LEVEL, resource(node), value, "1", self.now()).expect("finite").into()
    }

    pub(crate) fn notification(&self, id: &str, revision: u32) -> Event {
        Notification::new(id, "backup", "Backup taken.", self.now()).with_revision(revision).into()
    }

    pub(crate) fn line(&self, text: &str) -> Event {
        LogRecord::new(resource("a"), text, self.now()).into()
    }

    pub(crate) fn records(&self, space: Space) -> Vec<String> {
        self.state.keys(space)
    }
}

/// A node of cluster `orders`.
pub(crate) fn resource(node: &str) -> Resource {
    Resource::new().with_cluster("orders").with_node(node)
}

pub(crate) fn issues_and_notifications() -> Subscription {
    Subscription::new([EventKind::Issue, EventKind::Notification])
}

pub(crate) fn integration(name: &str, sink: &(impl Sink + Clone + 'static)) -> Integration {
    Integration::new(name, sink.clone(), issues_and_notifications())
}

/// Waits in simulated time.
pub(crate) async fn wait(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

/// Waits like [`wait`] with much less CPU time, but timers can fire up to 15 s late.
pub(crate) async fn skip(seconds: u64) {
    pass_time(Duration::from_secs(seconds), Duration::from_secs(15)).await;
}

/// Waits until all tasks have completed their current work.
pub(crate) async fn settle() {
    tokio::time::sleep(Duration::from_millis(20)).await;
}

/// A running router.
pub(crate) struct Running {
    pub(crate) handle: Handle,
    pub(crate) task: JoinHandle<Result<Leftover, RouterError>>,
}

pub(crate) async fn run(builder: RouterBuilder) -> Running {
    let router = builder.build().expect("a valid configuration");
    let handle = router.handle();
    let running = Running { handle, task: tokio::spawn(router.run()) };
    settle().await;
    running
}

impl Running {
    pub(crate) async fn publish(&self, event: Event) {
        self.handle.publish([event]).await.expect("acknowledged");
    }

    pub(crate) async fn signal(&self, signal: Signal) {
        self.handle.publish([signal]).await.expect("acknowledged");
    }

    pub(crate) async fn end(self) -> Result<Leftover, RouterError> {
        self.handle.stop();
        self.task.await.expect("no panic")
    }

    pub(crate) async fn stop(self) {
        drop(self.leftover().await);
    }

    /// Stops the router.
    pub(crate) async fn leftover(self) -> Leftover {
        self.end().await.expect("a clean stop")
    }

    /// Ends the router at once, as in a crash.
    pub(crate) async fn crash(self) {
        self.task.abort();
        settle().await;
    }

    /// Returns the open issues as `kind resource`.
    pub(crate) async fn open(&self) -> Vec<String> {
        let snapshot = self.handle.snapshot().await.expect("the router runs");
        snapshot.issues.iter().map(|issue| format!("{} {}", issue.key.kind(), issue.key.resource())).collect()
    }
}
