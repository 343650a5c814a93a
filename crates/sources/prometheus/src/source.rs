use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use futures::stream::{self, BoxStream, StreamExt as _};
use tidegate_base::setting::SettingError;
use tidegate_base::{Clock, SystemClock};
use tidegate_event::{Cursor, Labels, Resource, Signal};
use tidegate_exposition::Part;
use tidegate_scrape::{Filter, SeriesTracker, Texts};
use tidegate_source::{Inspection, Intake, MetricDemand, PollIntervals, Source, SourceError, SourceErrorKind};
use tokio::sync::mpsc::{self, Sender};
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep};

use crate::client::{Client, Failure};
use crate::reader::{BATCH, Reader, Summary};
use crate::target::{self, Target};
use crate::{PrometheusSettings, health};

/// The size at which the cache of names and labels starts again, in bytes: about 500,000 different sets of labels.
const CACHE_BYTES: usize = 128 << 20;
/// The number of intervals between two searches for unused labels.
const SWEEP_INTERVALS: u32 = 20;
/// The most targets whose scrapes start at the same time.
const TARGETS_PER_SLOT: usize = 8;
/// Up to this number of targets, each has a time of its own.
const MIN_SLOTS: usize = 15;
/// The most concurrent requests of an inspection.
const INSPECTIONS: usize = 64;

/// A source that scrapes endpoints with Prometheus or OpenMetrics text. Cheap to clone.
///
/// Each target has its own task, and the requests to different targets are spread over the interval.
#[derive(Clone)]
pub struct Prometheus {
    shared: Arc<Shared>,
    clock: Arc<dyn Clock>,
    demand: MetricDemand,
}

struct Shared {
    settings: PrometheusSettings,
    targets: Vec<Target>,
    client: Client,
    filter: Filter,
    /// One cache for all targets with the same configured labels, because their series often have the same labels too.
    texts: Mutex<HashMap<Labels, Texts>>,
}

impl Prometheus {
    /// Creates a source. Reads the certificate files, and sends nothing.
    ///
    /// # Errors
    /// If a setting or a certificate file is invalid, or credentials would go over plain HTTP to another machine.
    pub fn new(settings: PrometheusSettings) -> Result<Self, SettingError> {
        settings.check()?;
        let shared = Shared {
            targets: target::parse_all(&settings)?,
            client: Client::new(&settings)?,
            filter: Filter::new(&settings.include, &settings.exclude),
            texts: Mutex::default(),
            settings,
        };
        Ok(Self { shared: Arc::new(shared), clock: Arc::new(SystemClock::new()), demand: MetricDemand::default() })
    }

    /// Sets the clock for the time of samples. Default: the system clock.
    #[must_use]
    pub fn with_clock(self, clock: impl Clock + 'static) -> Self {
        Self { clock: Arc::new(clock), ..self }
    }

    /// Returns the node of each target.
    pub fn resources(&self) -> Vec<Resource> {
        self.shared.targets.iter().map(|target| target.resource.clone()).collect()
    }

    /// Returns the configured labels of a target.
    #[doc(hidden)]
    pub fn labels(&self, target: &Resource) -> Option<&Labels> {
        self.shared.targets.iter().find(|one| one.resource == *target).map(|one| &one.labels)
    }

    /// Returns whether `include` and `exclude` select the metric of a target with this name.
    pub fn includes(&self, metric: &str) -> bool {
        self.shared.filter.includes(metric, tidegate_exposition::Part::Value)
    }

    /// Returns the time between two requests to a target.
    pub fn interval(&self) -> Duration {
        self.shared.settings.interval
    }

    /// Requests each target once, and returns the failures and the series that are left out.
    pub async fn inspect(&self) -> Inspection {
        let request = |target: Target| async move {
            let result = self.scrape(&target, self.clock.system_time(), &mut SeriesTracker::default(), None).await;
            (target.resource, result)
        };
        let mut results = stream::iter(self.shared.targets.clone()).map(request).buffered(INSPECTIONS);
        let mut inspection = Inspection::default();
        let has_filter = !self.shared.settings.include.is_empty() || !self.shared.settings.exclude.is_empty();
        while let Some((node, result)) = results.next().await {
            match result {
                Err(Failure::Target(reason) | Failure::Exhausted(reason)) => {
                    inspection.failures.push(format!("cannot read the metrics of {node}: {reason}"));
                }
                Ok(Summary { left_out: Some((_, reason)), .. }) => {
                    inspection.notes.push(format!("some metrics of {node} are left out: {reason}"));
                }
                Ok(Summary { series: 0, .. }) => {
                    let selected = if has_filter { " that `include` and `exclude` select" } else { "" };
                    inspection.notes.push(format!("{node} has no series{selected}"));
                }
                Ok(_) => {}
            }
        }
        inspection
    }

    /// Requests a target once, and sends its samples to `output`.
    async fn scrape(
        &self,
        target: &Target,
        at: DateTime<Utc>,
        tracker: &mut SeriesTracker,
        output: Option<&Sender<Intake>>,
    ) -> Result<Summary, Failure> {
        let Shared { settings, client, filter, .. } = &*self.shared;
        let body = client.get(&target.url).await?;
        let mut reader =
            Reader::new(&body, filter, &self.demand, settings.max_series, &target.resource, at + body.waited)?;
        while let Some(signals) = self.with_texts(target, |texts| reader.next_batch(texts, tracker)) {
            match output {
                // If the stream was dropped, this task is being aborted.
                Some(output) if !signals.is_empty() => drop(output.send(Intake::new(signals)).await),
                _ => yield_now().await,
            }
        }
        Ok(reader.finish()?)
    }

