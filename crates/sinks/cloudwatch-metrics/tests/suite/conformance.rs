use tidegate_aws_harness::service::sink_tests;
use tidegate_testkit::model::CloudWatchService;
use tidegate_testkit::sample;
use tidegate_testkit::server::Fault;

use crate::common::{KEY, SECRET, cloudwatch, sink_for};

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let other_key = cloudwatch();
    other_key.set_key(KEY, "another");
    let errors = [CloudWatchService::throttled(Some(1)), CloudWatchService::failed(500)];
    let tests = sink_tests(|| cloudwatch().with_refused("odd"), sink_for)
        .with_error_responses(errors.map(Fault::Instead))
        .with_failing([other_key])
        .with_rejected(sample::metric("odd", 1.0))
        .with_optional_body()
        .with_rotation(|mock| mock.set_key("AKIDOTHER", "other"), |mock| mock.set_key(KEY, SECRET));
    tests.run().await;
}
