use std::fmt;
use std::sync::Arc;

/// The metrics that a detector, rule or integration selects. Cheap to clone. Default: all.
///
/// The result for a name changes when an integration is added or removed, so check it at each poll.
#[derive(Clone)]
pub struct MetricDemand(Arc<dyn Fn(&str) -> bool + Send + Sync>);

impl MetricDemand {
    /// Creates a demand for the metric names that `includes` accepts.
    pub fn new(includes: impl Fn(&str) -> bool + Send + Sync + 'static) -> Self {
        Self(Arc::new(includes))
    }

    /// Returns whether the samples with this name are needed.
    pub fn includes(&self, name: &str) -> bool {
        (self.0)(name)
    }
}

impl Default for MetricDemand {
    fn default() -> Self {
        Self::new(|_| true)
    }
}

impl fmt::Debug for MetricDemand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MetricDemand").finish_non_exhaustive()
    }
}
