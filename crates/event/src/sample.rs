use std::any::Any;
use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::payload::AnyPayload;
use crate::{ClusterState, ClusterViews, EventError, EventErrorKind, Labels, Name, Resource, time};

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
    #[serde(skip)]
    payload: Option<Arc<AnyPayload>>,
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
    /// Only the coverage, for which it ends a gap. A node agent leaves the rest to the central agent.
    Coverage,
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
    /// For the built-in detectors, use [`load`](Self::load), [`memory`](Self::memory) and [`volume`](Self::volume).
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
        Ok(Self::finite(name, resource, value, unit.into(), at))
    }

    #[inline]
    pub(crate) fn finite(name: Name, resource: Resource, value: f64, unit: Name, at: DateTime<Utc>) -> Self {
        Self {
            name,
            resource,
            labels: Labels::new(),
            value,
            unit,
            kind: None,
            at: time::truncate(at),
            audience: Audience::All,
            payload: None,
        }
    }

    /// Creates a sample that carries a typed value from a source to detectors. No sink receives it.
    pub fn carrying<T>(name: impl Into<Name>, resource: Resource, payload: T, at: DateTime<Utc>) -> Self
    where
        T: Any + Debug + PartialEq + Send + Sync + RefUnwindSafe,
    {
        let payload = Some(Arc::new(AnyPayload(Box::new(payload))));
        Self { audience: Audience::Detectors, payload, ..Self::finite(name.into(), resource, 1.0, "1".into(), at) }
    }

    /// Returns the value that it [carries](Self::carrying), if that has the type `T`.
    #[inline]
    pub fn payload<T: Any>(&self) -> Option<&T> {
        self.payload.as_ref()?.get()
    }

    /// Returns whether it [carries](Self::carrying) a value, and so is no measurement.
    pub fn has_payload(&self) -> bool {
        self.payload.is_some()
    }

    pub(crate) fn of_cluster(state: Arc<ClusterState>, views: &ClusterViews) -> Self {
        Self::carrying(ClusterState::METRIC, views.resource.clone(), state, views.at)
    }

    /// Returns the state that a sample of [`ClusterState::METRIC`] carries.
    #[inline]
    pub fn cluster_state(&self) -> Option<&Arc<ClusterState>> {
        self.payload()
    }

    /// Returns that state for a change, such as [`ClusterState::rename`].
    pub fn cluster_state_mut(&mut self) -> Option<&mut ClusterState> {
        let own = Arc::new(AnyPayload(Box::new(Arc::clone(self.cluster_state()?))));
        Arc::get_mut(self.payload.insert(own))?.get_mut::<Arc<ClusterState>>().map(Arc::make_mut)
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

    /// Returns whether both have the same name and resource. It is fast for samples that share their texts.
    #[inline]
    pub fn has_same_metric(&self, other: &Self) -> bool {
        (Arc::ptr_eq(&self.name, &other.name) || self.name == other.name)
            && self.resource.has_same_node(&other.resource)
            && self.resource.part == other.resource.part
    }

    #[inline]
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
