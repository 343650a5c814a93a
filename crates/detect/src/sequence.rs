use serde::{Deserialize, Serialize};

use crate::Rule;
use crate::clock::to_ms;

/// A [`Rule`] with its duration in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CompiledRule {
    pub(crate) limit: f64,
    pub(crate) span: Span,
}

impl CompiledRule {
    pub(crate) fn new(rule: Rule) -> Self {
        Self { limit: rule.limit(), span: Span { count: rule.samples(), milliseconds: to_ms(rule.duration()) } }
    }
}

/// The rules for opening and closing an issue.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rules {
    pub(crate) open: CompiledRule,
    pub(crate) close: CompiledRule,
}

impl Rules {
    pub(crate) fn new(open: Rule, close: Rule) -> Self {
        Self { open: CompiledRule::new(open), close: CompiledRule::new(close) }
    }
}

/// A number of measurements that must also last for a time.
#[derive(Debug, Clone, Copy)]
pub struct Span {
    /// The least number.
    pub count: u32,
    /// The least time from the first to the last.
    pub milliseconds: i64,
}

/// Consecutive measurements with the same result, such as samples beyond a limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Sequence {
    since: i64,
    count: u32,
    /// The seconds without measurements by which `since` was moved.
    #[serde(default)]
    skipped: u32,
}

impl Sequence {
    /// Adds a measurement with its time in milliseconds. Returns whether the sequence has lasted for `span`.
    pub fn extend(&mut self, at: i64, span: Span) -> bool {
        if self.count == 0 {
            self.since = at;
            self.skipped = 0;
        }
        self.count = self.count.saturating_add(1);
        self.count >= span.count && at - self.since >= span.milliseconds
    }

    /// Leaves out a time without measurements, in milliseconds.
    pub fn skip(&mut self, pause: i64) {
        self.since += pause;
        self.skipped = self.skipped.saturating_add(u32::try_from(pause / 1_000).unwrap_or(0));
    }

    /// Ends the sequence.
    pub fn end(&mut self) {
        self.count = 0;
    }

    /// Returns the number of measurements.
    pub fn count(&self) -> u32 {
        self.count
    }

    /// Returns the time of the first measurement, if there is one.
    pub fn began_at(&self) -> Option<i64> {
        Some(self.since()? - i64::from(self.skipped) * 1_000)
    }

    /// Returns that time plus the skipped pauses.
    pub fn since(&self) -> Option<i64> {
        (self.count > 0).then_some(self.since)
    }
}

impl Rules {
    pub(crate) fn closes(&self, value: f64) -> bool {
        closes(value, self.close.limit)
    }
}

/// Returns whether a value counts towards the close. A number of things is never below zero.
pub(crate) fn closes(value: f64, limit: f64) -> bool {
    value < limit || (value == 0.0 && limit == 0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_delays_the_end_but_keeps_the_start() {
        let (mut sequence, span) = (Sequence::default(), Span { count: 1, milliseconds: 60_000 });
        sequence.extend(0, span);
        sequence.skip(40_000);
        assert_eq!([99_000, 100_000].map(|at| sequence.extend(at, span)), [false, true]);
        assert_eq!(sequence.began_at(), Some(0));
        sequence.end();
        sequence.extend(200_000, span);
        assert_eq!(sequence.began_at(), Some(200_000));
    }
}
