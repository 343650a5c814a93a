//! The logs and metrics of a fleet, sent to a distant service and to one that responds at once.

use std::time::Duration;

use crate::logs::fleet;
use crate::metrics::cloudwatch::CLOUDWATCH;
use crate::metrics::otlp::OTLP;
use crate::metrics::webhook::WEBHOOK;
use crate::report::{count, rounded, row, table};
use crate::{metrics, setting};

/// Returns the response time of a distant service.
pub(crate) fn delay() -> Duration {
    Duration::from_millis(setting("BENCH_DELAY_MS").unwrap_or(100) as u64)
}

/// Runs `latency`.
pub(crate) async fn compare() {
    let delayed = format!("response after {} ms", delay().as_millis());
    table("Lines or samples delivered each second:", &["sink", "immediate response", &delayed]);
    let name = format!("CloudWatch Logs, {} nodes", fleet::NODES);
    row(&[&name, &rounded(fleet::rate(Duration::ZERO).await), &rounded(fleet::rate(delay()).await)]);
    let clusters = setting("BENCH_CLUSTERS").unwrap_or(1_000);
    // The webhook sends one request at a time.
    let workloads = [
        ("CloudWatch metrics", CLOUDWATCH, clusters),
        ("OTLP metrics", OTLP, clusters),
        ("Webhook metrics", WEBHOOK, clusters.min(100)),
    ];
    for (name, destination, clusters) in workloads {
        let floor = metrics::rate(clusters, destination, Duration::ZERO).await;
        let rate = metrics::rate(clusters, destination, delay()).await;
        row(&[&format!("{name}, {} clusters", count(clusters)), &rounded(floor), &rounded(rate)]);
    }
}
