//! The ntfy sink against a mock of the service.

mod cases;
mod mock;

use tidegate_base::Secret;
use tidegate_chat::ChatSink;
use tidegate_sink_ntfy::{Ntfy, NtfyConfig};
use tidegate_testkit::acceptance::SinkTests;

fn sink(url: &str) -> ChatSink<Ntfy> {
    sink_with(NtfyConfig::default(), url)
}

fn sink_with(mut config: NtfyConfig, url: &str) -> ChatSink<Ntfy> {
    config.url = Some(url.to_owned());
    config.token = Some(Secret::literal(mock::TOKEN));
    config.topic.get_or_insert_with(|| mock::TOPIC.to_owned());
    config.build_sink().expect("a sink")
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let tests = SinkTests::http(mock::channel, sink)
        .with_secrets([mock::TOKEN, mock::TOPIC])
        .with_optional_body()
        .with_rotation(|channel| channel.set_revoked(true), |channel| channel.set_revoked(false));
    tests.run().await;
}
