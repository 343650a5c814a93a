//! Runs the rounds, and converts their results to signals.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::{StreamExt as _, stream};
use tidegate_detect::internal::CONSUMER_LAG;
use tidegate_event::Signal;
use tidegate_event::internal::Need;
use tidegate_scrape::SeriesTracker;
use tidegate_source::Inspection;
use tokio::time::{Instant, sleep_until};

use super::checkpoint::Store;
use super::incidents::Incidents;
use super::lookup::Lookup;
use super::scan::Scanner;
use super::search::Search;
use super::session::{Selector, Session};
use super::stores::{self, Stores};
use super::watched::Watched;
use super::{Consumer, probe};
use crate::builder::METRICS_INTERVAL;
use crate::grpc::CONCURRENCY;
use crate::latest::Latest;
use crate::list::Origin;
use crate::node::Node;
use crate::projections::links::Linking;
use crate::source::Inner;

/// The interval of `tidegate health`, which needs a few rounds to find a trend.
const SHORT_INTERVAL: Duration = Duration::from_secs(4);
/// The time for which a round waits for the checkpoint stores. The next round has the later results.
const STORE_WAIT: Duration = Duration::from_secs(1);
/// The time in each round for reading the events that consumers have passed.
const REVIEW_TIME: Duration = Duration::from_secs(3);
/// The most consumers whose prefixes the agent checks in one round.
const PREFIX_CHECKS: usize = 8;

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
    incidents: Incidents,
    series: SeriesTracker,
    interval: Duration,
    started: Instant,
    next: Instant,
    has_measured: bool,
}

