//! The run without settings: a simulated cluster, and the console instead of the services.

use std::time::Duration;

use tidegate::simulated::Cluster;
use tidegate::sinks::console::{Console, Screen};
use tidegate::{Detector, EventKind, Integration, Router, Subscription};

pub(crate) async fn run(detectors: Vec<Box<dyn Detector>>) -> crate::programs::monitor::Result {
    let cluster = Cluster::builder().build()?;
    println!("Monitoring a simulated cluster for about 40 s. For a real one, pass a settings file.\n");
    let alerts = Subscription::new([EventKind::Issue, EventKind::Notification]);
    let router = Router::builder()
        .with_source_watching(cluster.clone(), cluster.resources())
        .with_detectors(cluster.accelerate_all(detectors))
        .with_integration(Integration::new("console", Console::new(Screen::standard()?), alerts))
        .build()?;
    let handle = router.handle();
    let running = tokio::spawn(router.run());
    while !cluster.progress().now().is_some_and(|moment| moment.is_over()) && !running.is_finished() {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    handle.stop();
    Ok(running.await??.into_result()?)
}
