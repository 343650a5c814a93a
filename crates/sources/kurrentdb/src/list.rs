//! Reports which projections, subscriptions, queues and volumes exist, so that the issues of the others close.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use tidegate_detect::internal::{CONSUMER_COUNT, CONSUMER_LAG, CONSUMER_LISTED};
use tidegate_event::{Name, Resource, Sample, SampleKind, text};

use crate::texts;

/// The identity of a subject: the values of its one or two labels, or its part if it has no labels.
pub(crate) type Key = (Name, Option<Name>);

/// The names of a kind of list. It has one sample for each subject, and then one with their number.
pub(crate) struct Names {
    pub(crate) entry: &'static str,
    pub(crate) count: &'static str,
    /// The beginning of the names of the subjects' metrics.
    pub(crate) metrics: &'static str,
    pub(crate) labels: &'static [&'static str],
}

pub(crate) const VOLUMES: Names = Names {
    entry: "system.filesystem.listed",
    count: "system.filesystem.count",
    metrics: "system.filesystem.",
    labels: &[],
};

pub(crate) const QUEUES: Names = Names {
    entry: "kurrentdb.queue_listed",
    count: "kurrentdb.queue_count",
    metrics: "kurrentdb.queue_queueing_duration_max_seconds",
    labels: &["name"],
};

pub(crate) const CONSUMERS: Names =
    Names { entry: CONSUMER_LISTED, count: CONSUMER_COUNT, metrics: CONSUMER_LAG, labels: &["consumer"] };

/// The node and the time of a measurement.
#[derive(Clone, Copy)]
pub(crate) struct Origin<'a> {
    pub(crate) resource: &'a Resource,
    pub(crate) at: DateTime<Utc>,
}

/// A list that is sent at first, and then after each change.
pub(crate) struct List {
    pub(crate) names: &'static Names,
    /// The sorted keys. A set would take twice the memory.
    sent: Option<Vec<Key>>,
}

impl Origin<'_> {
    /// Returns a gauge, without a unit unless its name ends with `_seconds`; `None` if the value is not finite.
    pub(crate) fn gauge(self, name: &str, labels: &[(&str, &str)], value: f64) -> Option<Sample> {
        let unit = if name.ends_with("_seconds") { "s" } else { "1" };
        let sample = Sample::new(texts::name(name), self.resource.clone(), value, texts::name(unit), self.at).ok()?;
        let labels = labels.iter().map(|(name, value)| (texts::name(name), texts::name(value)));
        Some(sample.with_labels(labels.collect()).with_kind(SampleKind::Gauge))
    }
}

impl Names {
    /// Returns the subject of `sample`, if it is of this kind.
    #[inline]
    pub(crate) fn key(&self, sample: &Sample) -> Option<Key> {
        if !sample.name.starts_with(self.metrics) {
            return None;
        }
        let value = |label| sample.labels.value(label).cloned();
        match self.labels {
            [] => Some((sample.resource.part.clone()?, None)),
            [only] => Some((value(only)?, None)),
            [first, second, ..] => Some((value(first)?, Some(value(second)?))),
        }
    }

    /// Returns the labels of a subject.
    pub(crate) fn labels_of<'a>(&self, (first, second): &'a Key) -> Vec<(&'static str, &'a str)> {
        let values = [Some(&**first), second.as_deref()];
        self.labels.iter().copied().zip(values.into_iter().flatten()).collect()
    }

    fn entry(&self, key: &Key, origin: Origin<'_>) -> Option<Sample> {
        let mut entry = origin.gauge(self.entry, &self.labels_of(key), 1.0)?;
        if self.labels.is_empty() {
            entry.resource.part = Some(key.0.clone());
        }
        Some(entry)
    }
}

impl List {
    pub(crate) fn new(names: &'static Names) -> Self {
        Self { names, sent: None }
    }

    /// Returns the samples of the list, unless it was sent already. `labels` are those of the count.
    pub(crate) fn update(&mut self, keys: BTreeSet<Key>, labels: &[(&str, &str)], origin: Origin<'_>) -> Vec<Sample> {
        if self.sent.as_ref().is_some_and(|sent| sent.iter().eq(&keys)) {
            return Vec::new();
        }
        let entries = keys.iter().filter_map(|key| self.names.entry(key, origin));
        let samples = entries.chain(origin.gauge(self.names.count, labels, keys.len() as f64)).collect();
        self.sent = Some(keys.into_iter().collect());
        samples
    }

    /// Adds the list of the subjects that have samples. If none has, the metric is missing and there is no list.
    pub(crate) fn add_measured(&mut self, samples: &mut Vec<Sample>, origin: Origin<'_>) {
        let keys: BTreeSet<Key> = samples.iter().filter_map(|sample| self.names.key(sample)).collect();
        if !keys.is_empty() {
            samples.extend(self.update(keys, &[], origin));
        }
    }

    /// Makes the next update send the list even if it has not changed.
    pub(crate) fn resend(&mut self) {
        self.sent = None;
    }
}

/// Joins the names of the consumers that an alert lists.
pub(crate) fn join_names(names: impl ExactSizeIterator<Item = impl AsRef<str>>) -> String {
    const NAMED: usize = 20;
    let count = names.len();
    let list = names.take(NAMED).map(|name| text::line(name.as_ref(), 80)).collect::<Vec<_>>().join(", ");
    if count > NAMED { format!("{list} and {} more", count - NAMED) } else { list }
}
