//! Parses numbers and timestamps.

/// Parses a value. NaN and infinities may be in any case.
pub(crate) fn value(text: &str) -> Option<f64> {
    text.parse().ok()
}

/// Parses a timestamp of the text format, in milliseconds since 1970.
pub(crate) fn millis(text: &str) -> Option<i64> {
    text.parse().ok()
}

/// Parses a timestamp of OpenMetrics, in seconds since 1970. Returns milliseconds, rounded.
pub(crate) fn millis_of_seconds(text: &str) -> Option<i64> {
    /// The highest integer up to which an `f64` represents all integers.
    const MAX: f64 = 9_007_199_254_740_992.0;
    let millis = (value(text)? * 1e3).round();
    #[expect(clippy::cast_possible_truncation, reason = "a whole number within what an `i64` holds")]
    (millis.abs() <= MAX).then_some(millis as i64)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn bits(text: &str) -> Option<u64> {
        value(text).map(f64::to_bits)
    }

    #[test]
    fn parses_values_as_written_by_dotnet() {
        for (text, number) in [
            ("0", 0.0),
            ("-0", -0.0),
            ("+1", 1.0),
            ("1E-06", 1e-6),
            ("2.14E-05", 2.14e-5),
            ("412316860416", 412_316_860_416.0),
            ("311.42101", 311.42101),
            ("+Inf", f64::INFINITY),
            ("-inf", f64::NEG_INFINITY),
            ("9007199254740993", 9_007_199_254_740_992.0),
            ("0.000000000000000001", 1e-18),
        ] {
            assert_eq!(bits(text), Some(f64::to_bits(number)), "{text}");
        }
        assert!(["NaN", "Nan", "nan"].iter().all(|text| value(text).is_some_and(f64::is_nan)));
        for invalid in ["", "-", ".", "-.", "1..2", "1.2.3", "0x10", "1_0", "12a", "--1", "1e", "Na", "١"] {
            assert_eq!(value(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn parses_timestamps_to_the_millisecond() {
        assert_eq!(millis("1785058212345"), Some(1_785_058_212_345));
        assert_eq!(millis("1785058212.345"), None);
        assert_eq!(millis_of_seconds("1785058212.345"), Some(1_785_058_212_345));
        assert_eq!(millis_of_seconds("-1.5"), Some(-1500));
        for invalid in ["NaN", "+Inf", "1e300", ""] {
            assert_eq!(millis_of_seconds(invalid), None, "{invalid}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(4096) })]

        #[test]
        fn formatted_numbers_parse_to_the_same_value(number in prop::num::f64::ANY) {
            for text in [format!("{number}"), format!("{number:e}"), format!("{number:?}")] {
                prop_assert_eq!(value(&text).map(f64::is_nan), Some(number.is_nan()));
                prop_assert!(number.is_nan() || bits(&text) == Some(number.to_bits()), "{}", text);
            }
        }
    }
}