    async fn poll(self, target: Target, start: Instant, output: Sender<Intake>) {
        let mut ticks = interval_at(start, self.interval());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut tracker = SeriesTracker::default();
        let includes_up = Filter::new(&[], &self.shared.settings.exclude).includes("up", Part::Value);
        while !output.is_closed() {
            ticks.tick().await;
            let at = self.clock.system_time();
            let result = match self.scrape(&target, at, &mut tracker, Some(&output)).await {
                Ok(summary) => Ok(summary),
                Err(Failure::Target(reason)) => Err(reason),
                Err(Failure::Exhausted(reason)) => {
                    let _ = output.send(Intake::new(vec![health::gap(&target.resource, &reason)])).await;
                    continue;
                }
            };
            if result.is_ok() {
                for ended in tracker.finish(at).chunks(BATCH) {
                    let _ = output.send(Intake::new(ended.iter().cloned().map(Signal::from).collect::<Vec<_>>())).await;
                }
            }
            let _ = output
                .send(Intake::new(health::signals(&target.resource, &target.labels, &result, includes_up, at)))
                .await;
        }
    }

    async fn sweep(self) {
        loop {
            sleep(self.interval() * SWEEP_INTERVALS).await;
            self.caches().values_mut().for_each(Texts::remove_unused);
        }
    }

    fn with_texts<T>(&self, target: &Target, work: impl FnOnce(&mut Texts) -> T) -> T {
        let new = || {
            // As in Prometheus, an empty label is a missing one.
            let texts = Texts::new(CACHE_BYTES, |_, value| !value.is_empty());
            texts.with_reserved(&["cluster", "instance"]).with_added(target.labels.clone())
        };
        work(self.caches().entry(target.labels.clone()).or_insert_with(new))
    }

    fn caches(&self) -> MutexGuard<'_, HashMap<Labels, Texts>> {
        // Each entry of a cache is complete in itself, so a panic does no harm.
        self.shared.texts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[async_trait]
impl Source for Prometheus {
    fn name(&self) -> &str {
        &self.shared.settings.name
    }

    async fn open(&self, _: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let (output, mut intakes) = mpsc::channel(1);
        let (targets, now, mut tasks) = (&self.shared.targets, Instant::now(), JoinSet::new());
        for (index, target) in targets.iter().enumerate() {
            let start = now + first_delay(phase(index, targets.len()), self.interval(), self.clock.system_time());
            tasks.spawn(self.clone().poll(target.clone(), start, output.clone()));
        }
        tasks.spawn(self.clone().sweep());
        let intakes = stream::poll_fn(move |context| match tasks.poll_join_next(context) {
            // Only a panic ends a task. The router then opens the source again.
            Poll::Ready(_) => Poll::Ready(Some(Err(SourceError::new(SourceErrorKind::Malformed, "scraping a target")))),
            Poll::Pending => intakes.poll_recv(context).map(|intake| intake.map(Ok)),
        });
        Ok(intakes.boxed())
    }

    async fn open_with_demand(
        &self,
        from: Option<Cursor>,
        demand: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        Self { demand, ..self.clone() }.open(from).await
    }

    fn regular_polls(&self) -> PollIntervals {
        PollIntervals { gossip: None, samples: Some(self.interval()) }
    }
}

/// Returns when a target is scraped, as a share of the interval. Up to eight targets share a time, and so a write to the disk.
fn phase(index: usize, targets: usize) -> f64 {
    let slots = targets.div_ceil(TARGETS_PER_SLOT).max(targets.min(MIN_SLOTS));
    (index * slots / targets) as f64 / slots as f64
}

/// Returns the time until the first scrape of a target. Only the first slot starts at once.
///
/// The others follow the clock. If they counted from the start, frequent reloads would prevent their scrapes.
fn first_delay(phase: f64, interval: Duration, now: DateTime<Utc>) -> Duration {
    let offset = interval.mul_f64(phase).as_nanos();
    let since_epoch = (now - DateTime::UNIX_EPOCH).to_std().unwrap_or_default().as_nanos();
    match since_epoch.checked_rem(interval.as_nanos()) {
        Some(elapsed) if offset > 0 => {
            Duration::from_nanos_u128((offset + interval.as_nanos() - elapsed) % interval.as_nanos())
        }
        _ => Duration::ZERO,
    }
}

impl fmt::Debug for Prometheus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Prometheus").field("name", &self.name()).field("targets", &self.resources()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reload_keeps_the_time_of_the_next_scrape() {
        let delay = |phase, second| {
            first_delay(phase, Duration::from_secs(30), DateTime::from_timestamp(second, 0).expect("a time")).as_secs()
        };
        assert_eq!([60, 70, 75, 80].map(|second| delay(0.5, second)), [15, 5, 0, 25]);
        assert_eq!(delay(0.0, 70), 0);
    }

    #[test]
    fn only_many_targets_share_a_time() {
        for (targets, expected) in [(1, 1), (15, 1), (30, 2), (1_000, 8)] {
            let phases: Vec<f64> = (0..targets).map(|index| phase(index, targets)).collect();
            let most = phases.chunk_by(|one, next| one.total_cmp(next).is_eq()).map(<[f64]>::len).max();
            assert_eq!(most, Some(expected), "{targets} targets");
            assert!(phases.iter().all(|phase| (0.0..1.0).contains(phase)));
        }
    }
}
