//! The recorder with a real router.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use metrics::{Unit, counter, describe_counter, describe_histogram, gauge, histogram};
use tidegate_detect::{Measure, Rule, Threshold};
use tidegate_event::{Event, EventKind, Resource};
use tidegate_router::{Integration, Router, Subscription};
use tidegate_sink::sink_fn;
use tidegate_source_metrics::{Metrics, MetricsErrorKind};
use tidegate_testkit::TokioClock;

fn shop() -> Resource {
    Resource::new().with_cluster("shop")
}

async fn wait(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

/// Runs `program` with a limit of 100 for `queue`, and a sink that records metrics. Returns the delivered events.
async fn run(kind: EventKind, max_series: usize, program: impl Future<Output = ()>) -> Vec<String> {
    let clock = TokioClock::new();
    let source = Metrics::builder(shop()).with_max_series(max_series).with_clock(clock).build().unwrap();
    let recorder = source.recorder();
    let _installed = metrics::set_default_local_recorder(&recorder);
    let (sender, delivered) = mpsc::channel::<String>();
    let sink = sink_fn("test", move |event: Arc<Event>| {
        counter!("requests").increment(1);
        histogram!("sink.time").record(1);
        gauge!("sink.busy").set(0);
        let line = match &*event {
            Event::Metric(sample) => format!("{} {} {}", sample.name, sample.value(), sample.unit),
            Event::Issue(issue) => format!("{} {}", issue.state.as_str(), issue.key.resource()),
            other => format!("{other:?}"),
        };
        sender.send(line).unwrap();
        async { Ok(()) }
    });
    let queue = Threshold::builder("queue", Measure::value("queue", "{order}"), Rule::at_once(100.0)).build().unwrap();
    let integration = Integration::new("test", sink, Subscription::new([kind]));
    let router =
        Router::builder().with_clock(clock).with_detector(queue).with_integration(integration).build().unwrap();
    let handle = router.handle();
    let running = tokio::spawn(router.run());
    source.forward(&handle, program).await;
    handle.stop();
    assert!(running.await.unwrap().unwrap().is_empty());
    delivered.try_iter().collect()
}

#[tokio::test(start_paused = true)]
async fn an_infinity_opens_an_issue() {
    let program = async { gauge!("queue").set(f64::INFINITY) };
    assert_eq!(run(EventKind::Issue, 10, program).await, ["open cluster shop"]);
}

#[tokio::test(start_paused = true)]
async fn each_set_of_labels_has_its_own_issue() {
    let program = async {
        gauge!("queue", "name" => "a").set(100);
        gauge!("queue", "name" => "b").set(101);
        wait(15).await;
        gauge!("queue", "name" => "a").increment(1);
        wait(10).await;
        gauge!("queue", "name" => "b").decrement(2);
    };
    let expected = ["open name=b on cluster shop", "open name=a on cluster shop", "closed name=b on cluster shop"];
    assert_eq!(run(EventKind::Issue, 10, program).await, expected);
}

#[tokio::test(start_paused = true)]
async fn a_flush_in_the_millisecond_of_a_sample_reaches_the_detector() {
    let program = async {
        gauge!("queue").set(1);
        wait(10).await;
        tokio::task::yield_now().await;
        gauge!("queue").set(101);
    };
    assert_eq!(run(EventKind::Issue, 10, program).await, ["open cluster shop"]);
}

#[tokio::test(start_paused = true)]
async fn a_counter_has_a_total_and_a_rate() {
    let program = async {
        counter!("sent").absolute(1_000);
        counter!("sent").increment(50);
        describe_counter!("sent", Unit::Bytes, "");
        wait(25).await;
        counter!("sent").absolute(3);
        counter!("sent").increment(1);
    };
    let expected = ["sent 1050 By", "sent.rate 5 By/s", "sent 1050 By", "sent.rate 0 By/s", "sent 1051 By"];
    assert_eq!(run(EventKind::Metric, 10, program).await, expected);
}

#[tokio::test(start_paused = true)]
async fn a_histogram_summarises_each_interval() {
    let program = async {
        describe_histogram!("t", Unit::Milliseconds, "");
        for value in [30.0, f64::NAN, 10.0] {
            histogram!("t").record(value);
        }
        wait(25).await;
        histogram!("t").record(2);
    };
    let expected = [
        "t.count 2 1, t.sum 40 ms, t.mean 20 ms, t.max 30 ms",
        "t.count 2 1, t.sum 40 ms",
        "t.count 3 1, t.sum 42 ms, t.mean 2 ms, t.max 2 ms",
    ];
    assert_eq!(run(EventKind::Metric, 10, program).await.join(", "), expected.join(", "));
}

#[tokio::test(start_paused = true)]
async fn the_updates_of_a_sink_are_not_sent() {
    let program = async {
        counter!("requests").increment(0);
        wait(125).await;
    };
    let mut samples = run(EventKind::Metric, 10, program).await;
    samples.sort();
    samples.dedup();
    assert_eq!(samples, ["requests 0 1", "requests.rate 0 1/s"]);
}

#[tokio::test(start_paused = true)]
async fn series_above_the_limit_are_rejected_and_counted() {
    let program = async {
        for name in ["a", "b", "c", "a"] {
            gauge!(name).increment(1);
        }
    };
    assert_eq!(run(EventKind::Metric, 1, program).await, ["a 2 1", "tidegate.metrics.rejected 2 1"]);
}

#[tokio::test(start_paused = true)]
async fn the_flush_ends_if_the_router_does_not_run() {
    let (source, router) = (Metrics::builder(shop()).build().unwrap(), Router::builder().build().unwrap());
    metrics::with_local_recorder(&source.recorder(), || gauge!("queue").set(1));
    let ended = tokio::time::timeout(Duration::from_secs(10), source.forward(&router.handle(), async { 7 })).await;
    assert_eq!(ended, Ok(7));
}

#[test]
fn invalid_settings_are_errors() {
    for builder in [Metrics::builder(shop()).with_interval(Duration::ZERO), Metrics::builder(shop()).with_max_series(0)]
    {
        assert_eq!(builder.build().unwrap_err().kind(), MetricsErrorKind::OutOfRange);
    }
}
