//! Formats numbers, times and durations for people. All sinks and detectors use the same format.
//!
//! ```
//! use tidegate_event::{Reading, figure};
//!
//! let reading = Reading::new("tidegate.disk_usage", 0.8246, "1").with_limit(0.8);
//! assert_eq!(figure::reading(&reading), "82.5 % (limit 80 %)");
//! assert_eq!(figure::bytes(442_703_754_854.4), "412.3 GiB");
//! ```

use std::cmp::Ordering;

use chrono::{DateTime, TimeDelta, Utc};

use crate::Reading;
use crate::internal::desaturate;

/// The maximum number of decimals.
const DECIMALS: usize = 6;
/// The maximum number of decimals for a value without a limit.
const DECIMALS_ALONE: usize = 3;

/// Formats a reading with its limit: `82.5 % (limit 80 %)`, `412.3 GiB`, `2.3 (limit 2)`.
///
/// A value without a unit is a percentage if its name ends with `usage`, `utilization` or `ratio`. A value with a limit
/// has as many decimals as needed to show on which side of the limit it is: one to six, or none for a whole number.
/// Below 0.1, it has two significant digits if six decimals allow that.
pub fn reading(reading: &Reading) -> String {
    if desaturate(reading.value).is_infinite() {
        let sign = if reading.value < 0.0 { '-' } else { '+' };
        let limit = |value| format!(" (limit {})", self::reading(&Reading { value, limit: None, ..reading.clone() }));
        return format!("{sign}Inf{}", reading.limit.map(limit).unwrap_or_default());
    }
    let scale = Scale::of(reading);
    let value = reading.value * scale.factor;
    let Some(limit) = reading.limit.map(|limit| limit * scale.factor) else {
        return scale.alone(value);
    };
    let places = decimals_beside(value, &[limit]).unwrap_or(DECIMALS);
    let shown = small(value, limit).unwrap_or_else(|| decimals(value, places));
    let limit = match reading.limit {
        // 64 MiB, and not 0.0625 GiB.
        Some(small) if &*reading.unit == "By" && limit.abs() < 1.0 => bytes(small),
        _ => scale.with_unit(&number(limit)),
    };
    format!("{} (limit {limit})", scale.with_unit(&shown))
}

/// Formats a number of bytes in the largest unit that fits: `412.3 GiB`.
pub fn bytes(value: f64) -> String {
    let scale = Scale::bytes(value);
    scale.alone(value * scale.factor)
}

/// Formats a number with as few decimals as possible, at most six: `4`, `0.85`.
pub fn number(value: f64) -> String {
    shortest(value, DECIMALS)
}

/// Returns how many decimals `value` needs to show on which side of each limit it is, at least one. Returns `None` if
/// six are not enough.
pub fn decimals_beside(value: f64, limits: &[f64]) -> Option<usize> {
    let is_distinct = |places: &usize| {
        let shown: f64 = format!("{value:.*}", *places).parse().unwrap_or(f64::NAN);
        limits.iter().all(|limit| {
            let side = value.partial_cmp(limit);
            // The limit is rounded too.
            shown.partial_cmp(limit) == side && (side == Some(Ordering::Equal) || number(shown) != number(*limit))
        })
    };
    (1..=DECIMALS).find(is_distinct)
}

