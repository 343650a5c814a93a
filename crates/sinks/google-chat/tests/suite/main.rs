//! The Google Chat sink against a mock of the service.

mod cases;
mod mock;

use tidegate_base::Secret;
use tidegate_chat::ChatSink;
use tidegate_sink_google_chat::{GoogleChat, GoogleChatConfig};
use tidegate_testkit::acceptance::SinkTests;

fn sink(url: &str) -> ChatSink<GoogleChat> {
    sink_with(GoogleChatConfig::default(), url)
}

fn sink_with(mut config: GoogleChatConfig, url: &str) -> ChatSink<GoogleChat> {
    config.webhook_url = Some(Secret::literal(format!("{url}/v1/spaces/AAA/messages?key=k&token={}", mock::TOKEN)));
    config.build_sink().expect("a sink")
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let tests = SinkTests::http(mock::channel, sink)
        .with_secrets([mock::TOKEN])
        .with_optional_body()
        .with_rotation(|channel| channel.set_revoked(true), |channel| channel.set_revoked(false));
    tests.run().await;
}
