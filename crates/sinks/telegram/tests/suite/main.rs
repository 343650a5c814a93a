//! The Telegram sink against a mock of the service.

mod buttons;
mod cases;
mod mock;

use tidegate_base::Secret;
use tidegate_chat::ChatSink;
use tidegate_sink_telegram::{Telegram, TelegramConfig};
use tidegate_testkit::acceptance::SinkTests;

fn sink(url: &str) -> ChatSink<Telegram> {
    sink_with(TelegramConfig::default(), url)
}

fn sink_with(mut config: TelegramConfig, url: &str) -> ChatSink<Telegram> {
    config.endpoint = Some(url.to_owned());
    config.token = Some(Secret::literal(mock::TOKEN));
    config.chat_id.get_or_insert_with(|| mock::CHAT.to_string());
    config.build_sink().expect("a sink")
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let tests = SinkTests::http(mock::channel, sink)
        .with_secrets([mock::TOKEN])
        .with_deletion(|channel, _| channel.delete_all())
        .with_rotation(|channel| channel.set_revoked(true), |channel| channel.set_revoked(false));
    tests.run().await;
}
