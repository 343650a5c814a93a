//! 10,000 log lines through a router and a network with faults.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;
use tidegate_base::Random;
use tidegate_event::EventKind;
use tidegate_harness::extent::seeds;
use tidegate_router::{Integration, Router, Subscription};
use tidegate_sink_webhook::WebhookSink;
use tidegate_testkit::model::WebhookReceiver;
use tidegate_testkit::{Crash, sample};

use super::{NAME, ReceiverService, RecordingTransport, webhook};
use crate::common::SECRET;
use tidegate_harness::simulation::clock::SimulatedClock;
use tidegate_harness::simulation::faulty_transport::{FaultyTransport, NetworkFaults};

const LINES: usize = 10_000;

/// Delivers the lines. Returns the receiver and the bodies of all attempts.
async fn deliver_lines(seed: u64) -> (WebhookReceiver, Vec<Value>) {
    let clock = SimulatedClock::new();
    let mut random = Random::seeded(seed);
    let receiver = WebhookReceiver::new([SECRET]).with_clock(clock);
    let faults = NetworkFaults::new(random.fork());
    let service = Arc::new(ReceiverService(receiver.clone()));
    let transport = FaultyTransport { service, faults: faults.clone(), crash: Crash::never() };
    let bodies = Arc::new(Mutex::new(Vec::new()));
    let transport = RecordingTransport { transport, bodies: Arc::clone(&bodies) };
    let sink = WebhookSink::new(webhook(), transport).with_clock(clock);
    let router = Router::builder()
        .with_integration(Integration::new(NAME, sink, Subscription::new([EventKind::Log])))
        .with_clock(clock)
        .with_random(random.fork())
        .build()
        .expect("a router");
    let handle = router.handle();
    let running = tokio::spawn(router.run());
    let mut published = 0;
    while published < LINES {
        let end = (published + 1 + usize::try_from(random.below(400)).expect("a small number")).min(LINES);
        let lines = (published..end).map(|number| sample::log(&format!("line {number}")));
        handle.publish(lines).await.expect("published");
        published = end;
        tokio::time::sleep(random.duration(Duration::from_secs(3))).await;
    }
    // The faults continue until all lines have arrived.
    for _ in 0..200 {
        tokio::time::sleep(Duration::from_mins(10)).await;
        if receiver.items().len() == LINES {
            break;
        }
    }
    faults.stop();
    tokio::time::sleep(Duration::from_mins(10)).await;
    handle.stop();
    let leftover = running.await.expect("no panic").expect("no error");
    assert!(leftover.is_empty(), "seed {seed}: {leftover:?}");
    let bodies = std::mem::take(&mut *bodies.lock().expect("a lock"));
    (receiver, bodies)
}

fn number(item: &Value) -> usize {
    let message = item["message"].as_str().and_then(|message| message.strip_prefix("line "));
    message.and_then(|number| number.parse().ok()).expect("a line")
}

#[test]
fn delivers_ten_thousand_lines_once_and_in_order_despite_faults() {
    for seed in seeds(1, 4) {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().expect("a runtime");
        let (mock, bodies) = runtime.block_on(deliver_lines(seed));
        assert_eq!(mock.complaints(), [""; 0], "seed {seed}");

        let received: Vec<usize> = mock.items().iter().map(number).collect();
        assert_eq!(received.len(), LINES, "seed {seed}: duplicates");
        assert_eq!(received.iter().copied().collect::<BTreeSet<_>>(), (0..LINES).collect(), "seed {seed}: lost lines");
        assert!(received.is_sorted(), "seed {seed}: out of order");
        let batches = mock.messages().len();
        assert!(batches < LINES / 20, "seed {seed}: {batches} batches");
        assert!(mock.repeated() > 0, "seed {seed}: no response was lost");

        let mut next = 0;
        for body in bodies {
            let numbers: Vec<usize> = body["data"]["logs"].as_array().expect("a batch").iter().map(number).collect();
            assert!(numbers.is_sorted(), "seed {seed}: a batch out of order: {numbers:?}");
            let (size, is_first_attempt) = (body.to_string().len(), next > 0 && numbers[0] == next);
            assert!(size <= 20_000 || is_first_attempt, "seed {seed}: {size} bytes at the start or after a failure");
            // A batch may repeat lines of earlier attempts, but never skips any.
            for number in numbers {
                assert!(number <= next, "seed {seed}: {number} was sent before {next}");
                next = next.max(number + 1);
            }
        }
    }
}
