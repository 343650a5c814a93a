use std::time::Duration;

use tidegate_aws::AwsConnection;
use tidegate_base::setting::SettingError;
use tidegate_event::EventKind;
use tidegate_sink::{Keeps, Profile, SeriesPrice};

use crate::{CloudWatchMetrics, CloudWatchMetricsConfig, OnUnconfirmed};

/// The monthly list prices of custom metrics in us-east-1, in US dollars.
const PRICES: [(usize, f64); 4] = [(10_000, 0.30), (240_000, 0.10), (750_000, 0.05), (usize::MAX, 0.02)];
/// The most samples of a delivery. Samples of the same series and minute are combined, so large batches need fewer
/// requests.
const BATCH: usize = 10_000;
/// The most bytes of a batch in memory.
const BATCH_BYTES: usize = 4 * 1024 * 1024;
/// CloudWatch aggregates by the minute, and charges for each request.
const LINGER: Duration = Duration::from_mins(1);
/// One delivery of samples, and one of issues at the same time.
const CONCURRENCY: usize = 2;

/// Builds a [`CloudWatchMetrics`] sink in code, from a [`CloudWatchMetricsConfig`]. Defaults are listed there.
#[derive(Debug, Clone)]
pub struct CloudWatchMetricsBuilder {
    pub(crate) connection: AwsConnection,
    pub(crate) config: CloudWatchMetricsConfig,
    /// The limit for the requests of all deliveries together.
    pub(crate) concurrency: Option<u16>,
}

impl CloudWatchMetricsBuilder {
    /// Sets the namespace. Metrics of KurrentDB and of machines have `/KurrentDB` and `/host` appended.
    pub fn with_namespace(mut self, namespace: impl Into<String>) -> Self {
        self.config.namespace = Some(namespace.into());
        self
    }

    /// Sets the labels that become dimensions. Samples that differ only in other labels become values of one metric.
    pub fn with_labels<L: Into<String>>(mut self, labels: impl IntoIterator<Item = L>) -> Self {
        self.config.labels = Some(labels.into_iter().map(Into::into).collect());
        self
    }

    /// Sets the treatment of samples whose response was lost.
    pub fn with_on_unconfirmed(mut self, on_unconfirmed: OnUnconfirmed) -> Self {
        self.config.on_unconfirmed = Some(on_unconfirmed);
        self
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// [`Invalid`](tidegate_base::setting::SettingErrorKind::Invalid) if CloudWatch does not accept the namespace.
    pub fn build(self) -> Result<CloudWatchMetrics, SettingError> {
        let namespace = self.config.namespace()?;
        let profile = Profile::new(format!("cloudwatch-metrics:{}:{namespace}", self.connection.place()))
            .with_kinds([EventKind::Metric, EventKind::Issue].into())
            .for_log_service()
            .with_series_price(SeriesPrice { tiers: &PRICES, labels: self.config.labels.clone() })
            .with_batch(BATCH)
            .with_batch_bytes(BATCH_BYTES)
            .with_exact_rejections()
            .with_concurrency(CONCURRENCY)
            .with_linger(LINGER)
            .with_keeps(Keeps::Alerts);
        Ok(CloudWatchMetrics::new(profile, namespace, self))
    }
}
