//! Durations and sizes as text, such as `30s` and `64MiB`.

use std::time::Duration;

/// The names of each unit of time, and its milliseconds.
const TIMES: [(&[&str], u64); 7] = [
    (&["ms", "msec", "millisecond", "milliseconds"], 1),
    (&["s", "sec", "secs", "second", "seconds"], 1_000),
    (&["m", "min", "mins", "minute", "minutes"], 60_000),
    (&["h", "hr", "hrs", "hour", "hours"], 3_600_000),
    (&["d", "day", "days"], 86_400_000),
    (&["w", "week", "weeks"], 7 * 86_400_000),
    (&["y", "year", "years"], 365 * 86_400_000),
];
/// The names of each unit of size, and its bytes.
const SIZES: [(&[&str], u64); 11] = [
    (&["B", "byte", "bytes"], 1),
    (&["KiB", "Ki", "K"], 1 << 10),
    (&["MiB", "Mi", "M"], 1 << 20),
    (&["GiB", "Gi", "G"], 1 << 30),
    (&["TiB", "Ti", "T"], 1 << 40),
    (&["PiB", "Pi", "P"], 1 << 50),
    (&["kB"], 1_000),
    (&["MB"], 1_000_u64.pow(2)),
    (&["GB"], 1_000_u64.pow(3)),
    (&["TB"], 1_000_u64.pow(4)),
    (&["PB"], 1_000_u64.pow(5)),
];

/// The longest duration accepted: one year.
const LONGEST: Duration = Duration::from_hours(24 * 365);

/// Parses a share: `0.8` or `80%`.
///
/// # Errors
/// If the text has another form, or the share is not above 0 and at most 1. The error lists the valid forms.
pub fn parse_share(text: &str) -> Result<f64, String> {
    let invalid = || "use a number above 0 and up to 1, or a percentage: 0.8 or 80%".to_owned();
    let text = text.trim();
    let share = match text.strip_suffix('%') {
        Some(percent) => percent.trim().parse::<f64>().map_err(|_| invalid())? / 100.0,
        None => text.parse().map_err(|_| invalid())?,
    };
    if share > 1.0 && share <= 100.0 && !text.ends_with('%') {
        return Err(format!("a share is at most 1; for {text} percent use {} or {text}%", share / 100.0));
    }
    if share > 0.0 && share <= 1.0 { Ok(share) } else { Err(invalid()) }
}

/// Parses a duration: numbers with units, such as `500ms`, `30s`, `1.5h`, `1h30m`, `2 days` or `1w`. `0` needs no unit.
///
/// # Errors
/// If the text has another form or is longer than a year. The error lists the valid forms.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let invalid = || "a duration is a number and a unit: 500ms, 30s, 5m, 1h30m, 2d or 1w".to_owned();
    let mut rest = text.trim();
    if rest == "0" {
        return Ok(Duration::ZERO);
    }
    let mut total = Duration::ZERO;
    loop {
        let term = Term::split_off(&mut rest).ok_or_else(invalid)?;
        if term.unit == "M" {
            return Err("`M` can mean minutes or months; use `m` for minutes or `d` for days".to_owned());
        }
        let milliseconds = term.factor(&TIMES).ok_or_else(invalid)?;
        let nanoseconds = term.times(milliseconds * 1_000_000).map_or(Duration::MAX, Duration::from_nanos);
        total = total.saturating_add(nanoseconds);
        if total > LONGEST {
            return Err("the longest duration is a year, 365d".to_owned());
        }
        if rest.is_empty() {
            return Ok(total);
        }
    }
}

/// Parses a size in bytes: a number and a unit, such as `512B`, `64MiB`, `1.5GiB` or `1GB`.
///
/// `kB`, `MB` and `GB` are powers of 1,000. `KiB`, `Ki` and `K` and their multiples are powers of 1,024.
///
/// # Errors
/// If the text has another form or exceeds 64 bits. The error lists the valid forms.
pub fn parse_size(text: &str) -> Result<u64, String> {
    let invalid = || "a size is a number and a unit: 512B, 64MiB, 1.5GiB or 1GB".to_owned();
    let mut rest = text.trim();
    let term = Term::split_off(&mut rest).filter(|_| rest.is_empty()).ok_or_else(invalid)?;
    let bytes = term.factor(&SIZES).ok_or_else(invalid)?;
    term.times(bytes).ok_or_else(|| "the size is too large; the largest is 16383PiB".to_owned())
}

