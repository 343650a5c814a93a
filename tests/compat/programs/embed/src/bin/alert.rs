//! Sends an alert of this program to Slack, and resolves it.
//!
//! Run it with `cargo run -p tidegate-example-embed --bin alert`.

use std::error::Error;

use tidegate::base::Secret;
use tidegate::sinks::slack::SlackSink;
use tidegate::{EventKind, Integration, IssueDetails, IssueKey, Resource, Router, Severity, Subscription};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let slack = SlackSink::builder().with_channel("C0123456789").with_token(Secret::from_env("SLACK_TOKEN")).build()?;
    let ops = Integration::new("ops-slack", slack, Subscription::new([EventKind::Issue]));
    let router = Router::builder().with_state_dir("alerts").await?.with_integration(ops).build()?;
    let alerts = router.handle();
    let running = tokio::spawn(router.run());

    let payments = IssueKey::new("payments-fail", Resource::new().with_cluster("shop"));
    let details = IssueDetails::new(Severity::Error, "Payments fail").with_cause("The bank does not respond.");
    alerts.raise(payments.clone(), details).await?;
    alerts.clear(payments, "The bank responds again.").await?;

    alerts.stop();
    running.await??.into_result()?; // fails if Slack has not received the alert
    Ok(())
}
