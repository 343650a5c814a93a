//! The JSON form of times: RFC 3339 in UTC with milliseconds. Use with `#[serde(with = "tidegate_event::time")]`.

use std::borrow::Cow;

use chrono::format::{Parsed, StrftimeItems};
use chrono::{
    DateTime, Datelike, FixedOffset, MappedLocalTime, NaiveDate, NaiveDateTime, NaiveTime, SecondsFormat, Timelike, Utc,
};
use serde::{Deserialize, Deserializer, Serializer, de};

use crate::text;

/// Truncates a time to milliseconds and limits it to the years 0 to 9999, the range of the JSON form.
#[must_use]
pub fn truncate(at: DateTime<Utc>) -> DateTime<Utc> {
    const EARLIEST: i64 = -62_167_219_200; // 0000-01-01T00:00:00Z
    const LATEST: i64 = 253_402_300_799; // 9999-12-31T23:59:59Z
    // Each sample passes here. The methods of the naive time are the fastest.
    let naive = at.naive_utc();
    if (0..=9999).contains(&naive.year()) {
        return naive.with_nanosecond(naive.nanosecond() / 1_000_000 * 1_000_000).unwrap_or(naive).and_utc();
    }
    DateTime::from_timestamp(at.timestamp().clamp(EARLIEST, LATEST), 0).unwrap_or(DateTime::UNIX_EPOCH)
}

/// Formats a time: `2026-11-24T03:00:00.000Z`.
#[must_use]
pub fn format(at: DateTime<Utc>) -> String {
    format_in(&mut [0; 24], at).into_owned()
}

/// Formats a time, in `buffer` if possible.
fn format_in(buffer: &mut [u8; 24], at: DateTime<Utc>) -> Cow<'_, str> {
    format_fast(buffer, at).map_or_else(|| at.to_rfc3339_opts(SecondsFormat::Millis, true).into(), Cow::Borrowed)
}

/// Formats a time without an allocation. Returns `None` for leap seconds and for years outside 0 to 9999.
///
/// chrono takes only 17 ns longer, but its `String` would add an eighth to the allocations of a log line.
fn format_fast(text: &mut [u8; 24], at: DateTime<Utc>) -> Option<&str> {
    let at = at.naive_utc();
    let year = u32::try_from(at.year()).ok().filter(|year| *year <= 9999)?;
    let milli = Some(at.nanosecond() / 1_000_000).filter(|milli| *milli < 1000)?;
    *text = *b"0000-00-00T00:00:00.000Z";
    let date = [(0..4, year), (5..7, at.month()), (8..10, at.day())];
    let time = [(11..13, at.hour()), (14..16, at.minute()), (17..19, at.second()), (20..23, milli)];
    for (range, mut number) in date.into_iter().chain(time) {
        for digit in text[range].iter_mut().rev() {
            *digit += (number % 10) as u8;
            number /= 10;
        }
    }
    std::str::from_utf8(text).ok()
}

/// Serializes a time.
///
/// # Errors
/// Only errors of the serializer.
pub fn serialize<S: Serializer>(at: &DateTime<Utc>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&format_in(&mut [0; 24], *at))
}

/// Deserializes a time in one of the forms of [`parse`].
///
/// # Errors
/// If the text is not a time.
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<DateTime<Utc>, D::Error> {
    let text = Cow::<'de, str>::deserialize(deserializer)?;
    parse(&text).map(truncate).map_err(|error| de::Error::custom(format!("`{}`: {error}", text::line(&text, 60))))
}

/// Parses a time as people and programs write it. A time without a zone is in UTC.
///
/// It accepts RFC 3339 and these deviations: a blank for `T`; no seconds; only a date, for its midnight; a zone such as
/// `+0100`, `+01` or `UTC`, or none.
///
/// ```
/// use tidegate_event::time;
///
/// assert_eq!(time::format(time::parse("2026-11-24 04:00 +0100")?), "2026-11-24T03:00:00.000Z");
/// # Ok::<(), String>(())
/// ```
///
/// # Errors
/// If the text has another form. The error lists the valid forms.
pub fn parse(text: &str) -> Result<DateTime<Utc>, String> {
    parse_in(text, |local| MappedLocalTime::Single(local.and_utc()))
}

