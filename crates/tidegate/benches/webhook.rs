//! The time from a sample to the delivered issue, with stores on disk and a local webhook, for requests with 1 and with
//! 100 issues.
//!
//! Run: `cargo bench -p tidegate --features http,store-disk --bench webhook`; half a minute. `TMPDIR` selects the disk.
//! Target: 20,000 issues of different nodes, durable and delivered at 15,000 per second, with a p99 of 150 ms from the
//! publication to the webhook's response.
//!
//! The baseline sends the same requests without a router. Client, router and webhook share the cores of this machine.

#[path = "common/webhook.rs"]
mod webhook;

use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use tidegate_bench_harness::common;
use tidegate_detect::{Detector, Ledger};
use tidegate_event::Event;
use tidegate_http::HttpTransport;
use tidegate_sink::Delivery;
use tokio::runtime::Builder;
use tokio::time::Instant;

use tidegate_bench_harness::common::AtOnce;
use tidegate_bench_harness::paced::{Delivered, measure, row};
use webhook::Webhook;

const ISSUES: usize = 20_000;
const RATES: [usize; 4] = [1_000, 5_000, 10_000, 15_000];

/// Returns the opening events of `count` issues.
fn events(count: usize) -> Vec<Event> {
    let mut ledger = Ledger::new(tidegate_base::Random::seeded(1));
    let mut findings = Vec::new();
    (0..count).for_each(|number| AtOnce.observe(&common::disk(number, 0.86), &mut findings));
    findings.into_iter().filter_map(|finding| ledger.apply(finding)).map(Event::from).collect()
}

/// Sends the same requests without a router. Returns the events per second.
async fn baseline(address: &str, batch: usize, concurrency: usize) -> f64 {
    let (events, transport) = (events(ISSUES), HttpTransport::new().expect("a client"));
    let post = |some: &[Event]| {
        let (some, transport, address) = (some.to_vec(), transport.clone(), address.to_owned());
        async move {
            let some: Vec<&Event> = some.iter().collect();
            webhook::post(&transport, &address, &some).await.expect("accepted");
        }
    };
    let posts: Vec<_> = events.chunks(batch).map(post).collect();
    let began = Instant::now();
    stream::iter(posts).buffer_unordered(concurrency).collect::<Vec<()>>().await;
    rate(began.elapsed())
}

fn rate(took: Duration) -> f64 {
    ISSUES as f64 / took.as_secs_f64()
}

async fn to_webhook() {
    let address = webhook::serve().await;
    for (batch, concurrency) in [(1, 64), (100, 4)] {
        let baseline = baseline(&address, batch, concurrency).await;
        let sink = |told: &Arc<Delivered>| {
            let told = Arc::clone(told);
            Webhook::new(&address, batch, concurrency, move |batch: &[Delivery]| told.note(batch))
        };
        let told = Arc::new(Delivered::default());
        let (_, took) = measure(sink(&told), &told, ISSUES, None).await;
        let reached = rate(took);
        println!(
            "issues/s, {batch} per request: {reached:.0}; baseline {baseline:.0}; ratio {:.2}",
            baseline / reached
        );
        for a_second in RATES {
            let told = Arc::new(Delivered::default());
            let (published, took) = measure(sink(&told), &told, ISSUES, Some(a_second)).await;
            row(&format!("  at {a_second}/s, delivered at {:.0}/s", rate(took)), &told.waits(&published));
        }
    }
}

fn main() {
    // `cargo test` runs this program too.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    println!("{:<44} {:>10} {:>10} {:>10}", "latency", "p50", "p99", "longest");
    let runtime = Builder::new_multi_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async { tokio::spawn(to_webhook()).await.expect("no panic") });
}