/// A decimal number and its unit.
struct Term<'a> {
    whole: &'a str,
    fraction: &'a str,
    unit: &'a str,
}

impl<'a> Term<'a> {
    /// Removes the first term and the blanks after it from `text`.
    fn split_off(text: &mut &'a str) -> Option<Self> {
        let number = take_while(text, |letter| letter.is_ascii_digit() || letter == '.');
        let unit = take_while(text, |letter| letter.is_ascii_alphabetic());
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let has_digits = !whole.is_empty() || !fraction.is_empty();
        (has_digits && !fraction.contains('.')).then_some(Self { whole, fraction, unit })
    }

    /// Looks up the unit, in any letter case.
    fn factor(&self, units: &[(&[&str], u64)]) -> Option<u64> {
        let found = units.iter().find(|(names, _)| names.iter().any(|name| name.eq_ignore_ascii_case(self.unit)));
        found.map(|(_, factor)| *factor)
    }

    /// Multiplies the number exactly and rounds down; `None` if the result exceeds 64 bits.
    fn times(&self, factor: u64) -> Option<u64> {
        let value = |digit: u8| u64::from(digit - b'0');
        let whole = self.whole.bytes().try_fold(0_u64, |sum, digit| sum.checked_mul(10)?.checked_add(value(digit)))?;
        let fraction = self.fraction.bytes().rev().fold(0, |sum, digit| (sum + value(digit) * factor) / 10);
        whole.checked_mul(factor)?.checked_add(fraction)
    }
}

/// Removes and returns the first letters of `text` that match, and skips the blanks after them.
fn take_while<'a>(text: &mut &'a str, matches: fn(char) -> bool) -> &'a str {
    let (taken, rest) = text.split_at(text.find(|letter| !matches(letter)).unwrap_or(text.len()));
    *text = rest.trim_start();
    taken
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_durations() {
        let table = [
            ("0", 0),
            ("500ms", 500),
            ("30s", 30_000),
            ("1.5s", 1_500),
            ("5m", 300_000),
            ("5min", 300_000),
            ("1h", 3_600_000),
            ("2d", 172_800_000),
            ("1h30m", 5_400_000),
            (" 1 Hour 30\u{a0}min ", 5_400_000),
            ("1m0.5s", 60_500),
            (".5h", 1_800_000),
            ("0.29s", 290),
            ("5 minutes", 300_000),
            ("1w", 604_800_000),
            ("1y", 31_536_000_000),
        ];
        for (text, milliseconds) in table {
            assert_eq!(parse_duration(text).expect(text).as_millis(), milliseconds, "{text}");
        }
    }

    #[test]
    fn rejects_invalid_durations() {
        let forms = ["", "5", "s", ".s", "-1s", "1..2s", "nan", "1e3s", "ſ", "1h30", "1 30m", "1,5h", "1M", "1h-5m"];
        for text in forms.into_iter().chain(["2y", "400d", "365d1ms", "99999999999999999999h"]) {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn parses_sizes() {
        for (text, bytes) in [
            ("0B", 0),
            ("512B", 512),
            ("64MiB", 64 << 20),
            ("16 GiB", 16 << 30),
            ("1PiB", 1 << 50),
            ("1GB", 1_000_000_000),
            ("1.1 kb", 1_100),
            ("1.5GiB", 3 << 29),
            ("512Mi", 512 << 20),
            (" 2g ", 2 << 30),
            ("18446744073709551615B", u64::MAX),
        ] {
            assert_eq!(parse_size(text).expect(text), bytes, "{text}");
        }
    }

    #[test]
    fn rejects_invalid_sizes() {
        for text in ["", "64", "MiB", "1,5GB", "1GB1MB", "-1B", "16384PiB", "99999999PiB", "1e3B"] {
            assert!(parse_size(text).is_err(), "{text}");
        }
    }

    #[test]
    fn parses_shares_and_percentages() {
        for (text, share) in [("0.8", 0.8), ("80%", 0.8), ("1", 1.0), ("100 %", 1.0)] {
            assert!((parse_share(text).expect("a share") - share).abs() < 1e-12, "{text}");
        }
        for text in ["0", "-0.1", "101%", "nan", "inf", "", "%", "80 percent"] {
            assert!(parse_share(text).is_err(), "{text}");
        }
        let error = parse_share("80").expect_err("more than the whole");
        assert_eq!(error, "a share is at most 1; for 80 percent use 0.8 or 80%");
    }
}
