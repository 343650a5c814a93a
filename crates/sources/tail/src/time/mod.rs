//! Reads the times of log lines.

mod common;
mod zone;

use chrono::format::{Parsed, StrftimeItems, parse, parse_and_remainder};
use chrono::{DateTime, Datelike, NaiveDateTime, TimeDelta, Utc};

pub(crate) use self::zone::Zone;

/// The formats of common programs, without the time zone at the end. None of them can be confused with another one.
const FORMATS: [&str; 13] = [
    "%Y-%m-%dT%H:%M:%S%.f",
    "%Y-%m-%d %H:%M:%S%.f", // Python, log4j, Logback
    "%Y/%m/%d %H:%M:%S%.f", // Go, nginx
    "%d/%b/%Y:%H:%M:%S%.f", // access logs
    "%b %d %H:%M:%S%.f",    // syslog
    "%a %b %d %H:%M:%S%.f %Y",
    "%a, %d %b %Y %H:%M:%S%.f",
    "%d %b %Y %H:%M:%S%.f", // Redis
    "%d-%b-%Y %H:%M:%S%.f", // Tomcat
    "%d.%m.%Y %H:%M:%S%.f",
    "%Y%m%dT%H%M%S%.f",
    "%Y%m%d%H%M%S",
    "%H:%M:%S%.f",
];

/// The clocks of two machines can differ by this much, so a time without a date or year may be in the future.
const TOLERANCE: TimeDelta = TimeDelta::hours(1);

/// Reads times in a configured format, or in any common one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Times {
    /// The zone of times without one.
    pub(crate) zone: Zone,
    /// A format of `chrono`.
    pub(crate) format: Option<String>,
}

impl Times {
    /// Reads a time. `at` is the time of reading, which completes a time without a date or year.
    pub(crate) fn parse(&self, text: &str, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        if let Some(format) = &self.format {
            return self.parse_as(format, text, at);
        }
        let text = text.trim_matches(|character: char| character.is_whitespace() || "[]()\"'".contains(character));
        common::parse(text).or_else(|| parse_number(text.parse().ok()?)).or_else(|| {
            let text = text.replacen(',', ".", usize::from(!text.contains(", ")));
            FORMATS.iter().find_map(|format| self.parse_as(format, &text, at))
        })
    }

    /// Reads the time at the start of a line in the configured format.
    pub(crate) fn parse_start(&self, line: &str, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let format = self.format.as_deref()?;
        [Some(line), line.strip_prefix('[')].into_iter().flatten().find_map(|line| {
            let mut parsed = Parsed::new();
            parse_and_remainder(&mut parsed, line, StrftimeItems::new(format)).ok()?;
            self.complete(&parsed, at)
        })
    }

    /// Reads a time without a date, regardless of the configured format.
    pub(crate) fn parse_time_of_day(&self, text: &str, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        self.parse_as("%H:%M:%S%.f", text, at)
    }

    fn parse_as(&self, format: &str, text: &str, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let mut parsed = Parsed::new();
        let rest = parse_and_remainder(&mut parsed, text, StrftimeItems::new(format)).ok()?;
        match rest.trim() {
            _ if parsed.timestamp().is_some() => {}
            "" => {}
            "UTC" | "GMT" => parsed.set_offset(0).ok()?,
            zone => parse(&mut parsed, zone, StrftimeItems::new("%#z")).ok()?,
        }
        self.complete(&parsed, at)
    }

    /// Adds the zone, and the date or year if there is none.
    fn complete(&self, parsed: &Parsed, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        if let Some(timestamp) = parsed.timestamp() {
            return DateTime::from_timestamp(timestamp, parsed.nanosecond().unwrap_or(0));
        }
        let to_utc = |local: NaiveDateTime| match parsed.offset() {
            Some(offset) => Some((local - TimeDelta::seconds(offset.into())).and_utc()),
            None => self.zone.to_utc(local, at),
        };
        let is_past = |time: &DateTime<Utc>| *time <= at + TOLERANCE;
        let today = self.zone.to_local(at).date();
        if parsed.day().is_none() && parsed.ordinal().is_none() {
            let time = parsed.to_naive_time().ok()?;
            let days = [Some(today), today.pred_opt()];
            return days.into_iter().flatten().filter_map(|day| to_utc(day.and_time(time))).find(is_past);
        }
        if parsed.year().is_some() || parsed.year_mod_100().is_some() {
            return to_utc(parsed.to_naive_datetime_with_offset(0).ok()?);
        }
        let in_year = |year: i32| {
            let mut parsed = parsed.clone();
            parsed.set_year(year.into()).ok()?;
            to_utc(parsed.to_naive_datetime_with_offset(0).ok()?)
        };
        [today.year(), today.year() - 1].into_iter().filter_map(in_year).find(is_past)
    }
}

