use std::time::Duration;

use tidegate_detect::Condition;
use tidegate_event::{Labels, Resource, Severity};
use tidegate_matcher::Matchers;

use super::*;
use crate::RuleAlert;
use crate::metric::{MetricRule, MetricRuleBuilder, Query};

fn rule(query: Query, open: Limit) -> MetricRuleBuilder {
    MetricRule::builder(RuleAlert::new("r"), query, open)
}

/// Evaluates one value each second, and returns one character for each.
///
/// In `values`, `~` marks a partial one. `-` is a missing value, and `/` one side of a ratio. In the result, `.` is no finding,
/// `o` open, `C` critical, `w` waiting to close, and `x` closed.
fn findings(rule: &MetricRuleBuilder, values: &str) -> String {
    let settings = rule.clone().build().expect("valid").settings;
    let mut series = Series::new(&settings, Resource::new(), Labels::default());
    let evaluate = |(second, text): (i64, &str)| {
        let value = match text {
            "-" => Err(Undefined::Missing),
            "/" => Err(Undefined::OneSide),
            _ => {
                Ok(Value { number: text.trim_matches('~').parse().expect("a number"), is_partial: text.contains('~') })
            }
        };
        let mut findings = Vec::new();
        series.evaluate(&settings, value, second * 1_000, &mut findings);
        match findings.first().map(|finding| &finding.condition) {
            None => '.',
            Some(Condition::Met(details)) if details.severity == Severity::Critical => 'C',
            Some(Condition::Met(_)) => 'o',
            Some(Condition::Cleared { .. }) => 'x',
            Some(_) => 'w',
        }
    };
    (0..).zip(values.split(' ')).map(evaluate).collect()
}

#[test]
fn findings_for_each_kind_of_value() {
    let second = Duration::from_secs(1);
    let rate = || Query::rate("m", Duration::from_mins(1));
    let above = rule(rate(), Limit::above(100.0)).with_critical(103.0);
    let below = rule(rate(), Limit::below(100.0)).with_critical(50.0);
    let lasting = rule(rate(), Limit::above(100.0).with_duration(second));
    let slow_close = above.clone().with_close(Limit::below(100.0).with_duration(2 * second));
    let ratio = rule(rate().with_divisor("n", Matchers::default()), Limit::above(0.5));
    let slow_ratio = ratio.clone().with_close(Limit::below(0.5).with_duration(2 * second));
    for (situation, rule, values, expected) in [
        ("it opens and closes", &above, "100 101 100", ".ox"),
        ("a missing value restarts the duration", &lasting, "101 - 101 101", "...o"),
        ("one side of a ratio does not", &lasting, "101 / 101", "..o"),
        ("a small change waits for 10 s", &above, "101 102 102 102 102 102 102 102 102 102 102", "o.........o"),
        ("the same value is not repeated", &above, "101 101 101 101 101 101 101 101 101 101 101", "o.........."),
        ("a clearly worse value", &above, "110 111 120", "C.C"),
        ("another severity", &above, "102 103 102", "oCo"),
        ("the value is normal again", &slow_close, "101 99 99 99", "oo.x"),
        ("a partial rate proves only a high rate", &above, "~101 ~103 ~102 ~1 1", "oC..x"),
        ("it proves no low rate", &below, "~1 99 ~1 ~101", ".oox"),
        ("a partial ratio opens, but does not close", &ratio, "~1 ~0 ~NaN 0", "o..x"),
        ("a ratio without traffic", &slow_ratio, "NaN 1 NaN NaN NaN", ".ow.x"),
    ] {
        assert_eq!(findings(rule, values), expected, "{situation}");
    }
}
