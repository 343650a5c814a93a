//! The metric names and the values with a special meaning for detectors.

use crate::Sample;
use crate::sample::Audience;
use crate::signal::LOGS_READABLE;
use crate::supply::SUPPLY;

/// The metric that marks a series which the last response of its target had, and this one lacks. It has the resource and the
/// labels of that series, and its metric in the label [`METRIC_LABEL`].
pub const SERIES_ENDED: &str = "tidegate.series_ended";
/// The label with the metric of a series that has [ended](SERIES_ENDED).
pub const METRIC_LABEL: &str = "__name__";

/// The metric of each volume in `volumes` of a node agent. Only detectors receive it.
pub const NAMED_VOLUME: &str = "tidegate.named_volume";
/// The metric that follows those of [`NAMED_VOLUME`], with their number.
pub const NAMED_VOLUME_COUNT: &str = "tidegate.named_volume_count";

/// Returns the value of a sample for a measurement. A sample is finite, so the largest number stands for an infinity.
pub fn saturate(value: f64) -> f64 {
    value.clamp(f64::MIN, f64::MAX)
}

/// Reverses [`saturate`].
pub fn desaturate(value: f64) -> f64 {
    if value.abs() >= f64::MAX { f64::INFINITY.copysign(value) } else { value }
}

/// The start of the names of the essential metrics.
pub const ESSENTIAL_PREFIX: &str = "tidegate.essential.";

/// Returns whether a sample is only for detectors, such as an infinity, a [`Supply`](crate::internal::Supply), a payload, or the end of a series or a gap.
#[inline]
pub fn is_only_for_detectors(sample: &Sample) -> bool {
    matches!(sample.audience, Audience::Detectors | Audience::Coverage)
        || sample.value().abs() >= f64::MAX
        || matches!(&*sample.name, SERIES_ENDED | LOGS_READABLE | SUPPLY)
}

/// Returns whether a metric is in a namespace that the router reads for ratios, essential metrics and the status page.
#[inline]
pub fn is_built_in_metric(name: &str) -> bool {
    name.starts_with("system.") || name.starts_with("kurrentdb.") || name.starts_with("tidegate.")
}
