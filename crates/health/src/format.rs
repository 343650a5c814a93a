//! Formats values in the same way for the report and the status page.

use chrono::{DateTime, Utc};
use serde::{Serialize, Serializer};
use tidegate_event::{Reading, Sample, figure, time};

/// Formats the value of a reading: `82.5 %`.
pub fn value(sample: &Sample) -> String {
    figure::reading(&Reading::new(sample.name.clone(), rounded(sample.value()), sample.unit.clone()))
}

/// Rounds to three digits after the point, which are enough for a glance.
fn rounded(value: f64) -> f64 {
    (value * 1_000.0).round() / 1_000.0
}

/// Serializes a time as the events do.
///
/// # Errors
/// Those of the serializer.
pub fn optional_time<S: Serializer>(at: &Option<DateTime<Utc>>, serializer: S) -> Result<S::Ok, S::Error> {
    at.map(time::format).serialize(serializer)
}
