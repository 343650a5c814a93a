use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use metrics::Recorder;
use tidegate_base::{Clock, SystemClock};
use tidegate_event::{Resource, Sample};
use tidegate_router::Handle;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::registry::Registry;
use crate::{MetricsError, MetricsErrorKind};

/// The longest wait for the router, so that a failing store stops neither the detectors nor the shutdown.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(5);

/// The settings of [`Metrics`].
#[must_use]
pub struct MetricsBuilder {
    resource: Resource,
    interval: Duration,
    max_series: usize,
    clock: Box<dyn Clock>,
}

impl MetricsBuilder {
    /// Sets the time between samples. Default: 10 s.
    pub fn with_interval(mut self, interval: Duration) -> Self {
        self.interval = interval;
        self
    }

    /// Sets the maximum number of series: combinations of a name and labels. Default: 10,000.
    pub fn with_max_series(mut self, max: usize) -> Self {
        self.max_series = max;
        self
    }

    /// Sets the clock. Default: the system clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Box::new(clock);
        self
    }

    /// Creates the source.
    ///
    /// # Errors
    /// If the interval is below 10 ms, or the maximum number of series is 0.
    pub fn build(self) -> Result<Metrics, MetricsError> {
        if self.interval < Duration::from_millis(10) {
            let context = format!("interval is {:?}; it must be at least 10 ms", self.interval);
            return Err(MetricsError::new(MetricsErrorKind::OutOfRange, context));
        }
        if self.max_series == 0 {
            return Err(MetricsError::new(MetricsErrorKind::OutOfRange, "max_series is 0; it must be at least 1"));
        }
        let registry = Arc::new(Registry::new(self.resource.clone(), self.max_series));
        Ok(Metrics {
            registry,
            sampled_at: self.clock.system_time(),
            interval_start: self.clock.steady_time(),
            settings: self,
        })
    }
}

impl fmt::Debug for MetricsBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MetricsBuilder").field("resource", &self.resource).finish_non_exhaustive()
    }
}

/// The metrics of a program, sampled for a router.
#[derive(Debug)]
#[must_use = "samples reach the router only during `forward`"]
pub struct Metrics {
    settings: MetricsBuilder,
    registry: Arc<Registry>,
    sampled_at: DateTime<Utc>,
    /// The steady time of the last samples, for rates.
    interval_start: DateTime<Utc>,
}

impl Metrics {
    /// Returns a builder. `resource` names the program in samples and issues.
    pub fn builder(resource: Resource) -> MetricsBuilder {
        let clock: Box<dyn Clock> = Box::new(SystemClock::new());
        MetricsBuilder { resource, interval: Duration::from_secs(10), max_series: 10_000, clock }
    }

    /// Returns the recorder, for [`metrics::set_global_recorder`]. It never waits for the router.
    pub fn recorder(&self) -> impl Recorder + Send + Sync + use<> {
        Arc::clone(&self.registry)
    }

    /// Runs `program` and forwards samples meanwhile. Then flushes the last values and returns the output of `program`.
    ///
    /// Stop the router after this call. If it has stopped earlier or its store fails, the flush ends within 10 s and logs a
    /// warning. If this future is dropped, the flush runs in the background. Needs a tokio runtime with time enabled.
    pub async fn forward<T>(mut self, router: &Handle, program: impl Future<Output = T>) -> T {
        let (running, mut ended) = oneshot::channel::<()>();
        let router: Handle = router.clone();
        let task = tokio::spawn(async move {
            while timeout(self.settings.interval, &mut ended).await.is_err() {
                self.publish(&router, true).await;
            }
            // A rate over a part of an interval could open or close an issue by chance.
            self.publish(&router, false).await;
        });
        let output: T = program.await;
        drop(running);
        if let Err(error) = task.await {
            tracing::warn!(%error, "cannot flush the metrics");
        }
        output
    }

    async fn publish(&mut self, router: &Handle, has_rates: bool) {
        // Detectors ignore a second sample in the same millisecond.
        let earliest = self.sampled_at.checked_add_signed(TimeDelta::milliseconds(1)).unwrap_or(self.sampled_at);
        let (now, steady) = (self.settings.clock.system_time(), self.settings.clock.steady_time());
        let is_set_back: bool = earliest - now > TimeDelta::seconds(1);
        let at: DateTime<Utc> = if is_set_back { now } else { now.max(earliest) };
        let seconds: f64 = (steady - self.interval_start).max(TimeDelta::milliseconds(1)).as_seconds_f64();
        (self.sampled_at, self.interval_start) = (at, steady);
        let samples: Vec<Sample> = self.registry.sample(at, has_rates.then_some(seconds));
        let count: usize = samples.len();
        if count == 0 {
            return;
        }
        match timeout(PUBLISH_TIMEOUT, router.publish(samples)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(count, %error, "samples are lost; stop the router after `forward`"),
            Err(_) => tracing::warn!(count, "the router has not stored samples in time; they may be lost"),
        }
    }
}
