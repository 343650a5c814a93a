//! Controls the real router step by step, so that a test can check the mock between two steps.

use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::mpsc;
use std::time::Duration;

use futures::FutureExt as _;
use tidegate_detect::IssueDetails;
use tidegate_event::{Acknowledgement, Event, EventKind, IssueEvent, Severity};
use tidegate_router::{Handle, IntegrationStatus};
use tidegate_sink::Sink;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::machine::{Machine, Process, Setup, paused_runtime};
use super::{pass_time, rule};
use crate::{Crash, sample};

const KIND: &str = "disk-full";
/// The longest jump of the simulated time.
const JUMP: Duration = Duration::from_secs(15);
/// The simulated time for one step. It is longer than the router's backoff.
const TIMEOUT: Duration = Duration::from_hours(1);

type Step = Box<dyn FnOnce(&Runtime, &Process) + Send>;

/// A router with one issue. Its time passes only during a step, and it ends when this value is dropped.
pub(super) struct Remote(mpsc::Sender<Step>);

impl Remote {
    pub(super) fn start(sink: impl Sink + 'static) -> Self {
        Self::start_with(sink, Setup::default())
    }

    pub(super) fn start_with(sink: impl Sink + 'static, setup: Setup) -> Self {
        let machine = Machine::with_setup(setup);
        let bridge = machine.bridge(sink, Crash::never());
        let (sender, steps) = mpsc::channel::<Step>();
        tokio::task::spawn_blocking(move || {
            let runtime = paused_runtime();
            let process = runtime.block_on(async { machine.start(bridge) });
            for step in steps {
                step(&runtime, &process);
            }
        });
        Self(sender)
    }

    /// Opens the issue as a warning. Returns after the first attempt has failed, and before its retry.
    pub(super) async fn open_unconfirmed(&self) {
        self.run(async |process| {
            process.raise(Severity::Warning).await;
            let status = process.wait_until(|status| status.last_error.is_some() || status.delivered > 0).await;
            rule::ERROR_KIND.check(status.last_error.is_some(), "an opening without a response was accepted");
        })
        .await;
    }

    /// Opens the issue or raises its severity. Returns the accepted event.
    pub(super) async fn raise(&self, severity: Severity) -> IssueEvent {
        self.run(async move |process| {
            process.raise(severity).await;
            process.accepted(|issue| issue.severity == severity).await
        })
        .await
    }

    /// Acknowledges the issue, and waits for the update if the sink gets one.
    pub(super) async fn acknowledge(&self, issue: &IssueEvent) {
        let episode = issue.episode;
        let acknowledgement = Acknowledgement::new("anna", issue.at).with_note("restarting the node");
        self.run(async move |process| {
            process.handle.acknowledge(episode, acknowledgement).await.expect("the issue is open");
            pass_time(process.profile.update_interval() + Duration::from_secs(1), JUMP).await;
            process.accepted(|issue| issue.acknowledgement().is_some() || !process.profile.can_edit()).await;
        })
        .await;
    }

    /// Closes the issue. Returns the accepted event.
    pub(super) async fn clear(&self) -> IssueEvent {
        self.run(async |process| {
            process.handle.clear(sample::key(KIND), "The disk has space again.").await.expect("the router runs");
            process.accepted(IssueEvent::is_closed).await
        })
        .await
    }

    /// Makes a change, waits for `time` and for all deliveries, and returns the last event of the digest, or else of the
    /// latest episode.
    pub(super) async fn change(
        &self,
        time: Duration,
        change: impl AsyncFnOnce(&Handle) + Send + 'static,
    ) -> Option<IssueEvent> {
        self.run(async move |process| {
            change(&process.handle).await;
            pass_time(time + process.profile.update_interval(), JUMP).await;
            process.wait_until(|status| status.issues_waiting == 0).await;
            process.machine.issues.lock().values().max_by_key(|issue| issue.key.is_digest()).cloned()
        })
        .await
    }

    /// Publishes log lines or samples. Returns them once they are accepted.
    pub(super) async fn publish_batch(&self, kind: EventKind) -> Vec<Event> {
        self.run(async move |process| {
            process.publish_batch(kind).await;
            process.wait_until(|status| status.delivered > 0 && status.batch_waiting == 0).await;
            process.machine.published.lock().clone()
        })
        .await
    }

    /// Runs `step` on the router's thread. A panic continues in the test.
    async fn run<T: Send + 'static>(&self, step: impl AsyncFnOnce(&Process) -> T + Send + 'static) -> T {
        let (sender, result) = oneshot::channel();
        let step: Step = Box::new(move |runtime, process| {
            let result = runtime.block_on(AssertUnwindSafe(step(process)).catch_unwind());
            drop(sender.send(result));
        });
        self.0.send(step).expect("the router runs");
        result.await.expect("the router runs").unwrap_or_else(|panic| resume_unwind(panic))
    }
}

impl Process {
    async fn raise(&self, severity: Severity) {
        let details = IssueDetails::new(severity, "Disk over 80 % full");
        self.handle.raise(sample::key(KIND), details).await.expect("the router runs");
    }

    /// Waits until the sink has accepted the expected event of the issue, and returns it.
    async fn accepted(&self, is_expected: impl Fn(&IssueEvent) -> bool) -> IssueEvent {
        let key = sample::key(KIND);
        let is_match = |issue: &&IssueEvent| issue.key.kind() == key.kind() && is_expected(issue);
        let sent = || self.machine.issues.lock().values().find(is_match).cloned();
        self.wait_until(|status| status.issues_waiting == 0 && sent().is_some()).await;
        sent().expect("the event was sent")
    }

    async fn wait_until(&self, is_done: impl Fn(&IntegrationStatus) -> bool) -> IntegrationStatus {
        let start = Instant::now();
        loop {
            // Short at first, to return before a retry.
            pass_time(start.elapsed().max(Duration::from_millis(1)), JUMP).await;
            let status = self.handle.snapshot().await.expect("the router runs").integrations.remove(0);
            if let Some(error) = self.machine.error.lock().take() {
                rule::DELIVERED.fail(error);
            }
            if is_done(&status) {
                return status;
            }
            rule::DELIVERED.check(start.elapsed() < TIMEOUT, format_args!("not accepted in an hour: {status:?}"));
        }
    }
}
