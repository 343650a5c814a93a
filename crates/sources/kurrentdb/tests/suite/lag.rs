//! The lag of consumers, over gRPC with TLS. By default, a round takes half a second.

mod applications;

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::BoxStream;
use tidegate_detect::internal::LagNote;
use tidegate_detect::{Lag, LagReading};
use tidegate_event::{Cursor, Event, Labels, Signal};
use tidegate_source::{Intake, Source, SourceError};
use tidegate_source_kurrentdb::{Checkpoint, CheckpointStore, Consumer, KurrentDb, KurrentDbBuilder};
use tidegate_testkit::kurrentdb::streams::Streams;
use tidegate_testkit::kurrentdb::{Cluster, Nodes};
use tidegate_testkit::server::{Server, text};

const UNMATCHED: &str = "no event is known to match its prefixes";
const PACE: f64 = 30.0;

struct Setup {
    cluster: Cluster,
    source: KurrentDb,
    intakes: BoxStream<'static, Result<Intake, SourceError>>,
    cursor: Option<Cursor>,
    /// The last round, by name.
    readings: Vec<LagReading>,
    nodes: (Nodes, tempfile::NamedTempFile),
}

impl Setup {
    async fn new(consumers: impl IntoIterator<Item = Consumer>, fill: impl FnOnce(&mut Streams)) -> Self {
        Self::with_pace(PACE, consumers, fill).await
    }

    async fn with_pace(
        pace: f64,
        consumers: impl IntoIterator<Item = Consumer>,
        fill: impl FnOnce(&mut Streams),
    ) -> Self {
        let cluster = Cluster::builder().with_credentials("monitor", "changeit").with_write_rate(0.0).build();
        cluster.advance(Duration::from_secs(5));
        cluster.streams(fill);
        let nodes = cluster.serve_tls().unwrap();
        let ca = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&ca, nodes.ca_pem()).unwrap();
        let source = source(&nodes, &ca, pace, consumers);
        Self {
            cluster,
            intakes: source.open(None).await.unwrap(),
            source,
            cursor: None,
            readings: Vec::new(),
            nodes: (nodes, ca),
        }
    }

    /// Continues from the cursor with other settings.
    async fn edit(&mut self, consumers: impl IntoIterator<Item = Consumer>) {
        self.source = source(&self.nodes.0, &self.nodes.1, PACE, consumers);
        self.intakes = self.source.open(self.cursor.clone()).await.unwrap();
    }

    /// Returns the waiting event of each consumer, or else its state, by name.
    async fn round(&mut self) -> Vec<String> {
        let mut lags = BTreeMap::new();
        while lags.is_empty() {
            let intake = self.intakes.next().await.unwrap().unwrap();
            assert!(!format!("{:?} {:?}", intake.signals, intake.cursor).contains("SECRET"));
            self.cursor = intake.cursor.or(self.cursor.take());
            for signal in &intake.signals {
                if let Signal::Event(Event::Metric(sample)) = signal {
                    lags.extend(LagReading::from_sample(sample).map(|reading| (reading.name.clone(), reading)));
                }
            }
        }
        self.readings = lags.into_values().collect();
        let describe = |reading: &LagReading| match &reading.lag {
            Lag::Behind { event, .. } => event.to_string(),
            _ => reading.to_string(),
        };
        self.readings.iter().map(describe).collect()
    }

    async fn expect(&mut self, expected: &[&str]) {
        for _ in 0..120 {
            if self.round().await == expected {
                break;
            }
        }
        assert_eq!(self.round().await, expected);
    }
}

fn source(
    nodes: &Nodes,
    ca: &tempfile::NamedTempFile,
    pace: f64,
    consumers: impl IntoIterator<Item = Consumer>,
) -> KurrentDb {
    let password = tidegate_base::Secret::literal("changeit");
    let builder = KurrentDb::builder("orders").with_nodes(nodes.urls()).with_ca_file(ca.path());
    let builder = builder.with_credentials("monitor", password).without_metrics().with_pace(pace);
    consumers.into_iter().fold(builder, KurrentDbBuilder::with_consumer).build().unwrap()
}

