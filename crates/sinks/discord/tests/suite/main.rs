//! The Discord sink against a mock of Discord's webhooks.

mod cases;
mod mock;

use tidegate_base::Secret;
use tidegate_chat::ChatSink;
use tidegate_sink_discord::{Discord, DiscordConfig};
use tidegate_testkit::acceptance::SinkTests;

fn sink(url: &str) -> ChatSink<Discord> {
    sink_with_query(url, "")
}

fn sink_with_query(url: &str, query: &str) -> ChatSink<Discord> {
    let mut config = DiscordConfig::default();
    config.webhook_url = Some(Secret::literal(format!("{url}/api/webhooks/42/{}{query}", mock::TOKEN)));
    config.build_sink().expect("a sink")
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let tests = SinkTests::http(mock::discord, sink)
        .with_secrets([mock::TOKEN])
        .with_deletion(|channel, _| channel.delete_all())
        .with_rotation(|channel| channel.set_revoked(true), |channel| channel.set_revoked(false));
    tests.run().await;
}
