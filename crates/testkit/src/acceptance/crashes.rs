//! Crashes the router in front of the sink at each await in turn.

use std::fmt::Debug;
use std::time::Duration;

use tidegate_event::{EventKind, Severity};
use tidegate_sink::Sink;
use tokio::time::Instant;

use super::machine::{CRITICAL, HIGH, Machine, NORMAL, Process};
use super::time::{is_idle, pass_time};
use super::{Endpoint, Mock, SinkTests, assert_notified, assert_stored, rule};
use crate::Crash;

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
        let run = async |crash, values| {
            machine.run((self.sink)(&rig.server.url()), crash, move |process| observe(process, values)).await;
        };
        let crash = Crash::at(point);
        run(crash.clone(), &[HIGH, CRITICAL, NORMAL]).await;

        for (value, is_open) in [(&[CRITICAL], true), (&[NORMAL], false)] {
            run(Crash::never(), value).await;
            let issues = machine.issues.lock().clone();
            let open: Vec<_> = issues.values().filter(|issue| !issue.is_closed()).map(|issue| issue.severity).collect();
            let expected = Vec::from_iter((has_issues && is_open).then_some(Severity::Critical));
            rule::DELIVERED.check(open == expected, format_args!("the open issues are {open:?}, not {expected:?}"));
            for issue in issues.values() {
                let Some(shown) = (self.view)(&rig.mock, issue) else { continue };
                let copies = shown.copies;
                rule::ONE_COPY.check(copies <= 1 || !is_exactly_once, format_args!("{copies} copies after a crash"));
                self.assert_state(&rig.mock, issue);
                if !issue.is_closed() {
                    assert_notified(&rig.mock, issue);
                }
            }
        }
        assert_stored(&rig.mock, &machine.published.lock());
        crash.is_tripped()
    }
}

/// Publishes `values`. A router after the first one also gets the time to deliver everything.
async fn observe(process: Process, values: &'static [f64]) {
    let is_first = *process.machine.processes.lock() == 1;
    if is_first {
        process.publish_bulk().await;
    }
    for value in values {
        process.measure(*value).await;
        pass_time(Duration::from_secs(20), Duration::from_secs(10)).await;
    }
    if !is_first {
        wait(&process, Duration::from_mins(20)).await;
    }
}

/// Passes time in long jumps while no event waits, and otherwise in short ones.
async fn wait(process: &Process, duration: Duration) {
    let end = Instant::now() + duration;
    while Instant::now() < end {
        let snapshot = process.handle.snapshot().await.expect("the router runs");
        let step = if is_idle(&snapshot) { Duration::from_mins(5) } else { Duration::from_secs(15) };
        pass_time(step.min(end - Instant::now()), step).await;
    }
}