/// Like [`parse`], but `to_utc` converts a time without a zone.
///
/// # Errors
/// Also if the clocks change at this local time, so that it occurs twice or never.
pub fn parse_in(
    text: &str,
    to_utc: impl FnOnce(NaiveDateTime) -> MappedLocalTime<DateTime<Utc>>,
) -> Result<DateTime<Utc>, String> {
    // The strict parser is faster.
    if let Ok(at) = DateTime::parse_from_rfc3339(text) {
        return Ok(at.to_utc());
    }
    let invalid = || "a time is written like 2026-11-24T03:00:00Z or 2026-11-24 04:00 +0100".to_owned();
    // `date -Ins` and Python's logging write a decimal comma.
    let text = text.trim().replace(',', ".");
    let (local, zone) = split_zone(&text).ok_or_else(invalid)?;
    if !zone.is_empty() {
        let at = offset(zone).and_then(|offset| local.checked_sub_offset(offset));
        return at.map(|at| at.and_utc()).ok_or_else(invalid);
    }
    let problem = match to_utc(local) {
        MappedLocalTime::Single(at) => return Ok(at),
        MappedLocalTime::Ambiguous(..) => "occurs twice",
        MappedLocalTime::None => "does not exist",
    };
    Err(format!("{local} {problem} because the clocks change; add an offset, such as +01:00"))
}

/// Parses the date and the time of day, and returns the text after them.
fn split_zone(text: &str) -> Option<(NaiveDateTime, &str)> {
    // chrono would read 04-01-27 as a day of the year 4.
    if !text.get(..4)?.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let (date, rest) = NaiveDate::parse_and_remainder(text, "%Y-%m-%d").ok()?;
    if rest.is_empty() {
        return Some((date.into(), rest));
    }
    let rest = rest.strip_prefix(|letter: char| matches!(letter, 'T' | 't') || letter.is_whitespace())?;
    let parse = |format| NaiveTime::parse_and_remainder(rest, format).ok();
    let (time, zone) = parse("%H:%M:%S%.f").or_else(|| parse("%H:%M"))?;
    Some((date.and_time(time), zone.trim_start()))
}

/// Parses a zone. Names such as `CST` are ambiguous, so they are valid only after an offset, where Go prints them.
fn offset(zone: &str) -> Option<FixedOffset> {
    if ["Z", "UTC", "GMT"].iter().any(|name| name.eq_ignore_ascii_case(zone)) {
        return FixedOffset::east_opt(0);
    }
    let is_name = |name: &str| name.len() > 2 && name.bytes().all(|byte| byte.is_ascii_uppercase());
    let zone = zone.split_once(' ').filter(|(_, name)| is_name(name)).map_or(zone, |(offset, _)| offset);
    let mut parsed = Parsed::new();
    chrono::format::parse(&mut parsed, zone, StrftimeItems::new("%#z")).ok()?;
    parsed.to_fixed_offset().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_times_as_people_and_programs_write_them() {
        for text in [
            "2026-11-24T03:00:00Z",
            "2026-11-24T03:00:00+0000",
            "2026-11-24T04:00:00+01",
            "2026-11-23T21:30-05:30",
            "2026-11-24T03:00:00,000000000+00:00",
            "2026-11-24T03:00:00.000000",
            "2026-11-24t03:00z",
            "2026-11-24 3:00",
            " 2026-11-24 03:00:00 UTC\n",
            "2026-11-24 04:00:00 +0100 CET",
        ] {
            assert_eq!(format(parse(text).expect(text)), "2026-11-24T03:00:00.000Z", "{text}");
        }
        assert_eq!(parse("2026-11-24").map(format).as_deref(), Ok("2026-11-24T00:00:00.000Z"));
    }

    #[test]
    fn rejects_ambiguous_and_invalid_times() {
        let dates = ["", "today", "03:00", "04-01-27", "01/02/2027", "2026-02-30", "2026-11-24T", "1795489200"];
        let times = ["25:00", "03", "03:00:61", "03:00 CST", "3:00 PM", "03:00+2400", "03:00+0100x", "03:00Z PM"];
        for text in dates.map(str::to_owned).into_iter().chain(times.map(|time| format!("2026-11-24 {time}"))) {
            assert!(parse(&text).is_err(), "{text}");
        }
    }

    #[test]
    fn converts_only_times_without_a_zone() {
        let skipped = |_| MappedLocalTime::None;
        assert!(parse_in("2027-03-28 02:30 +01", skipped).is_ok());
        let error = parse_in("2027-03-28 02:30", skipped).expect_err("a skipped hour");
        assert!(error.starts_with("2027-03-28 02:30:00 does not exist"), "{error}");
    }

    #[test]
    fn formats_times_like_chrono() {
        let leap = DateTime::from_timestamp(1_483_228_799, 1_999_000_000).expect("a leap second");
        let ends = [DateTime::<Utc>::MIN_UTC, DateTime::<Utc>::MAX_UTC, leap];
        let millis = (-62_167_219_200_000..253_402_300_800_000_i64).step_by(9_876_543_211);
        for at in ends.into_iter().chain(millis.filter_map(DateTime::from_timestamp_millis)) {
            assert_eq!(format(at), at.to_rfc3339_opts(SecondsFormat::Millis, true));
        }
    }
}
