//! The faults of tidegate itself. The router detects them in real time, because it shares its clock with real services.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate::base::{Clock, SystemClock};
use tidegate::config::TEST_FAILED;
use tidegate::event::{IssueKey, LogRecord, Name, Resource};
use tidegate::router::{
    ALERTS_REFUSED, Alert, DETECTOR_FAILING, Handle, LISTENER_UNAVAILABLE, RouterBuilder, SINK_UNAVAILABLE,
    SOURCE_UNAVAILABLE, STORE_FAILING,
};
use tidegate::sinks::console::Screen;
use tidegate::store::MemoryLog;
use tokio::time::sleep;

use super::failing::{Failing, NAME};
use super::wait;
use crate::run::scheduled_tests::ScheduledTests;

/// How long the issue stays open before the repair, so that integrations can deliver it.
const OPEN: Duration = Duration::from_secs(5);
/// The longest wait for the issue to open or close. A listener must fail for two minutes.
const LONGEST: Duration = Duration::from_mins(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    Source,
    Sink,
    Listener,
    Test,
    Detector,
    Store,
    Alerts,
}

impl Fault {
    pub(super) const ALL: [Self; 7] =
        [Self::Source, Self::Sink, Self::Listener, Self::Test, Self::Detector, Self::Store, Self::Alerts];

    /// Returns the kind of issue.
    pub(super) fn kind(self) -> &'static str {
        match self {
            Self::Source => SOURCE_UNAVAILABLE,
            Self::Sink => SINK_UNAVAILABLE,
            Self::Listener => LISTENER_UNAVAILABLE,
            Self::Test => TEST_FAILED,
            Self::Detector => DETECTOR_FAILING,
            Self::Store => STORE_FAILING,
            Self::Alerts => ALERTS_REFUSED,
        }
    }

    /// Returns the titles of the failure and of the repair.
    fn scenes(self) -> [&'static str; 2] {
        match self {
            Self::Source => ["A source may not read its file", "It has the permission, and must work for a minute"],
            Self::Sink => ["A service rejects the token of an integration", "The token is replaced"],
            Self::Listener => {
                ["A chat rejects the token for its buttons; the issue opens after 2 minutes", "The token is replaced"]
            }
            Self::Test => ["A service rejects the scheduled test messages", "The token is replaced"],
            Self::Detector => ["A detector panics", "Only a restart enables it again, so the simulation ends"],
            Self::Store => ["The disk of the state folder is full; the issue opens after 10 s", "Space is freed"],
            Self::Alerts => [
                "An alert exceeds the limit for all open alerts",
                "The issue would close after 5 minutes, so the simulation ends",
            ],
        }
    }
}

/// The simulated component that has the fault.
pub(super) struct Component {
    fault: Fault,
    failing: Failing,
    tests: ScheduledTests,
}

impl Component {
    /// Creates the component, which is broken from the start.
    pub(super) fn new(fault: Fault) -> Self {
        let failing = Failing::default();
        failing.set_broken(true);
        let schedule = (fault == Fault::Test).then(|| (failing.integration(), TimeDelta::seconds(1)));
        Self { fault, failing, tests: ScheduledTests::new(None, schedule.into_iter().collect()) }
    }

    pub(super) fn add_to(&self, router: RouterBuilder) -> RouterBuilder {
        match self.fault {
            Fault::Source => router.with_source(self.failing.clone()),
            Fault::Sink => router.with_integration(self.failing.integration()),
            Fault::Listener => router.with_integration(self.failing.integration_with_listener()),
            Fault::Test => router.with_detector(self.tests.detector()),
            Fault::Detector => router.with_detector(self.failing.clone()),
            Fault::Store => router.with_storage(MemoryLog::new(), self.failing.clone()),
            Fault::Alerts => router,
        }
    }

    /// Returns the resource of the issue.
    pub(super) fn resource(&self) -> Resource {
        Resource::new().with_part(match self.fault {
            Fault::Store => "stores",
            Fault::Alerts => "alerts",
            _ => NAME,
        })
    }

    pub(super) fn repair(&self) {
        self.failing.set_broken(false);
    }

    /// Waits for the issue, repairs the component, and waits until the issue has closed.
    pub(super) async fn play(&self, handle: &Handle, screen: &Screen) {
        tokio::select! {
            () = self.play_scenes(handle, screen) => {}
            never = self.tests.clone().run() => match never {},
        }
    }

    async fn play_scenes(&self, handle: &Handle, screen: &Screen) {
        let [failure, repair] = self.fault.scenes();
        screen.print(format!("-- {failure}\n"));
        if self.fault == Fault::Sink {
            let record = LogRecord::new(self.resource(), "A simulated log line.", SystemClock::new().now());
            // Requests fail only if the router has stopped.
            let _ = handle.publish([record]).await;
        }
        if self.fault == Fault::Alerts {
            // The router refuses it.
            let _ = handle.submit_alerts(vec![oversized_alert()]).await;
        }
        self.wait_until_open(handle, true).await;
        sleep(OPEN).await;
        screen.print(format!("-- {repair}\n"));
        self.repair();
        if self.fault == Fault::Sink {
            let _ = handle.replace(self.failing.integration()).await;
        }
        if self.fault == Fault::Listener {
            let _ = handle.replace(self.failing.integration_with_listener()).await;
        }
        if !matches!(self.fault, Fault::Detector | Fault::Alerts) {
            self.wait_until_open(handle, false).await;
        }
    }

    async fn wait_until_open(&self, handle: &Handle, is_open: bool) {
        let key = IssueKey::new(self.fault.kind(), self.resource());
        wait(handle, LONGEST, |snapshot| snapshot.issues.iter().any(|issue| issue.key == key) == is_open).await;
    }
}

/// Returns an alert that counts as 256 MiB. Its annotations share one text.
fn oversized_alert() -> Alert {
    let text = Name::from("x".repeat(1 << 20));
    let mut alert = Alert::new([("alertname", "Simulated")].into_iter().collect());
    alert.annotations = (0..256).map(|number| (number.to_string(), Name::clone(&text))).collect();
    alert
}
