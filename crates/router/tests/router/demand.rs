//! Sources may skip the metrics that nothing selects, and the router forwards the others completely.

use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use chrono::DateTime;
use futures::stream::{self, BoxStream, StreamExt as _};
use tidegate_detect::Inputs;
use tidegate_event::{Cursor, EventKind, Labels, Name, Resource, Sample, Signal};
use tidegate_router::{Integration, MetricSelection, Subscription};
use tidegate_sink::Profile;
use tidegate_source::{Intake, MetricDemand, Source, SourceError};

use crate::detector_inputs::Recorder;
use crate::mock_sink::MockSink;
use crate::world::{World, run, wait};

type Opened = Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError>;

/// Sends one intake, and keeps its demand.
#[derive(Default)]
struct Exporter {
    signals: Vec<Signal>,
    demand: OnceLock<MetricDemand>,
}

#[async_trait]
impl Source for Exporter {
    fn name(&self) -> &'static str {
        "exporter"
    }

    async fn open(&self, _: Option<Cursor>) -> Opened {
        Ok(stream::iter([Ok(Intake::new(self.signals.clone()))]).chain(stream::pending()).boxed())
    }

    async fn open_with_demand(&self, from: Option<Cursor>, demand: MetricDemand) -> Opened {
        self.demand.get_or_init(|| demand);
        self.open(from).await
    }
}

impl Exporter {
    fn needed(&self) -> String {
        ["a", "b", "c"].into_iter().filter(|name| self.demand.get().expect("open").includes(name)).collect()
    }
}

fn selecting(pattern: &str) -> Subscription {
    Subscription::new([EventKind::Metric]).with_metrics(MetricSelection::new([pattern]))
}

#[tokio::test(start_paused = true)]
async fn demand_follows_the_detectors_and_integrations() {
    let (world, exporter) = (World::new(), Arc::new(Exporter::default()));
    let builder = world
        .router_without_detector()
        .with_source(Arc::clone(&exporter))
        .with_detector(Recorder::new("rule", Inputs::none().with_metrics(["a"])))
        .with_detector(Recorder::new("gaps", Inputs::passive()))
        .with_integration(Integration::new("logs", MockSink::new("s3"), Subscription::new([EventKind::Log])));
    let router = run(builder).await;
    wait(1).await;
    assert_eq!(exporter.needed(), "a");
    let metrics = |pattern| Integration::new("metrics", MockSink::new("otlp"), selecting(pattern));
    router.handle.add(metrics("b")).await.expect("added");
    assert_eq!(exporter.needed(), "ab");
    router.handle.replace(metrics("c")).await.expect("replaced");
    assert_eq!(exporter.needed(), "ac");
    router.stop().await;

    let exporter = Arc::new(Exporter::default());
    let router = run(world.router_without_detector().with_source(Arc::clone(&exporter))).await;
    wait(1).await;
    assert_eq!(exporter.needed(), "abc", "the added integration can return");
    router.handle.add(metrics("c")).await.expect("added");
    assert_eq!(exporter.needed(), "c");
}

#[tokio::test(start_paused = true)]
async fn each_series_reaches_its_detectors_and_only_the_integrations_of_its_cluster() {
    let mut signals = Vec::new();
    for name in ["a", "b", "c"].map(Name::from) {
        // The largest number stands for an infinity, which only detectors receive.
        for (cluster, value) in [("x", 1.0), ("x", 2.0), ("y", 3.0), ("y", 4.0), ("y", f64::MAX), ("x", 5.0)] {
            let sample =
                Sample::new(name.clone(), Resource::new().with_cluster(cluster), value, "1", DateTime::UNIX_EPOCH);
            signals.push(sample.expect("finite").with_labels(Labels::from_iter([("id", value.to_string())])).into());
        }
    }
    for (inputs, expected) in [(Inputs::none().with_metrics(["a"]), 6), (Inputs::all(), 18)] {
        let (world, sink) = (World::new(), MockSink::with(Profile::new("otlp").with_batch(10)));
        let recorder = Recorder::new("rule", inputs);
        let builder = world
            .router_without_detector()
            .with_source(Exporter { signals: signals.clone(), ..Exporter::default() })
            .with_detector(recorder.clone())
            .with_integration(Integration::new("metrics", sink.clone(), selecting("b").with_clusters(["y"])));
        let router = run(builder).await;
        wait(1).await;
        router.stop().await;
        assert_eq!(recorder.received.lock().expect("no panic").len(), expected);
        assert_eq!(sink.accepted().len(), 2);
    }
}
