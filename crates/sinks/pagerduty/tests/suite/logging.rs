use tidegate_base::Secret;
use tidegate_sink::Sink;
use tidegate_sink_pagerduty::PagerDutySink;
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{Fault, Point, json, text};

use crate::common::{KEY, invalid, service};
use crate::log::Log;
use crate::mock::serve;
use crate::process::is_child;

#[tokio::test]
async fn does_not_log_the_routing_key() {
    if !is_child("logging::does_not_log_the_routing_key", [("", ""); 0]) {
        return;
    }
    let log = Log::of_the_process();
    let server = serve(&service()).await;
    let builder = PagerDutySink::builder().with_routing_key(Secret::literal(KEY)).with_endpoint(server.url());
    let sink = builder.build().expect("a sink");
    let echo = serde_json::json!({ "errors": [format!("no such routing_key: {KEY}")] });
    let faults = [
        Fault::None,
        Fault::Instead(invalid(&["Invalid routing key"])),
        Fault::Instead(json(400, &echo)),
        Fault::Instead(text(500, KEY)),
        Fault::Reset(Point::Request),
        Fault::Garbage,
        Fault::None,
    ];
    let sent = faults.len();
    server.script(faults);
    let disk = Episode::new("disk-usage");
    for _ in 1..sent {
        let _ = sink.deliver(&[sample::delivery(disk.update())]).await;
    }
    sink.probe().await.expect("a probe");
    assert_eq!(server.received().len(), sent);
    log.assert_without(["s3cret"]);
}
