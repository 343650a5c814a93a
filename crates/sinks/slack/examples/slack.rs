//! The Slack sink alone: one message, without a router.
//!
//! Set `SLACK_WEBHOOK_URL`, and run `cargo run -p tidegate-sink-slack --example slack`.

use tidegate_sink::base::{Clock, Secret, SystemClock};
use tidegate_sink::event::Notification;
use tidegate_sink::send;
use tidegate_sink_slack::SlackSink;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // For a bot, use `with_channel` and `with_token` instead.
    let slack = SlackSink::builder().with_webhook_url(Secret::from_env("SLACK_WEBHOOK_URL")).build()?;
    let message = Notification::new("hello-1", "example", "Hello from tidegate.", SystemClock::new().now());
    send(&slack, message).await.map_err(|error| error.words())?;
    println!("Slack has accepted the message.");
    Ok(())
}
