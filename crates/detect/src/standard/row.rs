//! A row in the tables of the standard thresholds.

use crate::ThresholdBuilder;

/// A standard threshold. [`standard`](crate::standard()) and the configuration file have each of them.
#[derive(Debug, Clone, Copy)]
pub struct Standard {
    /// The default settings, with the kind.
    pub builder: fn() -> ThresholdBuilder,
    /// The unit of its limits in the file.
    pub unit: Unit,
}

/// The unit of the limits of a threshold in the configuration file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// A number.
    Number,
    /// A number for each core.
    PerCore,
    /// A share, such as `0.8` or `"80%"`.
    Share,
    /// A duration, shown in seconds.
    Seconds,
    /// A duration, shown in its largest whole unit.
    Duration,
    /// The time until a date.
    TimeLeft,
    /// The file cannot change the limits. The text describes when the issue opens and closes.
    Fixed(&'static str),
}
