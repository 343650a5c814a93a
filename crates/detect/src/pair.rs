//! Finds the two values of a ratio that belong to one measurement.

use tidegate_event::Sample;

/// The validity of a denominator that rarely changes, such as the number of cores.
pub(crate) const LASTING: i64 = i64::MAX;
/// The most milliseconds between the samples of one measurement. A source may read the clock for each.
const SPREAD: u64 = 500;

/// The latest numerator and denominator of a resource.
///
/// If the source sends both in each measurement, a numerator waits for its own denominator. Otherwise it uses the last one.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Pair {
    numerator: Term,
    denominator: Term,
    /// Whether the next numerator is expected to have a denominator of its own.
    expects_denominator: bool,
    /// Whether the last quotient had both values from one measurement.
    was_complete: bool,
    /// Whether the numerator before the last one had no valid denominator either.
    lacks_denominator: bool,
    /// Above 0 if this measurement or the one before had several series.
    ambiguity: u8,
}

/// A numerator or a denominator.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Term {
    /// NaN means no value. Samples are never NaN.
    value: f64,
    /// The time in milliseconds.
    at: i64,
    /// A hash of the labels; 0 without any.
    labels: u32,
    /// Whether the other value of its measurement is still missing.
    is_single: bool,
}

/// The reason why samples give no reliable ratio.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Defect {
    NoDenominator,
    /// Several series of one resource differ only by their labels.
    Ambiguous,
}

/// A numerator divided by its denominator.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Quotient {
    pub(crate) value: f64,
    pub(crate) numerator: f64,
    pub(crate) denominator: f64,
}

impl Default for Term {
    fn default() -> Self {
        Self { value: f64::NAN, at: i64::MIN, labels: 0, is_single: false }
    }
}

impl Term {
    pub(crate) fn new(value: f64, at: i64) -> Self {
        Self { value, at, labels: 0, is_single: true }
    }

    #[inline]
    #[expect(clippy::cast_possible_truncation, reason = "a part of a hash is a hash")]
    pub(crate) fn of(sample: &Sample) -> Self {
        Self { labels: sample.labels.digest() as u32, ..Self::new(sample.value(), sample.at.timestamp_millis()) }
    }

    fn is_near(self, other: Self) -> bool {
        self.at.abs_diff(other.at) <= SPREAD
    }

    fn conflicts_with(self, other: Self) -> bool {
        self.labels != other.labels && self.is_near(other)
    }
}

impl Pair {
    /// Adds a numerator. An earlier denominator is valid for `keep` milliseconds.
    pub(crate) fn numerator(&mut self, new: Term, keep: i64) -> Option<Quotient> {
        let former = std::mem::replace(&mut self.numerator, new);
        if new.conflicts_with(former) {
            self.ambiguity = 2;
        } else if !new.is_near(former) {
            self.ambiguity = self.ambiguity.saturating_sub(1);
        }
        if self.denominator.at == new.at || (self.denominator.is_single && self.denominator.is_near(new)) {
            self.expects_denominator = self.was_complete;
            return self.complete();
        }
        let is_valid = !self.denominator.value.is_nan() && self.denominator.at.abs_diff(new.at) <= keep.unsigned_abs();
        self.was_complete = false;
        self.lacks_denominator = !is_valid && former.is_single && !former.is_near(new);
        if std::mem::take(&mut self.expects_denominator) || !is_valid {
            return None;
        }
        self.quotient()
    }

    /// Adds a denominator. It completes a numerator of the same measurement that arrived first.
    pub(crate) fn denominator(&mut self, new: Term) -> Option<Quotient> {
        let former = std::mem::replace(&mut self.denominator, new);
        if new.conflicts_with(former) {
            self.ambiguity = 2;
        }
        if !self.numerator.is_single || !self.numerator.is_near(new) {
            return None;
        }
        self.expects_denominator = true;
        self.complete()
    }

    /// Returns why the samples give no reliable ratio.
    pub(crate) fn defect(&self) -> Option<Defect> {
        if self.ambiguity > 0 {
            Some(Defect::Ambiguous)
        } else {
            self.lacks_denominator.then_some(Defect::NoDenominator)
        }
    }

