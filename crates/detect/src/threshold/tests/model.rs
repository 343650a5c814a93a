//! Compares the detector with a simple definition that looks at all samples.

use proptest::prelude::*;

use super::*;
use crate::test_util::is_gap;

const STALE_AFTER: i64 = 60;

/// The definition.
#[derive(Default)]
struct Model {
    /// Time and value of the samples since the last change.
    window: Vec<(i64, f64)>,
    last: Option<i64>,
    /// The seconds between all samples.
    steps: Vec<i64>,
    open: bool,
}

impl Model {
    /// Adds a sample. Returns whether the state changes.
    fn add(&mut self, seconds: i64, value: f64, open: Rule, close: Rule) -> bool {
        if let Some(last) = self.last {
            if seconds <= last && last - seconds <= STALE_AFTER {
                return false;
            }
            if seconds < last || is_gap(seconds - last, &self.steps, STALE_AFTER) {
                self.window.clear();
            }
            self.steps.extend((seconds > last).then_some(seconds - last));
        }
        self.last = Some(seconds);
        self.window.push((seconds, value));
        let changes = if self.open {
            self.is_met(close, |value, limit| value < limit)
        } else {
            self.is_met(open, |value, limit| value > limit)
        };
        if changes {
            self.open = !self.open;
            self.window.clear();
        }
        changes
    }

    /// Returns whether the latest samples meet the rule.
    fn is_met(&self, rule: Rule, beyond: impl Fn(f64, f64) -> bool) -> bool {
        (0..self.window.len()).any(|start| {
            let window = &self.window[start..];
            let span = window[window.len() - 1].0 - window[0].0;
            window.iter().all(|(_, value)| beyond(*value, rule.limit()))
                && window.len() >= rule.samples() as usize
                && span >= i64::try_from(rule.duration().as_secs()).expect("short")
        })
    }
}

fn rule(limit: f64) -> impl Strategy<Value = Rule> {
    (prop_oneof![Just(0), 1..120_u64], 1..5_u32).prop_map(move |(seconds, samples)| {
        Rule::consistently(limit, Duration::from_secs(seconds)).with_samples(samples)
    })
}

/// Random samples with the seconds since the one before, most of them on the same side of the limits.
fn samples() -> impl Strategy<Value = Vec<(i64, f64)>> {
    let later = prop_oneof![20 => 1..30_i64, 2 => 55..65_i64, 1 => -70..0_i64, 1 => Just(0)];
    let value = prop_oneof![8 => Just(3.0), 1 => Just(2.0), 1 => Just(1.5), 1 => Just(1.0), 8 => Just(0.5)];
    // Long sequences, or rules with a duration would never be met.
    let stay = (value, prop::collection::vec(later, 1..15))
        .prop_map(|(value, laters)| laters.into_iter().map(|later| (later, value)).collect::<Vec<_>>());
    prop::collection::vec(stay, 0..12).prop_map(|stays| stays.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn opens_and_closes_by_the_definition(
        open in rule(2.0), close in rule(1.0), samples in samples(),
    ) {
        let mut detector = Threshold::core_load().with_open(open).with_close(close).build().expect("valid");
        let mut model = Model::default();
        let mut expected = Vec::new();
        let mut steps = Vec::new();
        let mut seconds = 1_000;
        for (later, value) in samples {
            seconds += later;
            steps.push(Ratio(seconds, value));
            if model.add(seconds, value, open, close) {
                expected.push(format!("{seconds} {}", if model.open { "warning" } else { "cleared" }));
            }
        }
        prop_assert_eq!(changes(&CORE_LOAD.play(&mut detector, &steps)), expected);
    }
}
