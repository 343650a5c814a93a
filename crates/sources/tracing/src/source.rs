use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde_json::Value;
use tidegate_base::{Clock, SystemClock};
use tidegate_detect::Detector;
use tidegate_event::{Fields, LogLevel, LogRecord, Resource};
use tidegate_router::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tracing::{Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::registry::LookupSpan;

use crate::layer::{OWN_TARGET, QueueLayer, TARGET_FIELD};
use crate::rule::RuleDetector;
use crate::{IssueRule, TracingError, TracingErrorKind};

const INTERVAL: Duration = Duration::from_millis(100);
/// The longest wait for the router, so that a failing store stops neither the rules nor the shutdown.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_CAPACITY: usize = 1_000_000;

/// The settings of [`Tracing`].
#[must_use]
pub struct TracingBuilder {
    pub(crate) resource: Resource,
    pub(crate) level: Level,
    pub(crate) ignored: Vec<String>,
    pub(crate) clock: Box<dyn Clock>,
    capacity: usize,
}

impl TracingBuilder {
    /// Sets the least severe level that is forwarded. Other layers are not affected. Default: error.
    pub fn with_level(mut self, level: Level) -> Self {
        self.level = level;
        self
    }

    /// Skips the events of a target and its submodules. Call it once for each target.
    pub fn with_ignored_target(mut self, target: impl Into<String>) -> Self {
        self.ignored.push(target.into());
        self
    }

    /// Sets the number of events in the queue, which is emptied every 0.1 s. Default: 4,096.
    pub fn with_capacity(mut self, capacity: usize) -> Self {
        self.capacity = capacity;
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
    /// If the capacity is 0 or above 1,000,000.
    pub fn build(self) -> Result<Tracing, TracingError> {
        if !(1..=MAX_CAPACITY).contains(&self.capacity) {
            let context = format!("capacity is {}; it must be from 1 to {MAX_CAPACITY}", self.capacity);
            return Err(TracingError::new(TracingErrorKind::OutOfRange, context));
        }
        let (sender, queue) = mpsc::channel::<LogRecord>(self.capacity);
        let layer = QueueLayer { settings: Arc::new(self), sender, dropped: Arc::new(AtomicU64::new(0)) };
        Ok(Tracing { layer, queue })
    }
}

impl fmt::Debug for TracingBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TracingBuilder").field("resource", &self.resource).finish_non_exhaustive()
    }
}

/// A queue of `tracing` events for a router.
#[derive(Debug)]
#[must_use = "events reach the router only during `forward`"]
pub struct Tracing {
    layer: QueueLayer,
    queue: mpsc::Receiver<LogRecord>,
}

impl Tracing {
    /// Returns a builder. `resource` names the program in log records and issues.
    pub fn builder(resource: Resource) -> TracingBuilder {
        let clock: Box<dyn Clock> = Box::new(SystemClock::new());
        TracingBuilder { resource, level: Level::ERROR, ignored: Vec::new(), clock, capacity: 4_096 }
    }

    /// Returns the layer for your subscriber. Events wait in the queue until [`forward`](Self::forward) starts.
    pub fn layer<S: Subscriber + for<'a> LookupSpan<'a>>(&self) -> impl Layer<S> + use<S> {
        self.layer.clone().with_filter(LevelFilter::from_level(self.layer.settings.level))
    }

    /// Returns the detector of a rule, for [`with_detector`](tidegate_router::RouterBuilder::with_detector).
    ///
    /// # Errors
    /// If the layer skips the level or target of the rule, or the quiet period is below 1 s.
    pub fn detector(&self, rule: IssueRule) -> Result<impl Detector + use<>, TracingError> {
        RuleDetector::new(rule, &self.layer.settings)
    }

    /// Runs `program` and forwards events meanwhile. Then flushes the queue and returns the output of `program`.
    ///
    /// Stop the router after this call. If it has stopped earlier or its store fails, the flush ends within 10 s and logs a
    /// warning. If this future is dropped, the flush runs in the background. Needs a tokio runtime with time enabled.
    pub async fn forward<T>(mut self, router: &Handle, program: impl Future<Output = T>) -> T {
        let (running, mut ended) = oneshot::channel::<()>();
        let router: Handle = router.clone();
        let task = tokio::spawn(async move {
            while timeout(INTERVAL, &mut ended).await.is_err() {
                self.publish(&router).await;
            }
            self.publish(&router).await;
        });
        let output: T = program.await;
        drop(running);
        if let Err(error) = task.await {
            tracing::warn!(%error, "cannot flush the log records");
        }
        output
    }

    async fn publish(&mut self, router: &Handle) {
        let mut records: Vec<LogRecord> = (0..self.queue.len()).map_while(|_| self.queue.try_recv().ok()).collect();
        records.extend(self.report_drops());
        let count: usize = records.len();
        if count == 0 {
            return;
        }
        match timeout(PUBLISH_TIMEOUT, router.publish(records)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(count, %error, "log records are lost; stop the router after `forward`"),
            Err(_) => tracing::warn!(count, "the router has not stored log records in time; they may be lost"),
        }
    }

    /// Returns a record with the number of events dropped since the last call, if there are any.
    fn report_drops(&self) -> Option<LogRecord> {
        let dropped: u64 = self.layer.dropped.swap(0, Ordering::Relaxed);
        if dropped == 0 {
            return None;
        }
        let message: &str = "the tracing layer has dropped events because its queue was full";
        tracing::warn!(dropped, "{message}");
        let fields = Fields::from_iter([(TARGET_FIELD, Value::from(OWN_TARGET)), ("dropped", Value::from(dropped))]);
        let TracingBuilder { resource, clock, .. } = &*self.layer.settings;
        Some(
            LogRecord::new(resource.clone(), message, clock.system_time())
                .with_level(LogLevel::Error)
                .with_fields(fields),
        )
    }
}