    fn complete(&mut self) -> Option<Quotient> {
        let quotient = self.quotient()?;
        (self.numerator.is_single, self.denominator.is_single) = (false, false);
        (self.was_complete, self.lacks_denominator) = (true, false);
        Some(quotient)
    }

    fn quotient(&self) -> Option<Quotient> {
        let Self { numerator, denominator, .. } = self;
        let is_other_series = self.ambiguity > 0 && denominator.labels != 0 && denominator.labels != numerator.labels;
        divide(numerator.value, denominator.value).filter(|_| !is_other_series)
    }
}

/// Returns `None` for values that make no sense: a negative numerator, or a denominator that is not positive.
fn divide(numerator: f64, denominator: f64) -> Option<Quotient> {
    let value = numerator / denominator;
    (numerator >= 0.0 && denominator > 0.0 && value.is_finite()).then_some(Quotient { value, numerator, denominator })
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEEP: i64 = 60_000;

    fn value(quotient: Option<Quotient>) -> Option<f64> {
        quotient.map(|quotient| quotient.value)
    }

    #[test]
    fn uses_the_last_denominator_until_it_is_too_old() {
        let mut pair = Pair::default();
        assert_eq!(pair.denominator(Term::new(4.0, 0)), None);
        assert_eq!(value(pair.numerator(Term::new(8.0, 0), KEEP)), Some(2.0));
        assert_eq!(value(pair.numerator(Term::new(6.0, KEEP), KEEP)), Some(1.5));
        assert_eq!(value(pair.numerator(Term::new(6.0, KEEP + 1), KEEP)), None);
    }

    #[test]
    fn accepts_the_numerator_first_if_the_times_are_equal() {
        let mut pair = Pair::default();
        assert_eq!(pair.numerator(Term::new(8.0, 5), KEEP), None);
        assert_eq!(value(pair.denominator(Term::new(4.0, 5))), Some(2.0));
        assert_eq!(pair.denominator(Term::new(4.0, 5)), None, "used once");
        let mut other = Pair::default();
        assert_eq!(other.numerator(Term::new(8.0, 5), KEEP), None);
        assert_eq!(other.denominator(Term::new(4.0, 1_005)), None, "another measurement");
    }

    #[test]
    fn uses_the_values_of_one_measurement_in_any_order() {
        // Each bit is the order of one measurement. The denominator grows each time.
        for (orders, spread) in (0..64).flat_map(|orders| [(orders, 0), (orders, 3)]) {
            let mut pair = Pair::default();
            for round in 0..6 {
                let (at, total) = (i64::from(round) * 15_000, f64::from(1 << round));
                let results = if orders & (1 << round) == 0 {
                    [pair.denominator(Term::new(total, at)), pair.numerator(Term::new(total / 2.0, at + spread), KEEP)]
                } else {
                    [pair.numerator(Term::new(total / 2.0, at), KEEP), pair.denominator(Term::new(total, at + spread))]
                };
                // Until then, this looks like a source that sends its denominator only once.
                let is_undecided = round == 1 && orders & 3 == 2;
                assert!(is_undecided || results.map(value) == [None, Some(0.5)], "{orders:b} {round}: {results:?}");
            }
        }
    }

    #[test]
    fn never_mixes_series_that_differ_by_a_label() {
        let term = |value, labels| Term { labels, ..Term::new(value, 0) };
        let mut pair = Pair::default();
        pair.denominator(term(1_000.0, 1));
        pair.denominator(term(10.0, 2));
        assert_eq!(pair.numerator(term(100.0, 1), KEEP), None);
        assert_eq!(value(pair.numerator(term(5.0, 2), KEEP)), Some(0.5));
        assert_eq!(pair.defect(), Some(Defect::Ambiguous));
    }

    #[test]
    fn ignores_impossible_values() {
        for (numerator, denominator) in [(1.0, 0.0), (1.0, -4.0), (-1.0, 4.0), (f64::MAX, f64::MIN_POSITIVE)] {
            let mut pair = Pair::default();
            pair.denominator(Term::new(denominator, 0));
            assert_eq!(pair.numerator(Term::new(numerator, 0), KEEP), None, "{numerator} / {denominator}");
        }
    }
}
