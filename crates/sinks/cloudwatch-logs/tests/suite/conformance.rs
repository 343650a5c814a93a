use tidegate_aws_harness::service::sink_tests;
use tidegate_sink::SinkErrorKind::{Misconfigured, Unauthorized, Unavailable, Unconfirmed};
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, text};

use crate::common::{KEY, SECRET, logs, sink_for};

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let expected = [
        (Fault::status(302), Some(Misconfigured), None),
        (Fault::status(404), Some(Misconfigured), None),
        (Fault::status(403), Some(Unauthorized), None),
        (Fault::status(502), Some(Unavailable), None),
        (Fault::Garbage, Some(Unconfirmed), None),
        (Fault::After(text(200, "<html>Please log in.</html>")), Some(Unconfirmed), None),
    ];
    let tests = sink_tests(|| logs().with_refused("unspeakable"), sink_for)
        .with_expected(expected)
        .with_rejected(sample::log("unspeakable"))
        .with_optional_body()
        .with_rotation(|mock| mock.set_key(KEY, "another"), |mock| mock.set_key(KEY, SECRET));
    tests.run().await;
}
