//! Sends the alerts, logs and metrics of a KurrentDB cluster to Slack, Opsgenie and CloudWatch. See `README.md`.

mod settings;
mod simulation;

use tidegate::EventKind::{Issue, Log, Metric, Notification};
use tidegate::base::{Clock, SystemClock};
use tidegate::detect::{ClusterConsensus, Threshold};
use tidegate::event::ControlPlaneEvent;
use tidegate::router::MetricSelection;
use tidegate::{Detector, Integration, Router, Subscription};

use crate::settings::Settings;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    // `tidegate::all_detectors()` adds stalled subscriptions, replication lag and more.
    let detectors: Vec<Box<dyn Detector>> = vec![
        Box::new(Threshold::core_load().build()?),
        Box::new(Threshold::memory_usage().build()?),
        Box::new(Threshold::disk_usage().build()?),
        Box::new(ClusterConsensus::builder().build()?),
        Box::new(ClusterConsensus::availability().build()?), // an outage is one critical alert
        Box::new(Threshold::not_measured().build()?),        // the first three have no data
    ];
    let Some(path) = std::env::args().nth(1) else { return simulation::run(detectors).await };
    let Settings { state_dir, cluster, slack, opsgenie, logs, metrics } = Settings::read(&path)?;
    tracing_subscriber::fmt().init();

    let nodes = cluster.source()?;
    // CloudWatch charges for each series.
    let essential = Subscription::new([Metric]).with_metrics(MetricSelection::new(["essential"]));
    let router = Router::builder()
        .with_polled_source(nodes.clone(), nodes.resources())
        .with_source(cluster.log()?)
        .with_detectors(detectors)
        .with_integration(Integration::new("slack", slack.build_sink()?, Subscription::new([Issue, Notification])))
        .with_integration(Integration::new("opsgenie", opsgenie.build_sink()?, Subscription::new([Issue])))
        .with_integration(Integration::new("logs", logs.build_sink()?, Subscription::new([Log])))
        .with_integration(Integration::new("metrics", metrics.build_sink()?, essential));
    let router = router.with_state_dir(state_dir).await?.build()?;
    let handle = router.handle();
    let running = tokio::spawn(router.run());

    // Your control plane reports a failed job like this. The router sends each ID once, and closes that cluster's issues.
    let message = "Cluster instances failed to provision: no capacity in eu-west-1a";
    let now = SystemClock::new().now();
    handle.publish(ControlPlaneEvent::notify_and_stop_monitoring("job-1", "example", message, now)).await?;

    tokio::spawn(async move { tokio::signal::ctrl_c().await.map(|()| handle.stop()) });
    Ok(running.await??.into_result()?)
}
