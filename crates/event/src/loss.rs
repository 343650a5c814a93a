//! The samples with which an agent reports log lines that it does not pass on. The router opens an issue for them.

use chrono::{DateTime, Utc};

use crate::{Name, Resource, Sample, text};

/// The longest name in a report, in characters.
const MAX_NAME: usize = 255;

/// A report about a node. The value of its sample is a count.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LossReport {
    /// The integration of a node agent has dropped lines. A later report with the same ID has the new total.
    Lines { integration: Name, id: Name },
    /// The files of a source were rotated away before a failing store could take their lines.
    Rotated { source: Name, id: Name },
    /// A source does not read some files, because there are too many. It repeats the report while that lasts.
    Files { source: Name },
}

impl LossReport {
    /// The name of the sample.
    pub const METRIC: &str = "tidegate.log_loss";

    /// Returns the sample, which only the router reads.
    pub fn to_sample(self, node: Resource, count: u64, at: DateTime<Utc>) -> Option<Sample> {
        let labels = match self {
            Self::Lines { integration, id } => vec![("integration", integration), ("id", id)],
            Self::Rotated { source, id } => vec![("source", source), ("id", id)],
            Self::Files { source } => vec![("source", source)],
        };
        let sample = Sample::new(Self::METRIC, Resource { part: None, ..node }, count as f64, "1", at).ok()?;
        Some(sample.with_labels(labels.into_iter().collect()))
    }

    /// Returns the report in a sample.
    pub fn of(sample: &Sample) -> Option<Self> {
        if *sample.name != *Self::METRIC {
            return None;
        }
        let label = |name| sample.labels.value(name).map(|value| Name::from(text::line(value, MAX_NAME)));
        match (label("source"), label("id")) {
            (Some(source), Some(id)) => Some(Self::Rotated { source, id }),
            (Some(source), None) => Some(Self::Files { source }),
            (None, id) => Some(Self::Lines { integration: label("integration")?, id: id? }),
        }
    }
}
