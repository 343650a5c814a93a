//! The Google Cloud Logging sink against a mock of the API and of the token service.

mod cases;
mod mock;

use tidegate_base::Secret;
use tidegate_sink_gcp_logging::{GcpLoggingConfig, GcpLoggingSink};
use tidegate_testkit::acceptance::SinkTests;
use tidegate_testkit::sample;

use crate::mock::{ASSERTION_START, Google, INVALID, TOKEN, key_file, private_key};

fn config(url: &str) -> GcpLoggingConfig {
    let mut config = GcpLoggingConfig::default();
    config.project_id = Some("my-project".to_owned());
    config.log_id = Some("db/orders".to_owned());
    config.service_account_key = Some(Secret::literal(key_file(url).to_string()));
    config.endpoint = Some(url.to_owned());
    config
}

fn sink(url: &str) -> GcpLoggingSink {
    config(url).build_sink().expect("a sink")
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let tests = SinkTests::http(Google::default, sink)
        .with_secrets([TOKEN, ASSERTION_START, &private_key()[100..120]])
        .with_rejected(sample::log(INVALID))
        .with_optional_body()
        .with_rotation(|mock| mock.state().is_revoked = true, |mock| mock.state().is_revoked = false);
    tests.run().await;
}
