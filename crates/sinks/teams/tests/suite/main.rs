//! The Microsoft Teams sink against a mock of the service.

mod cases;
mod mock;

use tidegate_base::Secret;
use tidegate_chat::ChatSink;
use tidegate_sink_teams::{Teams, TeamsConfig};
use tidegate_testkit::acceptance::SinkTests;

fn sink(url: &str) -> ChatSink<Teams> {
    sink_with(TeamsConfig::default(), url)
}

fn sink_with(mut config: TeamsConfig, url: &str) -> ChatSink<Teams> {
    let address = format!("{url}/workflows/42/triggers/manual/paths/invoke?api-version=1&sig={}", mock::TOKEN);
    config.webhook_url = Some(Secret::literal(address));
    config.build_sink().expect("a sink")
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let tests = SinkTests::http(mock::channel, sink)
        .with_secrets([mock::TOKEN])
        .with_rotation(|channel| channel.set_revoked(true), |channel| channel.set_revoked(false));
    tests.run().await;
}