/// Formats a time to the second: `2026-11-24 03:00:00 UTC`.
pub fn time(at: DateTime<Utc>) -> String {
    at.format("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// Formats a duration in its two largest units: `2 h 5 min`, `10 s`, `less than 1 s`.
pub fn span(span: TimeDelta) -> String {
    let seconds = span.num_seconds();
    let parts = [(seconds / 86_400, "d"), (seconds / 3_600 % 24, "h"), (seconds / 60 % 60, "min"), (seconds % 60, "s")];
    let Some(first) = parts.iter().position(|(count, _)| *count > 0) else {
        return "less than 1 s".to_owned();
    };
    let (count, unit) = parts[first];
    match parts.get(first + 1) {
        Some((rest, below)) if *rest > 0 => format!("{count} {unit} {rest} {below}"),
        _ => format!("{count} {unit}"),
    }
}

/// Formats a start time and the duration until `now`: `2026-11-24 03:00:00 UTC, for 2 h 5 min`. The duration is left
/// out in the first second.
pub fn since(from: DateTime<Utc>, now: DateTime<Utc>) -> String {
    let held = now - from;
    if held < TimeDelta::seconds(1) { time(from) } else { format!("{}, for {}", time(from), span(held)) }
}

/// The factor and unit in which a value is shown.
struct Scale<'a> {
    factor: f64,
    unit: &'a str,
    /// Whether the value always has one decimal, as `412.3 GiB` does.
    rounded: bool,
}

impl<'a> Scale<'a> {
    fn of(reading: &'a Reading) -> Self {
        match &*reading.unit {
            "By" => Self::bytes(reading.value),
            "1" if is_share(&reading.name) => Self { factor: 100.0, unit: "%", rounded: false },
            "1" => Self { factor: 1.0, unit: "", rounded: false },
            unit => Self { factor: 1.0, unit, rounded: false },
        }
    }

    fn bytes(value: f64) -> Self {
        const UNITS: [&str; 6] = ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
        let mut scale = (1.0, "B");
        for unit in UNITS {
            // Avoid "1024.0 KiB": from here on the value rounds to 1.0 of the next unit.
            if value.abs() / scale.0 < 1023.95 {
                break;
            }
            scale = (scale.0 * 1024.0, unit);
        }
        Self { factor: 1.0 / scale.0, unit: scale.1, rounded: scale.1 != "B" }
    }

    /// Formats a value that has no limit.
    fn alone(&self, value: f64) -> String {
        self.with_unit(&if self.rounded { format!("{value:.1}") } else { shortest(value, DECIMALS_ALONE) })
    }

    fn with_unit(&self, figure: &str) -> String {
        // UCUM annotations in braces name what is counted: `{node}`, `{request}/s`.
        let unit = match self.unit.strip_prefix('{').and_then(|unit| unit.split_once('}')) {
            Some((counted, per)) if figure == "1" => format!("{counted}{per}"),
            Some((counted, per)) => plural(counted) + per,
            // UCUM writes byte as `By`, as in `By/s`.
            None => self.unit.replace("By", "B"),
        };
        if unit.is_empty() { figure.to_owned() } else { format!("{figure} {unit}") }
    }
}

/// Returns the plural of an English noun by the regular rules. A word that ends with a single `s` is already a plural.
fn plural(word: &str) -> String {
    match word.strip_suffix('y') {
        Some(stem) if !stem.ends_with(['a', 'e', 'o', 'u']) => format!("{stem}ies"),
        _ if ["ss", "x", "ch", "sh"].iter().any(|ending| word.ends_with(ending)) => format!("{word}es"),
        _ if word.is_empty() || word.ends_with('s') => word.to_owned(),
        _ => format!("{word}s"),
    }
}

fn is_share(name: &str) -> bool {
    ["usage", "utilization", "ratio"].iter().any(|ending| name.ends_with(ending))
}

/// Formats a number with this many decimals, or none if it is whole.
fn decimals(value: f64, places: usize) -> String {
    let places = if value.fract() == 0.0 { 0 } else { places };
    format!("{value:.places$}")
}

/// Formats a value below 0.1 with two significant digits, or with more to show on which side of the limit it is.
fn small(value: f64, limit: f64) -> Option<String> {
    if value.abs() >= 0.1 {
        return None;
    }
    let is_precise = |text: &String| {
        let shown: f64 = text.parse().unwrap_or(f64::NAN);
        text.trim_start_matches(['-', '0', '.']).len() >= 2 && shown.partial_cmp(&limit) == value.partial_cmp(&limit)
    };
    let text = (1..=DECIMALS).map(|places| format!("{value:.places$}")).find(is_precise)?;
    Some(text.trim_end_matches('0').to_owned())
}

/// Formats a number with as few decimals as possible, up to `places`.
fn shortest(value: f64, places: usize) -> String {
    let text = format!("{value:.places$}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_readings_with_units_and_limits() {
        let table = [
            ("tidegate.disk_usage", 0.825, Some(0.8), "1", "82.5 % (limit 80 %)"),
            ("tidegate.disk_usage", 0.8246, Some(0.8), "1", "82.5 % (limit 80 %)"),
            ("tidegate.disk_usage", 0.800_04, Some(0.8), "1", "80.004 % (limit 80 %)"),
            ("tidegate.disk_usage", 0.8, Some(0.8), "1", "80 % (limit 80 %)"),
            ("tidegate.disk_usage", 0.824_61, None, "1", "82.461 %"),
            ("tidegate.core_load", 2.3, Some(2.0), "1", "2.3 (limit 2)"),
            ("tidegate.core_load", 2.04, Some(2.0), "1", "2.04 (limit 2)"),
            ("tidegate.core_load", 1.999_9, Some(2.0), "1", "1.9999 (limit 2)"),
            ("system.cpu.physical.count", 4.0, None, "1", "4"),
            ("system.filesystem.used", 442_703_754_854.4, None, "By", "412.3 GiB"),
            ("waiting", 250.0, Some(100.0), "{order}", "250 orders (limit 100 orders)"),
            ("leaders", 2.0, Some(1.0), "{node}", "2 nodes (limit 1 node)"),
            ("entries", 0.0, None, "{entry}", "0 entries"),
            ("batches", 1.5, None, "{batch}/s", "1.5 batches/s"),
            ("started", 2.0, None, "{process}", "2 processes"),
            ("served", 2.0, None, "{requests}", "2 requests"),
            ("odd", 2.0, None, "{}", "2"),
            ("odd", 2.0, None, "{", "2 {"),
            ("drift", -0.000_4, Some(0.0), "s", "-0.0004 s (limit 0 s)"),
            ("flush", 0.004_12, Some(0.5), "s", "0.0041 s (limit 0.5 s)"),
            ("flush", 0.049_96, Some(0.05), "s", "0.04996 s (limit 0.05 s)"),
            ("flush", 0.0, Some(0.5), "s", "0 s (limit 0.5 s)"),
            ("usage", 0.000_41, Some(0.5), "1", "0.041 % (limit 50 %)"),
            ("free", 512.0, Some(1024.0), "By", "512 B (limit 1024 B)"),
            ("lag", 3_221_225_472.0, Some(67_108_864.0), "By", "3 GiB (limit 64.0 MiB)"),
            ("free", 100.0, None, "By", "100 B"),
            ("free", 1_048_575.0, None, "By", "1.0 MiB"),
            ("size", 536_870_912_000.0, None, "By", "500.0 GiB"),
            ("change", -2048.0, None, "By", "-2.0 KiB"),
            ("latency", 0.25, None, "s", "0.25 s"),
            ("rate", 100.0, None, "GiBy/h", "100 GiB/h"),
            ("large", 2e15, None, "1", "2000000000000000"),
        ];
        for (name, value, limit, unit, text) in table {
            let mut figure = Reading::new(name, value, unit);
            figure.limit = limit;
            assert_eq!(reading(&figure), text);
        }
    }

    #[test]
    fn formats_bytes_in_the_largest_unit_that_fits() {
        let gib = 1024.0 * 1024.0 * 1024.0;
        assert_eq!([bytes(0.0), bytes(1023.0), bytes(1024.0)], ["0 B", "1023 B", "1.0 KiB"]);
        assert_eq!(
            [bytes(412.3 * gib), bytes(1023.96 * gib), bytes(2e30)],
            ["412.3 GiB", "1.0 TiB", "1734723475976.8 EiB"]
        );
    }

    #[test]
    fn formats_numbers_with_the_fewest_decimals() {
        assert_eq!([number(4.0), number(0.85), number(0.000_000_1), number(100.0)], ["4", "0.85", "0", "100"]);
    }

    #[test]
    fn finds_the_decimals_that_distinguish_a_value_from_its_limits() {
        assert_eq!(decimals_beside(2.3, &[]), Some(1));
        assert_eq!(decimals_beside(89.996, &[80.0, 90.0]), Some(3));
        assert_eq!(decimals_beside(2.0, &[2.0]), Some(1));
        assert_eq!(decimals_beside(51.901_2, &[51.899_999_7]), Some(3));
        assert_eq!(decimals_beside(2.000_001, &[2.0]), Some(6));
        assert_eq!(decimals_beside(2.000_000_01, &[2.0]), None);
    }

    #[test]
    fn formats_durations_in_two_units() {
        let table = [
            (-5, "less than 1 s"),
            (0, "less than 1 s"),
            (1, "1 s"),
            (59, "59 s"),
            (60, "1 min"),
            (130, "2 min 10 s"),
            (7_500, "2 h 5 min"),
            (7_210, "2 h"),
            (266_400, "3 d 2 h"),
        ];
        for (seconds, text) in table {
            assert_eq!(span(TimeDelta::seconds(seconds)), text);
        }
        assert_eq!(span(TimeDelta::milliseconds(999)), "less than 1 s");
    }

    #[test]
    fn leaves_out_the_duration_in_the_first_second() {
        let from = DateTime::from_timestamp(1_795_489_200, 0).expect("a time");
        let after = |milliseconds| since(from, from + TimeDelta::milliseconds(milliseconds));
        assert_eq!([after(-5_000), after(0), after(999)], ["2026-11-24 03:00:00 UTC"; 3]);
        assert_eq!(after(1_000), "2026-11-24 03:00:00 UTC, for 1 s");
        assert_eq!(after(7_500_000), "2026-11-24 03:00:00 UTC, for 2 h 5 min");
    }
}
