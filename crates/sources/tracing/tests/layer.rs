//! The layer with a real router.

use std::error::Error;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use serde_json::{Value, json};
use tidegate_event::{Event, EventKind, IssueEvent, LogFlag, LogLevel, LogRecord, Resource};
use tidegate_router::{Integration, Router, Subscription};
use tidegate_sink::sink_fn;
use tidegate_source_tracing::{IssueRule, Tracing, TracingBuilder, TracingErrorKind};
use tidegate_store::{MemoryLog, MemoryState};
use tidegate_testkit::TokioClock;
use tracing::{Level, error, info, warn};
use tracing_subscriber::prelude::*;

fn shop() -> Resource {
    Resource::new().with_cluster("shop")
}

async fn wait(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

fn builder() -> TracingBuilder {
    Tracing::builder(shop())
}

/// The stores, the clock and the delivered events, which outlive a router.
struct World {
    clock: TokioClock,
    stores: (Arc<MemoryLog>, Arc<MemoryState>),
    logs: Vec<LogRecord>,
    issues: Vec<IssueEvent>,
}

impl World {
    fn new() -> Self {
        Self { clock: TokioClock::new(), stores: Default::default(), logs: Vec::new(), issues: Vec::new() }
    }

    /// Runs `program` with one rule, and a sink that logs errors.
    async fn run(mut self, builder: TracingBuilder, program: impl Future<Output = ()>) -> Self {
        let source = builder.with_clock(self.clock).with_ignored_target("worker").build().unwrap();
        let _installed = tracing_subscriber::registry().with(source.layer()).set_default();
        let (sender, delivered) = mpsc::channel::<Arc<Event>>();
        let sink = sink_fn("test", move |event| {
            sender.send(event).unwrap();
            async {
                wait(1).await;
                error!("in the sink");
                tokio::spawn(async {
                    error!(target: "hyper::proto", "in a connection");
                    error!(target: "log", { log.target = "rustls::conn" }, "from the log crate");
                    error!(target: "worker::send", "in a task of the sink");
                });
                Ok(())
            }
        });
        let rule = IssueRule::new("payments-fail", "Payments fail").with_target("pay").with_field("status", "503");
        let router = Router::builder()
            .with_clock(self.clock)
            .with_storage(self.stores.0.clone(), self.stores.1.clone())
            .with_detector(source.detector(rule.with_quiet_period(Duration::from_mins(1))).unwrap())
            .with_integration(Integration::new("test", sink, Subscription::new([EventKind::Log, EventKind::Issue])))
            .build()
            .unwrap();
        let handle = router.handle();
        let running = tokio::spawn(router.run());
        source.forward(&handle, program).await;
        handle.stop();
        drop(running.await.unwrap().unwrap());
        for event in delivered.try_iter() {
            match &*event {
                Event::Log(record) => self.logs.push(LogRecord::clone(record)),
                Event::Issue(issue) => self.issues.push(IssueEvent::clone(issue)),
                other => panic!("{other:?}"),
            }
        }
        self
    }

    fn seconds_open(&self) -> i64 {
        let [open, closed] = &self.issues[..] else { panic!("{:?}", self.issues) };
        assert!(closed.is_closed() && closed.episode == open.episode);
        (closed.at - open.at).num_seconds()
    }
}

fn fail_payment() {
    error!(target: "pay::bank", status = 503, "No response.");
}

#[tokio::test(start_paused = true)]
async fn the_last_error_is_flushed_with_its_fields() {
    #[derive(Debug, thiserror::Error)]
    #[error("cannot pay")]
    struct Failure(#[source] std::io::Error);

    let program = async {
        warn!("below the level");
        let error: &dyn Error = &Failure(std::io::Error::other("timeout"));
        error!(target: "shop", id = 7_u64, sum = 1.5, paid = false, items = ?[1], error, "{}", "€".repeat(2_000));
    };
    let world = World::new().run(builder(), program).await;
    let [record] = &world.logs[..] else { panic!("{:?}", world.logs) };
    assert_eq!((&record.resource, record.level), (&shop(), Some(LogLevel::Error)));
    assert_eq!((&record.message, &record.flags), (&"€".repeat(1_365), &[LogFlag::Truncated].into()));
    let fields = json!({
        "tracing.target": "shop", "id": 7, "sum": 1.5, "paid": false, "items": "[1]", "error": "cannot pay: timeout",
    });
    assert_eq!(Value::from(record.fields.to_map()), fields);
}

#[tokio::test(start_paused = true)]
async fn a_rule_requires_target_level_and_field() {
    let program = async {
        error!(target: "payroll", status = 503);
        warn!(target: "pay", status = 503);
        error!(target: "pay", status = 404);
        error!(target: "pay", "no status");
    };
    let world = World::new().run(builder().with_level(Level::WARN), program).await;
    assert_eq!((world.logs.len(), world.issues.len()), (4, 0));
}

#[tokio::test(start_paused = true)]
async fn an_issue_closes_a_quiet_period_after_the_last_match() {
    let program = async {
        fail_payment();
        wait(30).await;
        fail_payment();
        wait(100).await;
    };
    let world = World::new().run(builder(), program).await;
    assert_eq!(world.issues[0].cause, "No response. status=503");
    assert!((90..=91).contains(&world.seconds_open()));
}

#[tokio::test(start_paused = true)]
async fn an_issue_closes_after_a_restart_even_on_another_node() {
    for resource in [shop(), shop().with_node("new")] {
        let world = World::new().run(builder(), async { fail_payment() }).await;
        wait(1_000).await;
        assert!(world.run(Tracing::builder(resource), wait(70)).await.seconds_open() >= 1_060);
    }
}

#[tokio::test(start_paused = true)]
async fn a_restart_pauses_the_quiet_period() {
    let program = async {
        fail_payment();
        wait(40).await;
    };
    let world = World::new().run(builder(), program).await;
    wait(1_000).await;
    assert!((1_060..=1_063).contains(&world.run(builder(), wait(30)).await.seconds_open()));
}

#[tokio::test(start_paused = true)]
async fn drops_are_reported_and_restart_the_quiet_period() {
    let program = async {
        fail_payment();
        wait(30).await;
        (0..10).for_each(|number| error!(number));
        wait(100).await;
    };
    let world = World::new().run(builder().with_capacity(2), program).await;
    let dropped: Vec<Option<Value>> = world.logs.iter().map(|record| record.fields.get("dropped")).collect();
    assert_eq!(dropped, [None, None, None, Some(json!(8))]);
    assert!((90..=91).contains(&world.seconds_open()));
}

#[tokio::test(start_paused = true)]
async fn the_router_and_its_sinks_cause_no_records() {
    let program = async {
        fail_payment();
        tokio::time::sleep(Duration::from_millis(500)).await;
        info!(target: "tidegate_demo", "during a delivery");
        wait(100).await;
    };
    let world = World::new().run(builder().with_level(Level::TRACE), program).await;
    let messages: Vec<&str> = world.logs.iter().map(|record| &*record.message).collect();
    assert_eq!(messages, ["No response.", "during a delivery"]);
}

#[tokio::test(start_paused = true)]
async fn the_flush_ends_if_the_router_does_not_run() {
    let (source, router) = (builder().build().unwrap(), Router::builder().build().unwrap());
    let _installed = tracing_subscriber::registry().with(source.layer()).set_default();
    fail_payment();
    let ended = tokio::time::timeout(Duration::from_secs(10), source.forward(&router.handle(), async { 7 })).await;
    assert_eq!(ended, Ok(7));
}

#[test]
fn invalid_settings_are_errors() {
    for capacity in [0, usize::MAX] {
        assert_eq!(builder().with_capacity(capacity).build().unwrap_err().kind(), TracingErrorKind::OutOfRange);
    }
    let kind = |rule: IssueRule| builder().build().unwrap().detector(rule).err().map(|error| error.kind());
    let rule = || IssueRule::new("errors", "Errors");
    assert_eq!(kind(rule().with_quiet_period(Duration::ZERO)), Some(TracingErrorKind::OutOfRange));
    assert_eq!(kind(rule().with_level(Level::WARN)), Some(TracingErrorKind::UnreachableRule));
    assert_eq!(kind(rule().with_target("hyper")), Some(TracingErrorKind::UnreachableRule));
}