fn consumer(name: &str, stream: &str) -> Consumer {
    Consumer::new(name, stream, Checkpoint::stream(format!("checkpoint_{name}"), "position"))
}

#[tokio::test]
async fn only_relevant_events_of_the_log_are_lag() {
    let consumers = [
        consumer("a", "$all"),
        consumer("b", "$all").with_stream_prefixes(["order-"]),
        consumer("c", "$all").with_type_prefixes(["Paid"]),
        consumer("d", "$all").with_stream_prefixes(["order-"]).with_checkpoint_every(3),
    ];
    let mut setup = Setup::new(consumers, |streams| {
        let handled = streams.append("order-1", "Placed", "SECRET");
        for name in ["a", "b", "c", "d", "unconfigured"] {
            streams.save_checkpoint(name, Some(handled));
        }
        streams.append("order-2", "$streamDeleted", "");
        streams.append("$projections-totals-result", "Result", "SECRET");
    })
    .await;
    setup.expect(&["up to date", "up to date", UNMATCHED, "up to date"]).await;
    assert!(!setup.cluster.streams(|streams| streams.calls.clone()).contains_key(&setup.cluster.leaders()[0]));
    setup.cluster.streams(|streams| {
        streams.append("mail-1", "Sent", "SECRET");
        streams.append("order-1", "Changed", "SECRET");
        streams.append("order-1", "Paid", "SECRET");
    });
    setup.expect(&["0@mail-1", "1@order-1", "2@order-1", "up to date"]).await;
    setup.cluster.streams(|streams| {
        let last = streams.append("order-1", "Sent", "SECRET");
        streams.save_checkpoint("a", Some(last));
        streams.save_checkpoint("b", None);
        streams.save_checkpoint("c", Some(1 << 50));
    });
    setup.expect(&["up to date", "0@order-1", "checkpoint beyond the end", "3@order-1"]).await;
}

#[tokio::test]
async fn expired_and_deleted_events_of_a_stream_are_no_lag() {
    let consumers = [consumer("a", "order-1"), consumer("b", "$ce-order"), consumer("c", "order-1")];
    let mut setup = Setup::new(consumers, |streams| {
        for revision in 0..50 {
            streams.append("order-1", "Changed", "SECRET");
            streams.append("$ce-order", "$>", format!("{revision}@order-1"));
        }
        for (name, revision) in [("a", 3), ("b", 3), ("c", 50)] {
            streams.save_checkpoint(name, Some(revision));
        }
    })
    .await;
    setup.expect(&["4@order-1", "4@order-1", "checkpoint beyond the end"]).await;
    setup.cluster.streams(|streams| streams.expire("order-1", 40));
    setup.expect(&["40@order-1", "40@order-1", "checkpoint beyond the end"]).await;
    setup.cluster.streams(|streams| streams.expire("order-1", 50));
    setup.expect(&["up to date", "up to date", "checkpoint beyond the end"]).await;
}

#[tokio::test]
async fn idle_consumers_share_one_scan_that_survives_a_restart() {
    const EVENTS: usize = 100_000;
    let names = ["a", "b", "c"];
    let mut setup = Setup::with_pace(
        3.0,
        names.map(|name| consumer(name, "$all").with_stream_prefixes([format!("{name}-")])),
        |streams| {
            for name in names {
                let handled = streams.append(&format!("{name}-1"), "Changed", "");
                streams.save_checkpoint(name, Some(handled));
            }
            streams.page_time = Duration::from_millis(10);
            for _ in 0..EVENTS {
                streams.append("order-1", "Changed", "");
            }
        },
    )
    .await;
    assert!(setup.round().await[0].contains("% of the log scanned"));
    setup.expect(&["up to date"; 3]).await;
    let scanned = setup.cluster.streams(|streams| std::mem::take(&mut streams.scanned));
    // Each interruption repeats a window or two.
    assert!((EVENTS..2 * EVENTS).contains(&scanned), "{scanned}");
    setup.intakes = setup.source.open(setup.cursor.clone()).await.unwrap();
    setup.cluster.streams(|streams| streams.append("b-1", "Changed", ""));
    assert_eq!(setup.round().await, ["up to date", "1@b-1", "up to date"]);
    assert_eq!(setup.cluster.streams(|streams| streams.scanned), 1);
}