/// Converts the time since 1970 in seconds, milliseconds, microseconds or nanoseconds, whichever gives a year from 1973 to
/// 2286.
pub(crate) fn parse_number(number: f64) -> Option<DateTime<Utc>> {
    let is_unit = |per_second: &f64| (1e8..1e10).contains(&(number / per_second));
    let per_second = [1.0, 1e3, 1e6, 1e9].into_iter().find(is_unit)?;
    #[expect(clippy::cast_possible_truncation, reason = "the range was checked")]
    DateTime::from_timestamp_millis((number / per_second * 1e3).round() as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> DateTime<Utc> {
        text.parse().expect(text)
    }

    fn times(zone: &str, format: Option<&str>) -> Times {
        Times { zone: Zone::parse(zone).expect(zone), format: format.map(str::to_owned) }
    }

    #[test]
    fn reads_the_times_of_common_programs() {
        let now = at("2026-12-21T12:00:00Z");
        let expected = at("2026-12-21T02:00:00.123Z");
        let with_fraction = [
            "2026-12-21 03:00:00,123",
            "2026-12-21 03:00:00.123",
            "2026-12-21T03:00:00.123",
            "2026-12-21T02:00:00.123456789Z",
            "2026-12-21T02:00:00,123+0000",
            "2026-12-21T03:00:00.123 +01",
            "2026-12-21 02:00:00.123 UTC",
            "[2026-12-21 03:00:00,123]",
            "2026/12/21 03:00:00.123",
            "20261221T030000.123",
            "21.12.2026 03:00:00,123",
            "21 Dec 2026 03:00:00.123",
            "21-Dec-2026 03:00:00.123",
            "03:00:00,123",
            "1797818400.123",
            "1797818400123",
            "1797818400123456",
            "1797818400123456789",
        ];
        for text in with_fraction {
            let time = times("Europe/Berlin", None).parse(text, now).map(|time| time.timestamp_millis());
            assert_eq!(time, Some(expected.timestamp_millis()), "{text}");
        }
        let whole = [
            "21/Dec/2026:02:00:00 +0000",
            "Dec 21 03:00:00",
            "Mon Dec 21 03:00:00 2026",
            "Mon, 21 Dec 2026 02:00:00 GMT",
            "1797818400",
            "20261221030000",
        ];
        for text in whole {
            let time = times("Europe/Berlin", None).parse(text, now);
            assert_eq!(time, Some(at("2026-12-21T02:00:00Z")), "{text}");
        }
    }

    #[test]
    fn rejects_what_is_no_time() {
        for text in
            ["", "now", "2026-13-01 00:00:00", "12", "20261221", "2026-12-21", "03:00 CET", "12/21/2026 03:00:00"]
        {
            assert_eq!(times("UTC", None).parse(text, at("2026-12-21T12:00:00Z")), None, "{text}");
        }
    }

    #[test]
    fn time_without_a_year_or_date_is_not_in_the_future() {
        let now = at("2027-01-01T00:30:00Z");
        assert_eq!(times("UTC", None).parse("Dec 31 23:59:59", now), Some(at("2026-12-31T23:59:59Z")));
        assert_eq!(times("UTC", None).parse("23:59:59", now), Some(at("2026-12-31T23:59:59Z")));
        assert_eq!(times("UTC", None).parse("Jan  1 00:29:59", now), Some(at("2027-01-01T00:29:59Z")));
    }

    #[test]
    fn uses_a_configured_format() {
        let now = at("2026-12-21T12:00:00Z");
        let parse = |format, text| times("+02:00", Some(format)).parse(text, now);
        assert_eq!(parse("%m/%d/%Y %I:%M %p", "12/21/2026 03:05 PM"), Some(at("2026-12-21T13:05:00Z")));
        assert_eq!(parse("%d.%m.%y %H:%M:%S,%3f", "21.12.26 03:05:01,250"), Some(at("2026-12-21T01:05:01.250Z")));
        assert_eq!(parse("%s", "1797818400"), Some(at("2026-12-21T02:00:00Z")));
        assert_eq!(parse("%d.%m.%y %H:%M", "2026-12-21T03:00:00Z"), None);
    }
}
