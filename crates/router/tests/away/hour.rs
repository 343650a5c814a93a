use std::time::Duration;

use chrono::TimeDelta;
use tidegate_base::{Clock, Random};
use tidegate_event::{EventKind, LogRecord, Resource, Signal};
use tidegate_router::{Handle, Integration, Router, Subscription};
use tidegate_store::DiskLogOptions;

use crate::counting_sink::CountingSink;
use crate::detector::{Level, level};
use crate::run;
use crate::stores::{log, state};
use tidegate_harness::simulation::clock::SimulatedClock;

const LINES: usize = 20_000;
const ISSUES: usize = 500;
/// The number of intakes in the hour.
const INTAKES: usize = 1_000;
const SEGMENT: u64 = 512 * 1024;

/// Publishes log lines in one intake. Every second intake also opens an issue, and half of the issues close later.
async fn publish(handle: &Handle, clock: SimulatedClock, intake: usize) {
    let node = Resource::new().with_cluster("orders").with_node("n1");
    let line = |number: usize| {
        let message = format!("SLOW QUEUE MSG [StorageWriterQueue]: WritePrepares - 204 ms. Q: 0/12. Line {number}");
        Signal::from(LogRecord::new(node.clone(), message, clock.now()))
    };
    let lines = LINES / INTAKES;
    let mut signals: Vec<Signal> = (intake * lines..(intake + 1) * lines).map(line).collect();
    let issue = intake * ISSUES / INTAKES;
    if (intake * ISSUES).is_multiple_of(INTAKES) {
        signals.push(level(issue, true, clock.now()));
        if let Some(closed) = issue.checked_sub(10).filter(|closed| closed % 2 == 1) {
            signals.push(level(closed, false, clock.now()));
        }
    }
    handle.publish(signals).await.expect("published");
}

#[test]
fn an_outage_of_an_hour_delays_no_other_integration_and_all_events_are_sent_in_order() {
    run(async {
        let dir = tempfile::tempdir().expect("a folder");
        let clock = SimulatedClock::new();
        let logs = DiskLogOptions::bounded(1 << 30).with_segment_bytes(SEGMENT);
        let bulk = log(&dir.path().join("bulk"), logs);
        let both = [EventKind::Issue, EventKind::Log];
        let (ops, others) =
            (CountingSink::new("ops", clock, &both, 1_000), CountingSink::new("others", clock, &both, 1_000));
        let router = Router::builder()
            .with_detector(Level)
            .with_storage(bulk.clone(), state(dir.path()))
            .with_clock(clock)
            .with_random(Random::seeded(5))
            .with_integration(Integration::new("ops", ops.clone(), Subscription::new(both)))
            .with_integration(Integration::new("others", others.clone(), Subscription::new(both)))
            .build()
            .expect("a valid configuration");
        let handle = router.handle();
        let running = tokio::spawn(router.run());

        let interval = Duration::from_hours(1) / u32::try_from(INTAKES).expect("few");
        for intake in 0..INTAKES / 10 {
            publish(&handle, clock, intake).await;
            tokio::time::sleep(interval).await;
        }
        let usual = others.received().longest_delay;
        assert!(usual <= TimeDelta::seconds(2), "{usual}");
        ops.set_unavailable(true);
        let mut largest = 0;
        for intake in INTAKES / 10..INTAKES {
            publish(&handle, clock, intake).await;
            tokio::time::sleep(interval).await;
            largest = largest.max(bulk.store.bytes());
        }
        tokio::time::sleep(Duration::from_mins(6)).await;
        {
            let (ops, others) = (ops.received(), others.received());
            assert!(
                others.longest_delay <= usual + TimeDelta::milliseconds(100),
                "{} instead of {usual}",
                others.longest_delay
            );
            assert_eq!((others.lines, others.issues.len(), others.open()), (LINES, ISSUES, ISSUES - 245));
            assert_eq!((ops.lines, ops.issues.len()), (LINES / 10, ISSUES / 10), "nothing during the outage");
        }
        assert!(largest > LINES as u64 * 60, "the log keeps the waiting lines: {largest} bytes");

        ops.set_unavailable(false);
        tokio::time::sleep(Duration::from_mins(15)).await;
        {
            let (ops, others) = (ops.received(), others.received());
            for received in [&ops, &others] {
                let out_of_order = (received.lines_out_of_order, received.issues_out_of_order);
                assert_eq!((received.lines, out_of_order), (LINES, (0, 0)));
            }
            assert_eq!(ops.issues, others.issues, "the last event of each issue");
        }
        let bytes = bulk.store.bytes();
        assert!(bytes <= 2 * SEGMENT, "the log has {bytes} bytes, after {largest}");
        handle.stop();
        drop(running.await.expect("no panic").expect("a clean stop"));
    });
}
