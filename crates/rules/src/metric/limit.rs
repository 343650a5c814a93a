use std::time::Duration;

use tidegate_detect::internal::{Span, to_ms};

/// A limit, and how long the values must be beyond it. A value equal to the limit is not beyond it.
#[derive(Debug, Clone, Copy, PartialEq)]
#[must_use]
pub struct Limit {
    pub(super) value: f64,
    pub(super) is_above: bool,
    /// Whether a value equal to the limit counts.
    pub(super) is_inclusive: bool,
    /// In milliseconds.
    pub(super) duration: i64,
}

impl Limit {
    /// Creates a limit that one value above `value` meets.
    pub fn above(value: f64) -> Self {
        Self { value, is_above: true, is_inclusive: false, duration: 0 }
    }

    /// Creates a limit that one value below `value` meets.
    pub fn below(value: f64) -> Self {
        Self { is_above: false, ..Self::above(value) }
    }

    /// Sets how long all values must be beyond the limit, without missing data.
    pub fn with_duration(self, duration: Duration) -> Self {
        Self { duration: to_ms(duration), ..self }
    }

    /// Returns the limit that all other values meet at once.
    pub fn opposite(self) -> Self {
        Self { is_above: !self.is_above, is_inclusive: !self.is_inclusive, duration: 0, ..self }
    }

    /// Returns how far `value` is beyond the limit; negative on the other side.
    pub(super) fn excess(self, value: f64) -> f64 {
        if self.is_above { value - self.value } else { self.value - value }
    }

    pub(super) fn is_met(self, value: f64) -> bool {
        if self.is_inclusive { self.excess(value) >= 0.0 } else { self.excess(value) > 0.0 }
    }

    /// Returns how long the values must meet it.
    pub(super) fn span(self) -> Span {
        Span { count: 1, milliseconds: self.duration }
    }

    /// Returns `above` or `below`.
    pub(super) fn side(self) -> &'static str {
        if self.is_above { "above" } else { "below" }
    }
}
