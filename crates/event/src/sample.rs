use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::{EventError, EventErrorKind, Name, Resource, time};

/// The labels of a metric or an alert, sorted by name. Each name occurs once. Cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(from = "std::collections::BTreeMap<Name, Name>")]
pub struct Labels {
    pairs: Option<Arc<[(Name, Name)]>>,
}

impl Labels {
    /// Creates an empty set of labels.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the same fingerprint as Prometheus: FNV-1a of the names and values, each followed by the byte 255.
    #[doc(hidden)]
    pub fn fingerprint(&self) -> String {
        let bytes = self.iter().flat_map(<[&Name; 2]>::from).flat_map(|text| text.bytes().chain([0xff]));
        let hash =
            bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3));
        format!("{hash:016x}")
    }

    /// Returns whether there are no labels.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_none()
    }

    /// Returns all names and values, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Name)> {
        self.pairs.iter().flat_map(|pairs| pairs.iter()).map(|(name, value)| (name, value))
    }

    /// Returns the value of a label.
    pub fn value(&self, name: &str) -> Option<&Name> {
        self.iter().find(|(candidate, _)| &***candidate == name).map(|(_, value)| value)
    }

    pub(crate) fn text_bytes(&self) -> usize {
        self.iter().map(|(name, value)| 2 * size_of::<Name>() + name.len() + value.len()).sum()
    }
}

impl Serialize for Labels {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.pairs.as_deref().unwrap_or_default().iter().map(|(name, value)| (name, value)))
    }
}

impl<N: Into<Name>, V: Into<Name>> FromIterator<(N, V)> for Labels {
    /// If a name occurs twice, the last value wins.
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Self {
        let pairs: Vec<(Name, Name)> = pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect();
        if pairs.is_sorted_by(|one, next| one.0 < next.0) {
            return Self { pairs: (!pairs.is_empty()).then(|| pairs.into()) };
        }
        pairs.into_iter().collect::<std::collections::BTreeMap<Name, Name>>().into()
    }
}

impl From<std::collections::BTreeMap<Name, Name>> for Labels {
    fn from(pairs: std::collections::BTreeMap<Name, Name>) -> Self {
        Self { pairs: (!pairs.is_empty()).then(|| pairs.into_iter().collect()) }
    }
}

impl From<Labels> for std::collections::BTreeMap<Name, Name> {
    fn from(labels: Labels) -> Self {
        labels.iter().map(|(name, value)| (name.clone(), value.clone())).collect()
    }
}

/// The kind of a metric, which defines how to read consecutive values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum SampleKind {
    /// A value that rises and falls, such as the load.
    Gauge,
    /// A sum that only grows until it is reset, such as a number of requests.
    Counter,
}

/// A measured value of a metric. The value is always finite, as JSON and CloudWatch require.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Wire")]
pub struct Sample {
    /// The name of the metric, such as `system.load.1m`.
    pub name: Name,
    /// The measured resource.
    #[serde(default)]
    pub resource: Resource,
    /// The labels of the series.
    #[serde(skip_serializing_if = "Labels::is_empty")]
    pub labels: Labels,
    value: f64,
    /// The unit in UCUM notation: `1`, `By`, `s`.
    pub unit: Name,
    /// The kind of metric, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<SampleKind>,
    /// The time of the measurement. For a polled sample it is the local time, not the server's.
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    /// The part of the router that receives it.
    #[doc(hidden)]
    #[serde(skip)]
    pub audience: Audience,
}

/// The receivers of a sample. A source can send a series under one name to detectors, and under another to sinks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Audience {
    /// Detectors, rules and sinks.
    #[default]
    All,
    /// Detectors and rules.
    Detectors,
    /// Sinks.
    Sinks,
}

#[derive(Deserialize)]
struct Wire {
    name: Name,
    #[serde(default)]
    resource: Resource,
    #[serde(default)]
    labels: Labels,
    value: f64,
    unit: Name,
    // Samples stored by earlier versions have no kind.
    #[serde(default)]
    kind: Option<SampleKind>,
    #[serde(with = "time")]
    at: DateTime<Utc>,
}

impl Sample {
    /// Creates a sample without labels or kind.
    ///
    /// # Errors
    /// If `value` is not finite.
    pub fn new(
        name: impl Into<Name>,
        resource: Resource,
        value: f64,
        unit: impl Into<Name>,
        at: DateTime<Utc>,
    ) -> Result<Self, EventError> {
        let name = name.into();
        if !value.is_finite() {
            return Err(EventError::new(EventErrorKind::NotFinite, format!("sample `{name}` at {resource}: {value}")));
        }
        Ok(Self {
            name,
            resource,
            labels: Labels::new(),
            value,
            unit: unit.into(),
            kind: None,
            at: time::truncate(at),
            audience: Audience::All,
        })
    }

    /// Sets the labels.
    pub fn with_labels(mut self, labels: Labels) -> Self {
        self.labels = labels;
        self
    }

    /// Sets the kind of metric.
    pub fn with_kind(mut self, kind: SampleKind) -> Self {
        self.kind = Some(kind);
        self
    }

    /// Returns the measured value. It is always finite.
    pub fn value(&self) -> f64 {
        self.value
    }

    pub(crate) fn text_bytes(&self) -> usize {
        self.name.len() + self.resource.text_bytes() + self.labels.text_bytes() + self.unit.len()
    }
}

impl TryFrom<Wire> for Sample {
    type Error = EventError;

    fn try_from(wire: Wire) -> Result<Self, EventError> {
        let Wire { name, resource, labels, value, unit, kind, at } = wire;
        Ok(Self { labels, kind, ..Self::new(name, resource, value, unit, at)? })
    }
}
