//! Memory for each open issue: 100,000 are open in a router with one integration, delivered or waiting for a failing
//! sink.
//!
//! Run: `cargo bench -p tidegate-router --bench memory`. It counts allocated bytes. The state is in memory too and counted
//! separately. The floor is the event itself.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::FutureExt;
use peak_alloc::PeakAlloc;
use tidegate_bench_harness::common;
use tidegate_event::{Event, EventKind, IssueEvent};
use tidegate_router::{Integration, Policy, Router, Subscription};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Receipt, Sink, SinkError, SinkErrorKind};
use tidegate_store::{Change, MemoryLog, MemoryState, Space, StateStore};

const OPEN: usize = 100_000;
/// The default is 64 MiB.
const WINDOW: usize = 256 * 1024 * 1024;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// Accepts everything with a receipt of Slack's length, or fails.
struct Messages {
    profile: Profile,
    works: bool,
}

#[async_trait]
impl Sink for Messages {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        if !self.works {
            return Err(SinkError::new(SinkErrorKind::Unauthorized, "the token is not valid"));
        }
        let receipt = serde_json::json!({ "channel": "C0123456789", "ts": "1700000000.123456" });
        Ok(batch.iter().map(|_| Outcome::Accepted(Receipt::new(&receipt).ok())).collect())
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }
}

/// Returns the size of a state for each issue.
fn size(state: &MemoryState) -> usize {
    let load = |space: &Space| {
        let records = state.load(*space, "").now_or_never().expect("never waits").expect("never fails");
        (*space, records)
    };
    let records: Vec<(Space, Vec<(String, Bytes)>)> = Space::ALL.iter().map(load).collect();
    let before = ALLOCATOR.current_usage();
    let copy = MemoryState::new();
    for (space, records) in &records {
        for (key, value) in records {
            let change = Change::put(*space, key.clone(), value.to_vec());
            copy.save(&[change]).now_or_never().expect("never waits").expect("never fails");
        }
    }
    (ALLOCATOR.current_usage() - before) / OPEN
}

/// Returns the memory of the router and of its state for each open issue, and the size of an event.
async fn weigh(works: bool) -> [usize; 3] {
    let before = ALLOCATOR.current_usage();
    let state = Arc::new(MemoryState::new());
    let sink = Messages { profile: Profile::new("slack:C0123456789").with_batch(100), works };
    let integration = Integration::new("ops", sink, Subscription::new([EventKind::Issue]));
    let router = Router::builder()
        .with_detector(common::AtOnce)
        .with_storage(MemoryLog::new(), Arc::clone(&state))
        .with_integration(integration.with_policy(Policy::new().with_window_bytes(WINDOW)));
    let router = router.build().expect("valid names");
    let handle = router.handle();
    let running = tokio::spawn(router.run());
    for first in (0..OPEN).step_by(1_000) {
        let samples: Vec<_> = (first..first + 1_000).map(|number| common::disk(number, 0.86)).collect();
        handle.publish(samples).await.expect("the router runs");
    }
    let waiting = if works { 0 } else { OPEN };
    while handle.snapshot().await.expect("the router runs").integrations[0].issues_waiting != waiting {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    let all = (ALLOCATOR.current_usage() - before) / OPEN;
    let saved = size(&state);
    let records = state.load(Space::Snapshot, "issue/").await.expect("never fails");
    let size = |record: &Bytes| {
        serde_json::from_slice::<IssueEvent>(record).map_or(0, |issue| Event::from(issue).size_bytes())
    };
    let event = records.iter().map(|(_, record)| size(record)).sum::<usize>() / OPEN;
    handle.stop();
    running.await.expect("no panic").expect("a router without errors");
    [all - saved, saved, event]
}

fn main() {
    // `cargo test` runs benchmarks too.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_time().build().expect("a runtime");
    println!("{OPEN} open issues, bytes for each          router  state  event");
    for (what, works) in [("delivered", true), ("waiting", false)] {
        let task = runtime.spawn(weigh(works));
        let [router, state, event] = runtime.block_on(task).expect("no panic");
        println!("{what:<48} {router:>6} {state:>6} {event:>6}");
    }
}
