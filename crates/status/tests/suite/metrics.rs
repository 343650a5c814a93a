use std::collections::BTreeMap;
use std::time::Duration;

use tidegate_base::{Clock, SystemClock};
use tidegate_detect::Threshold;
use tidegate_event::{Event, EventKind, Notification, Resource, Sample, Signal};
use tidegate_exposition::{Format, Kind, Samples};
use tidegate_router::{Integration, Router, Subscription};
use tidegate_sink::{Delivery, Sink, sink_fn};
use tidegate_testkit::faults::{Fault, FaultySink};
use tokio::time::{sleep, timeout};

use crate::client::TIMEOUT;
use crate::health::Server;

/// Returns a sink that rejects the notification `bad`.
fn service() -> impl Sink {
    let sink = sink_fn("service", |_| async { Ok(()) });
    FaultySink::new(sink, |batch: &[Delivery]| match &*batch[0].event {
        Event::Notification(notification) if *notification.id == *"bad" => Fault::Reject,
        _ => Fault::None,
    })
}

/// Parses the metrics. The keys are names with the values of all labels.
fn parse(body: &str) -> BTreeMap<String, f64> {
    let samples = Samples::new(body.as_bytes(), Format::Text).map(|sample| {
        let sample = sample.expect("a valid line");
        assert!(sample.family.kind != Kind::Unknown && sample.family.help.is_some(), "{}", sample.name);
        assert_eq!(sample.name.ends_with("_total"), sample.family.kind == Kind::Counter, "{}", sample.name);
        let labels: Vec<_> = sample.labels.iter().map(|(_, value)| value.into_owned()).collect();
        (format!("{} {}", sample.name, labels.join(" ")), sample.value)
    });
    samples.collect()
}

#[tokio::test]
async fn metrics_describe_issues_and_deliveries() {
    let kinds = [EventKind::Issue, EventKind::Notification];
    let integration = Integration::new("ops", service(), Subscription::new(kinds));
    let detector = Threshold::memory_usage().build().expect("valid");
    let router = Router::builder().with_detector(detector).with_integration(integration).build().expect("valid");
    let (handle, server) = (router.handle(), Server::start(router.handle()).await);
    let running = tokio::spawn(router.run());

    let now = SystemClock::new().now();
    let memory = |name: &str, value| {
        Signal::from(Sample::new(name, Resource::new().with_node("a"), value, "By", now).expect("finite"))
    };
    handle.publish([memory("system.memory.total", 100.0), memory("system.memory.used", 92.0)]).await.expect("stored");
    let notify = |id: &str| Notification::new(id, "backup", "Backup skipped.", now);
    handle.publish([notify("bad"), notify("good")]).await.expect("stored");
    let delivered = async {
        loop {
            let (code, body) = server.request("GET /metrics").await;
            assert_eq!(code, 200, "{body}");
            let metrics = parse(&body);
            if metrics["tidegate_integration_waiting_events ops alerts"] == 0.0 {
                return metrics;
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    let metrics = timeout(TIMEOUT, delivered).await.expect("all events are delivered");
    // The event is also sent as plain text, and again if no other one has passed yet.
    let rejected = metrics["tidegate_integration_requests_total ops rejected"];
    assert!([2.0, 4.0].contains(&rejected), "{metrics:#?}");
    for (name, value) in [
        (concat!("tidegate_build_info ", env!("CARGO_PKG_VERSION")), 1.0),
        ("tidegate_issues_open memory-usage warning", 1.0),
        ("tidegate_issues_stale memory-usage", 0.0),
        ("tidegate_store_up ", 1.0),
        ("tidegate_bulk_log_bytes ", 0.0),
        ("tidegate_integration_state ops working", 1.0),
        ("tidegate_integration_state ops paused", 0.0),
        ("tidegate_integration_delivered_total ops", 2.0),
        ("tidegate_integration_rejected_total ops", 1.0),
        ("tidegate_integration_dead_letters ops", 1.0),
        ("tidegate_integration_requests_total ops accepted", 2.0),
        ("tidegate_integration_requests_total ops rejected", rejected),
        ("tidegate_integration_request_duration_seconds_bucket ops 30", 2.0 + rejected),
        ("tidegate_integration_request_duration_seconds_count ops", 2.0 + rejected),
    ] {
        assert_eq!(metrics.get(name), Some(&value), "{name} in {metrics:#?}");
    }

    handle.stop();
    drop(running.await.expect("no panic").expect("stopped"));
    assert_eq!(server.request("GET /metrics").await.0, 503);
    server.stop().await;
}