#[tokio::test]
async fn busy_consumers_share_the_scan_of_new_events() {
    let names: Vec<String> = (10..40).map(|number| format!("team{number}")).collect();
    let work = |streams: &mut Streams| {
        for name in &names {
            let handled = streams.append(&format!("{name}-1"), "Changed", "");
            streams.save_checkpoint(name, Some(handled));
        }
        for _ in 0..1_000 {
            streams.append("order-1", "Changed", "");
        }
    };
    let consumers = names.iter().map(|name| consumer(name, "$all").with_stream_prefixes([format!("{name}-")]));
    let mut setup = Setup::with_pace(10.0, consumers, work).await;
    setup.expect(&["up to date"; 30]).await;
    setup.cluster.streams(|streams| {
        work(streams);
        streams.scanned = 0;
    });
    setup.expect(&["up to date"; 30]).await;
    let scanned = setup.cluster.streams(|streams| streams.scanned);
    assert!((1_000..3_000).contains(&scanned), "{scanned}");
}

#[tokio::test]
async fn restore_restarts_the_scan_and_reveals_lost_checkpoints() {
    static POSITION: AtomicU64 = AtomicU64::new(0);
    static REVISION: AtomicU64 = AtomicU64::new(1);
    let consumers = [
        consumer("a", "$all").with_type_prefixes(["Refunded"]),
        Consumer::new("b", "$all", Checkpoint::custom(InMemory(&POSITION))),
        Consumer::new("c", "mail-1", Checkpoint::custom(InMemory(&REVISION))),
    ];
    let mut backup = 0;
    let mut setup = Setup::new(consumers, |streams| {
        let handled = streams.append("order-1", "Refunded", "");
        streams.save_checkpoint("a", Some(handled));
        backup = streams.append("order-1", "Closed", "");
        streams.append("mail-1", "Sent", "odd");
        POSITION.store(streams.append("mail-1", "Sent", ""), Ordering::Relaxed);
    })
    .await;
    setup.expect(&["up to date"; 3]).await;
    setup.cluster.streams(|streams| {
        streams.restore(backup);
        for event_type in ["Refunded", "Placed", "Placed", "Placed"] {
            streams.append("order-2", event_type, "");
        }
    });
    setup.expect(&["0@order-2", "checkpoint no longer valid", "checkpoint no longer valid"]).await;
    setup.intakes = setup.source.open(setup.cursor.clone()).await.unwrap();
    setup.expect(&["0@order-2", "checkpoint no longer valid", "checkpoint no longer valid"]).await;
}

#[tokio::test]
async fn gauge_of_zero_counts_only_new_events_also_after_a_restart() {
    let metrics = Server::start(|_| text(200, "position 0\n")).await;
    let metric = Checkpoint::metric(tidegate_base::Secret::literal(metrics.url()), "position", Labels::default());
    let consumers = [Consumer::new("a", "$all", metric.clone()), Consumer::new("b", "order-1", metric)];
    let mut setup = Setup::new(consumers, |streams| {
        streams.append("order-1", "Placed", "");
        streams.append("order-1", "Paid", "");
    })
    .await;
    setup.expect(&["lag unknown, checkpoint never read"; 2]).await;
    setup.cluster.streams(|streams| streams.append("order-1", "Sent", ""));
    setup.expect(&["2@order-1"; 2]).await;
    setup.intakes = setup.source.open(setup.cursor.clone()).await.unwrap();
    setup.expect(&["2@order-1"; 2]).await;
}

#[tokio::test]
async fn business_stream_may_be_named_like_a_checkpoint() {
    let consumers =
        [consumer("a", "checkpoint_gate-1"), consumer("b", "$all").with_stream_prefixes(["checkpoint_gate-"])];
    let mut setup = Setup::new(consumers, |streams| {
        streams.save_checkpoint("a", None);
        streams.save_checkpoint("b", None);
        streams.append("checkpoint_gate-1", "Passed", "");
    })
    .await;
    setup.expect(&["0@checkpoint_gate-1"; 2]).await;
}

