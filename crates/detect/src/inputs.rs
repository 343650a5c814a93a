use std::collections::BTreeSet;

use tidegate_event::Name;

/// The samples and log records that a [`Detector`](crate::Detector) reads. It always receives the other signals.
///
/// ```
/// use tidegate_detect::Inputs;
///
/// let inputs = Inputs::none().with_metrics(["queue.length"]).with_logs();
/// assert!(inputs.has_metric("queue.length") && !inputs.has_metric("queue.age"));
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Inputs {
    /// `None`: all metrics.
    metrics: Option<BTreeSet<Name>>,
    markers: BTreeSet<&'static str>,
    has_logs: bool,
    is_passive: bool,
    has_fallback: bool,
}

/// Returns the names that were added with `with_marker`.
pub fn markers(inputs: &Inputs) -> impl Iterator<Item = &'static str> {
    inputs.markers.iter().copied()
}

impl Inputs {
    /// Selects all samples and log records.
    pub fn all() -> Self {
        Self { metrics: None, markers: BTreeSet::new(), has_logs: true, is_passive: false, has_fallback: true }
    }

    /// Receives all log records, and the samples that others select, without requesting any.
    ///
    /// Of a scraped metric that is only forwarded, it may receive just the first series.
    #[doc(hidden)]
    pub fn passive() -> Self {
        Self { is_passive: true, ..Self::none().with_logs() }
    }

    /// Returns whether sources must send all samples with this name.
    #[doc(hidden)]
    pub fn requires_metric(&self, name: &str) -> bool {
        self.metrics.as_ref().is_none_or(|metrics| metrics.contains(name)) || self.markers.contains(name)
    }

    /// Selects no samples and no log records.
    pub fn none() -> Self {
        Self {
            metrics: Some(BTreeSet::new()),
            markers: BTreeSet::new(),
            has_logs: false,
            is_passive: false,
            has_fallback: true,
        }
    }

    /// Adds the samples with exactly these names.
    pub fn with_metrics(mut self, names: impl IntoIterator<Item = impl Into<Name>>) -> Self {
        if let Some(metrics) = &mut self.metrics {
            metrics.extend(names.into_iter().map(Into::into));
        }
        self
    }

    /// Adds the samples with which sources mark an end. They are no metric, so [`metrics`](Self::metrics) omits the name.
    #[doc(hidden)]
    pub fn with_marker(mut self, name: &'static str) -> Self {
        self.markers.insert(name);
        self
    }

    /// Sets whether a server's figures replace the missing samples of a host source. Default: yes.
    #[doc(hidden)]
    pub fn with_fallback(self, has_fallback: bool) -> Self {
        Self { has_fallback, ..self }
    }

    #[doc(hidden)]
    pub fn has_fallback(&self) -> bool {
        self.has_fallback
    }

    /// Adds the inputs of another detector.
    pub fn union(self, other: Self) -> Self {
        let metrics = self.metrics.zip(other.metrics).map(|(own, others)| own.into_iter().chain(others).collect());
        Self {
            metrics,
            markers: &self.markers | &other.markers,
            has_logs: self.has_logs || other.has_logs,
            is_passive: self.is_passive || other.is_passive,
            has_fallback: self.has_fallback || other.has_fallback,
        }
    }

    /// Adds all log records.
    pub fn with_logs(mut self) -> Self {
        self.has_logs = true;
        self
    }

    /// Returns the names of the metrics; `None` if all are selected.
    pub fn metrics(&self) -> Option<impl Iterator<Item = &Name>> {
        self.metrics.as_ref().filter(|_| !self.is_passive).map(BTreeSet::iter)
    }

    /// Returns whether the samples with this name are selected.
    pub fn has_metric(&self, name: &str) -> bool {
        self.is_passive || self.requires_metric(name)
    }

    /// Returns whether log records are selected.
    pub fn has_logs(&self) -> bool {
        self.has_logs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn union_keeps_the_markers_of_both_detectors() {
        let both = Inputs::none().with_marker("one").union(Inputs::none().with_marker("other"));
        assert!(both.has_metric("one") && both.has_metric("other") && !both.has_metric("third"));
    }
}