impl LagPoller {
    /// Returns `None` without consumers. `saved`: an earlier result of [`saved`](Self::saved).
    pub(crate) fn new(inner: &Arc<Inner>, latest: &Arc<Latest>, saved: &str) -> Option<Self> {
        inner.lag.names().next()?;
        let now = Instant::now();
        let mut saved: BTreeMap<u64, Search> = serde_json::from_str(saved).unwrap_or_default();
        let watch = |(consumer, _): &(Consumer, Store)| Watched::new(Search::restore(consumer, &mut saved));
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
            incidents: Incidents::default(),
            series: SeriesTracker::default(),
            interval,
            started: now,
            next: now,
            has_measured: false,
        })
    }

    /// Returns the searches as one line.
    pub(crate) fn saved(&self) -> String {
        let all = self.inner.lag.consumers.iter().zip(&self.consumers);
        let scans = all.map(|((consumer, store), one)| (consumer.fingerprint(), one.to_saved(consumer, store)));
        let scans: BTreeMap<_, _> = scans.collect();
        serde_json::to_string(&scans).unwrap_or_default()
    }

    pub(crate) async fn next(&mut self) -> Vec<Signal> {
        sleep_until(self.next).await;
        self.next = Instant::now() + self.interval;
        let at = self.inner.client.clock.system_time();
        Box::pin(self.measure(None)).await;
        self.signals(at)
    }

    /// Measures once, and describes the consumers.
    pub(crate) async fn probe(&mut self, inspection: &mut Inspection) {
        Box::pin(self.measure(Some(inspection))).await;
        inspection.failures.extend(probe::failures(self.all(), &self.inner));
    }

    fn all(&self) -> impl Iterator<Item = (&Consumer, &Watched)> {
        self.inner.lag.consumers.iter().map(|(consumer, _)| consumer).zip(&self.consumers)
    }

    async fn measure(&mut self, inspection: Option<&mut Inspection>) {
        let inner = Arc::clone(&self.inner);
        let is_short_run = inner.metrics.as_ref().is_some_and(|metrics| metrics.is_short_run);
        // `tidegate check --probe` has only the first round. A short run has several, but no time to wait.
        let is_first = !std::mem::replace(&mut self.has_measured, true);
        let wait =
            if inspection.is_some() || (is_first && !is_short_run) { stores::TIMEOUT + STORE_WAIT } else { STORE_WAIT };
        // The checkpoints come first, so that a healthy one is never beyond the end.
        let mut fetched = self.stores.fetch(&inner.lag, wait).await;
        let session = match self.selector.open(&inner.client, &self.nodes, &self.latest).await {
            Ok(session) => session,
            Err(failure) => {
                self.consumers.iter_mut().for_each(|watched| watched.result = Err(failure.clone()));
                return self.assess();
            }
        };
        let mut reads = Vec::new();
        for (index, (watched, (consumer, store))) in self.consumers.iter_mut().zip(&inner.lag.consumers).enumerate() {
            reads.push(watched.read_checkpoint(consumer, store, fetched.remove(&index), &session));
        }
        stream::iter(reads).buffer_unordered(CONCURRENCY).count().await;
        self.search(&session).await;
        let mut lookup = Lookup::new(&session.main);
        let is_short = inspection.is_some() || is_short_run;
        self.check_prefixes(&mut lookup, if is_short { usize::MAX } else { PREFIX_CHECKS }).await;
        self.assess();
        if let Some(inspection) = inspection {
            for (watched, (consumer, _)) in self.consumers.iter().zip(&inner.lag.consumers) {
                probe::describe(consumer, watched, &mut lookup, inspection).await;
            }
        }
        self.selector.close(&session, &self.latest);
    }

    async fn search(&mut self, session: &Session<'_>) {
        let settings = &*self.inner.lag;
        let (mut of_all, mut searches) = (Vec::new(), Vec::new());
        for (watched, (consumer, _)) in self.consumers.iter_mut().zip(&settings.consumers) {
            if consumer.reads_all() {
                of_all.extend(watched.jobs(consumer));
            } else {
                searches.extend(watched.jobs(consumer).map(|job| super::stream::search(job, settings, session)));
            }
        }
        stream::iter(searches).buffer_unordered(CONCURRENCY).count().await;
        self.scanner.search(of_all, settings, session, self.interval).await;
    }

    async fn check_prefixes(&mut self, lookup: &mut Lookup<'_>, mut most: usize) {
        let (settings, until) = (&*self.inner.lag, Instant::now() + REVIEW_TIME);
        for (watched, (consumer, _)) in self.consumers.iter_mut().zip(&settings.consumers) {
            if most > 0 && Instant::now() < until && watched.check_prefixes(consumer, settings, lookup).await {
                most -= 1;
            }
        }
    }

    fn assess(&mut self) {
        for (watched, (consumer, _)) in self.consumers.iter_mut().zip(&self.inner.lag.consumers) {
            let before = if self.inner.metrics.is_some() { watched.search.linking } else { Linking::Works };
            watched.search.linking = self.latest.lock().links.state(&consumer.stream, before);
            watched.assess(consumer, &self.inner, self.started);
        }
    }

    fn signals(&mut self, at: DateTime<Utc>) -> Vec<Signal> {
        let (cluster, settings) = (&self.inner.cluster, &self.inner.lag);
        let mut readings: Vec<_> = self.all().map(|(consumer, watched)| watched.reading(consumer)).collect();
        let stores =
            settings.first_of_store.iter().copied().zip(self.consumers.iter().map(|watched| watched.stale.as_ref()));
        self.incidents.assign(&mut readings, stores, at);
        let mut signals = Vec::new();
        for ((watched, (consumer, _)), reading) in self.consumers.iter().zip(&settings.consumers).zip(readings) {
            let supply = watched.supply(consumer, &self.inner);
            signals.extend(supply.report(Need::Checkpoint, &cluster.clone().with_part(reading.part()), at));
            let gauge = |age: Duration| {
                Origin { resource: cluster, at }.gauge(CONSUMER_LAG, &[("consumer", &consumer.name)], age.as_secs_f64())
            };
            let sample = reading.age().and_then(gauge).inspect(|sample| self.series.add(sample));
            signals.extend(sample.into_iter().chain(reading.to_sample(cluster, at)).map(Signal::from));
        }
        signals.extend(self.series.finish(at).into_iter().map(Signal::from));
        signals
    }
}
