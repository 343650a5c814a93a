use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use chrono::{DateTime, Utc};
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use tidegate_event::{Resource, Sample, SampleKind};

use crate::series::Series;

#[derive(Debug)]
pub(crate) struct Registry {
    resource: Resource,
    max_series: usize,
    series: RwLock<HashMap<Key, Arc<Series>>>,
    units: RwLock<HashMap<String, Unit>>,
    rejected: AtomicU64,
}

impl Registry {
    pub(crate) fn new(resource: Resource, max_series: usize) -> Self {
        Self { resource, max_series, series: RwLock::default(), units: RwLock::default(), rejected: AtomicU64::new(0) }
    }

    /// Ends an interval and returns its samples. Without its length in `seconds`, there are no rates.
    pub(crate) fn sample(&self, at: DateTime<Utc>, seconds: Option<f64>) -> Vec<Sample> {
        let all: Vec<Arc<Series>> = {
            let mut all = self.series.write().unwrap_or_else(PoisonError::into_inner);
            // The series of sinks must not fill the registry.
            all.retain(|_, series| Arc::strong_count(series) > 1 || series.is_needed());
            all.values().cloned().collect()
        };
        let units = self.units.read().unwrap_or_else(PoisonError::into_inner);
        let unit = |series: &Series| units.get(&series.name).copied().map_or("1", ucum);
        let mut samples: Vec<Sample> = all.iter().flat_map(|series| series.sample(unit(series), at, seconds)).collect();
        let rejected: u64 = self.rejected.load(Ordering::Relaxed);
        if rejected > 0 {
            let sample = Sample::new("tidegate.metrics.rejected", self.resource.clone(), rejected as f64, "1", at);
            samples.extend(sample.map(|sample| sample.with_kind(SampleKind::Counter)));
        }
        samples
    }

    fn describe(&self, name: &KeyName, unit: Option<Unit>) {
        let mut units = self.units.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(unit) = unit.filter(|_| units.len() < self.max_series) {
            units.insert(name.as_str().to_owned(), unit);
        }
    }

    fn register(&self, key: &Key) -> Option<Arc<Series>> {
        if let Some(series) = self.series.read().unwrap_or_else(PoisonError::into_inner).get(key) {
            return Some(Arc::clone(series));
        }
        let mut all = self.series.write().unwrap_or_else(PoisonError::into_inner);
        if all.len() < self.max_series || all.contains_key(key) {
            let series = all.entry(key.clone()).or_insert_with(|| Arc::new(Series::new(key, self.resource.clone())));
            return Some(Arc::clone(series));
        }
        // A subscriber may record a metric for the warning.
        drop(all);
        if self.rejected.fetch_add(1, Ordering::Relaxed) == 0 {
            let (metric, limit) = (key.name(), self.max_series);
            tracing::warn!(metric, limit, "too many series; use fewer label values or raise `with_max_series`");
        }
        None
    }
}

impl Recorder for Registry {
    fn describe_counter(&self, name: KeyName, unit: Option<Unit>, _: SharedString) {
        self.describe(&name, unit);
    }

    fn describe_gauge(&self, name: KeyName, unit: Option<Unit>, _: SharedString) {
        self.describe(&name, unit);
    }

    fn describe_histogram(&self, name: KeyName, unit: Option<Unit>, _: SharedString) {
        self.describe(&name, unit);
    }

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        self.register(key).map_or_else(Counter::noop, |series| Counter::from_arc(series))
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        self.register(key).map_or_else(Gauge::noop, |series| Gauge::from_arc(series))
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        self.register(key).map_or_else(Histogram::noop, |series| Histogram::from_arc(series))
    }
}

fn ucum(unit: Unit) -> &'static str {
    match unit {
        Unit::Count => "1",
        Unit::Percent => "%",
        Unit::Seconds => "s",
        Unit::Milliseconds => "ms",
        Unit::Microseconds => "us",
        Unit::Nanoseconds => "ns",
        Unit::Tebibytes => "TiBy",
        Unit::Gibibytes => "GiBy",
        Unit::Mebibytes => "MiBy",
        Unit::Kibibytes => "KiBy",
        Unit::Bytes => "By",
        Unit::TerabitsPerSecond => "Tbit/s",
        Unit::GigabitsPerSecond => "Gbit/s",
        Unit::MegabitsPerSecond => "Mbit/s",
        Unit::KilobitsPerSecond => "kbit/s",
        Unit::BitsPerSecond => "bit/s",
        Unit::CountPerSecond => "1/s",
    }
}
