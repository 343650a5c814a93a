//! Monitors a KurrentDB cluster, and sends its alerts to Slack.
//!
//! Enter your nodes and channel, and run `cargo run -p tidegate-example-embed --bin cluster`.

use tidegate::base::Secret;
use tidegate::sinks::slack::SlackSink;
use tidegate::sources::kurrentdb::KurrentDb;
use tidegate::{EventKind, Integration, Router, Subscription};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    tracing_subscriber::fmt().init(); // prints failed requests and deliveries
    let orders = KurrentDb::builder("orders")
        .with_nodes(["https://node1:2113", "https://node2:2113", "https://node3:2113"])
        .with_credentials("tidegate", Secret::from_env("KURRENTDB_PASSWORD"))
        .with_physical_cores(4)
        .with_physical_memory(16 << 30)
        .build()?;
    let slack = SlackSink::builder().with_channel("C0123456789").with_token(Secret::from_env("SLACK_TOKEN")).build()?;
    let router = Router::builder()
        .with_polled_source(orders.clone(), orders.resources())
        .with_detectors(tidegate::all_detectors())
        .with_integration(Integration::new("ops", slack, Subscription::new([EventKind::Issue])));
    router.with_state_dir("alerts").await?.build()?.run().await?.into_result()?;
    Ok(())
}
