//! The OTLP sink against a mock of a collector.

mod cases;
mod mock;
mod parallel;

use tidegate_base::Secret;
use tidegate_sink_otlp::{OtlpConfig, OtlpSink};
use tidegate_testkit::acceptance::SinkTests;
use tidegate_testkit::sample;

use crate::mock::{Collector, KEY, LIMIT};

fn config(url: &str) -> OtlpConfig {
    let mut config = OtlpConfig::default();
    config.endpoint = Some(format!("{url}/otlp"));
    config.headers.insert("X-Api-Key".to_owned(), Secret::literal(format!("Key {KEY}")));
    config
}

fn sink(url: &str) -> OtlpSink {
    config(url).build_sink().expect("a sink")
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let tests = SinkTests::http(Collector::default, sink)
        .with_secrets([KEY])
        .with_rejected(sample::log(&"x".repeat(LIMIT)))
        .with_rotation(|mock| mock.state().is_revoked = true, |mock| mock.state().is_revoked = false);
    tests.run().await;
}