struct InMemory(&'static AtomicU64);

#[async_trait::async_trait]
impl CheckpointStore for InMemory {
    async fn position(&self) -> Result<Option<u64>, Box<dyn Error + Send + Sync>> {
        Ok(Some(self.0.load(Ordering::Relaxed)))
    }
}

/// A consumer that has handled no event, with a store that is slower than a round waits.
struct Unstarted;

#[async_trait::async_trait]
impl CheckpointStore for Unstarted {
    async fn position(&self) -> Result<Option<u64>, Box<dyn Error + Send + Sync>> {
        tokio::time::sleep(Duration::from_millis(1_200)).await;
        Ok(None)
    }
}

#[tokio::test]
async fn checkpoint_before_the_first_event_is_read_in_the_first_round() {
    let mut setup = Setup::new([Consumer::new("a", "$all", Checkpoint::custom(Unstarted))], |streams| {
        streams.append("order-1", "Placed", "");
    })
    .await;
    assert_eq!(setup.round().await, ["0@order-1"]);
    assert!(setup.readings[0].age().is_some());
    let found = setup.source.inspect().await.found.join("\n");
    assert!(
        found.contains("a: checkpoint at the start; next event 0@order-1") && found.contains("no event handled yet"),
        "{found}"
    );
}

struct Hanging;

#[async_trait::async_trait]
impl CheckpointStore for Hanging {
    async fn position(&self) -> Result<Option<u64>, Box<dyn Error + Send + Sync>> {
        std::future::pending().await
    }
}

#[tokio::test]
async fn huge_event_and_hanging_store_hide_nothing() {
    let metrics = Server::start(|_| text(200, "position{app=\"x\"} 9\nposition{app=\"y\"} 1e0\n")).await;
    let metric = Checkpoint::metric(
        tidegate_base::Secret::literal(metrics.url()),
        "position",
        [("app", "y")].into_iter().collect(),
    );
    let consumers = [
        consumer("a", "$all"),
        Consumer::new("b", "order-1", metric),
        Consumer::new("c", "$all", Checkpoint::custom(Hanging)),
    ];
    let mut setup = Setup::new(consumers, |streams| {
        streams.append("order-1", "Placed", "");
        let handled = streams.append("order-1", "Paid", "");
        streams.save_checkpoint("a", Some(handled));
        streams.append("order-1", "Scanned", "SECRET  ".repeat(2 << 20));
    })
    .await;
    setup.expect(&["2@order-1", "2@order-1", "lag unknown, checkpoint never read"]).await;
}

#[tokio::test]
async fn failed_follower_is_replaced_and_an_outage_suspends_the_measurement() {
    let mut setup = Setup::new([consumer("a", "$all")], |streams| streams.save_checkpoint("a", None)).await;
    setup.expect(&["up to date"]).await;
    for expected in ["up to date", "lag unknown during the outage"] {
        let follower = (1..=3).find(|node| setup.cluster.state(*node).is_some() && setup.cluster.leaders() != [*node]);
        setup.cluster.kill(follower.unwrap());
        setup.cluster.advance(Duration::from_secs(20));
        setup.expect(&[expected]).await;
    }
}

#[tokio::test]
async fn probe_names_each_unreadable_consumer_with_its_fix() {
    let setup = Setup::new([consumer("a", "$all"), consumer("b", "orders"), consumer("c", "typo")], |streams| {
        streams.save_checkpoint("a", None);
        streams.save_checkpoint("c", Some(1));
        streams.set_readable("$all", false);
    })
    .await;
    let failures = setup.source.inspect().await.failures;
    let expected =
        ["ADMIN_CONNECTION_STRING '$all' 'monitor'`", "checkpoint_b has no event", "typo of consumer c does not exist"];
    assert_eq!(failures.len(), 3, "{failures:?}");
    assert!(failures.iter().zip(expected).all(|(failure, words)| failure.contains(words)), "{failures:?}");
}
