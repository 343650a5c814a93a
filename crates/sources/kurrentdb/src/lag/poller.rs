//! Runs the rounds, and converts their results to signals.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::{StreamExt as _, stream};
use tidegate_detect::LagReading;
use tidegate_detect::internal::CONSUMER_LAG;
use tidegate_event::Signal;
use tidegate_event::internal::{Need, Shortage};
use tidegate_scrape::SeriesTracker;
use tokio::time::{Instant, sleep_until};

use super::Consumer;
use super::checkpoint::Store;
use super::scan::Scanner;
use super::search::Search;
use super::session::Selector;
use super::stores::{self, Stores};
use super::watched::Watched;
use crate::builder::METRICS_INTERVAL;
use crate::grpc::CONCURRENCY;
use crate::latest::Latest;
use crate::list::Origin;
use crate::node::Node;
use crate::source::Inner;

/// The interval of `tidegate health`, which needs a few rounds to find a trend.
const SHORT_INTERVAL: Duration = Duration::from_secs(4);
/// The time for which a round waits for the checkpoint stores.
const STORE_WAIT: Duration = Duration::from_secs(1);

/// Measures all consumers of a cluster. It moves into the task that waits for the next round and returns with the signals.
pub(crate) struct LagPoller {
    inner: Arc<Inner>,
    latest: Arc<Latest>,
    pub(crate) nodes: Arc<[Node]>,
    /// In the order of the settings.
    consumers: Vec<Watched>,
    selector: Selector,
    stores: Stores,
    scanner: Scanner,
    series: SeriesTracker,
    interval: Duration,
    started: Instant,
    next: Instant,
}

impl LagPoller {
    /// Returns `None` without consumers. `saved`: an earlier result of [`saved`](Self::saved).
    pub(crate) fn new(inner: &Arc<Inner>, latest: &Arc<Latest>, saved: &str) -> Option<Self> {
        inner.lag.names().next()?;
        let now = Instant::now();
        let mut saved: BTreeMap<u64, Search> = serde_json::from_str(saved).unwrap_or_default();
        let watch =
            |(consumer, _): &(Consumer, Store)| Watched::new(saved.remove(&consumer.fingerprint()).unwrap_or_default());
        let usual = inner.gossip.intervals.real(METRICS_INTERVAL);
        let interval = match &inner.metrics {
            Some(metrics) if metrics.is_short_run => SHORT_INTERVAL,
            Some(metrics) => metrics.interval.min(usual),
            None => usual,
        };
        Some(Self {
            inner: Arc::clone(inner),
            latest: Arc::clone(latest),
            nodes: Arc::new([]),
            consumers: inner.lag.consumers.iter().map(watch).collect(),
            selector: Selector::default(),
            stores: Stores::default(),
            scanner: Scanner::default(),
            series: SeriesTracker::default(),
            interval,
            started: now,
            next: now,
        })
    }

    /// Returns the searches as one line.
    pub(crate) fn saved(&self) -> String {
        let scans = self.all().map(|(consumer, one)| (consumer.fingerprint(), one.search.to_saved(consumer)));
        let scans: BTreeMap<_, _> = scans.collect();
        serde_json::to_string(&scans).unwrap_or_default()
    }

    pub(crate) async fn next(&mut self) -> Vec<Signal> {
        sleep_until(self.next).await;
        self.next = Instant::now() + self.interval;
        let at = self.inner.client.clock.system_time();
        Box::pin(self.measure(STORE_WAIT)).await;
        self.signals(at)
    }

    /// Measures once, and describes the consumers that cannot be read.
    pub(crate) async fn probe(&mut self) -> Vec<String> {
        Box::pin(self.measure(stores::TIMEOUT + STORE_WAIT)).await;
        let failure = |(consumer, watched): (&Consumer, &Watched)| {
            let supply = watched.supply(consumer, &self.inner);
            let lack = supply.lack().filter(|lack| lack.shortage == Shortage::Missing)?;
            Some(format!("{}; {} ({})", lack.reason, lack.fix, self.inner.cluster))
        };
        let mut failures: Vec<String> = self.all().filter_map(failure).collect();
        failures.dedup();
        failures
    }

    fn all(&self) -> impl Iterator<Item = (&Consumer, &Watched)> {
        self.inner.lag.consumers.iter().map(|(consumer, _)| consumer).zip(&self.consumers)
    }

    async fn measure(&mut self, wait: Duration) {
        let inner = Arc::clone(&self.inner);
        let settings = &*inner.lag;
        // The checkpoints come first, so that a healthy one is never beyond the end.
        let mut fetched = self.stores.fetch(settings, wait).await;
        match self.selector.open(&inner.client, &self.nodes, &self.latest).await {
            Ok(session) => {
                let mut reads = Vec::new();
                for (index, (watched, (consumer, store))) in
                    self.consumers.iter_mut().zip(&settings.consumers).enumerate()
                {
                    reads.push(watched.start(consumer, store, fetched.remove(&index), &session));
                }
                let jobs: Vec<_> = stream::iter(reads).buffer_unordered(CONCURRENCY).collect().await;
                let (of_all, others): (Vec<_>, Vec<_>) =
                    jobs.into_iter().flatten().partition(|job| job.consumer.reads_all());
                let searches: Vec<_> =
                    others.into_iter().map(|job| super::stream::search(job, settings, &session)).collect();
                stream::iter(searches).buffer_unordered(CONCURRENCY).count().await;
                self.scanner.search(of_all, settings, &session, self.interval).await;
                self.selector.close(&session, &self.latest);
            }
            Err(failure) => self.consumers.iter_mut().for_each(|watched| watched.result = Err(failure.clone())),
        }
        for (watched, (consumer, _)) in self.consumers.iter_mut().zip(&settings.consumers) {
            watched.lag = watched.assess(consumer, &inner, self.started);
        }
    }

    fn signals(&mut self, at: DateTime<Utc>) -> Vec<Signal> {
        let cluster = &self.inner.cluster;
        let mut signals = Vec::new();
        for (watched, (consumer, _)) in self.consumers.iter_mut().zip(&self.inner.lag.consumers) {
            let reading =
                LagReading::new(consumer.name.clone(), consumer.stream.clone(), consumer.max_lag, watched.lag.clone());
            let supply = watched.supply(consumer, &self.inner);
            watched.warn_once(&supply, &self.inner);
            signals.extend(supply.report(Need::Checkpoint, &cluster.clone().with_part(reading.part()), at));
            let gauge = |age: Duration| {
                Origin { resource: cluster, at }.gauge(CONSUMER_LAG, &[("consumer", &consumer.name)], age.as_secs_f64())
            };
            let sample = reading.lag.age().and_then(gauge).inspect(|sample| self.series.add(sample));
            signals.extend(sample.into_iter().chain(reading.to_sample(cluster, at)).map(Signal::from));
        }
        signals.extend(self.series.finish(at).into_iter().map(Signal::from));
        signals
    }
}
