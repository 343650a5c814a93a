//! Times in flags. A time without a zone is in the zone of this machine, like the output of `date`.

use chrono::{DateTime, Local, TimeDelta, TimeZone, Utc};
use tidegate::base::{Clock, SystemClock, parse_duration};
use tidegate::event::time;

/// Parses a time, or a time of day for its next occurrence.
pub(super) fn parse_until(text: &str) -> Result<DateTime<Utc>, String> {
    until(text, &SystemClock::new().now().with_timezone(&Local))
}

/// Parses a time, a time of day for its last occurrence, or the duration since then.
pub(super) fn parse_since(text: &str) -> Result<DateTime<Utc>, String> {
    since(text, &SystemClock::new().now().with_timezone(&Local))
}

fn until(text: &str, now: &DateTime<impl TimeZone>) -> Result<DateTime<Utc>, String> {
    if parse_duration(text).is_ok() {
        return Err("this is a duration; use --for".to_owned());
    }
    parse(text, now, -1..=2, |at| at > now)
}

fn since(text: &str, now: &DateTime<impl TimeZone>) -> Result<DateTime<Utc>, String> {
    match parse_duration(text).ok().and_then(|ago| TimeDelta::from_std(ago).ok()) {
        Some(ago) => Ok(now.to_utc() - ago),
        None => parse(text, now, (-2..=1).rev(), |at| at <= now)
            .map_err(|error| format!("{error}; or use a duration before now, such as 30m, 2h or 1d")),
    }
}

/// Parses a time. A time of day gets the first date that `fits`, of those that are `days` from today.
fn parse(
    text: &str,
    now: &DateTime<impl TimeZone>,
    days: impl Iterator<Item = i64>,
    fits: impl Fn(&DateTime<Utc>) -> bool,
) -> Result<DateTime<Utc>, String> {
    let zone = now.timezone();
    let with_date = |text: &str| time::parse_in(text, |local| zone.from_local_datetime(&local).map(|at| at.to_utc()));
    let on_day = |days| format!("{} {}", now.date_naive() + TimeDelta::days(days), text.trim());
    if !text.contains(':') || time::parse(&on_day(0)).is_err() {
        return with_date(text);
    }
    for text in days.map(on_day) {
        match with_date(&text) {
            Ok(at) if fits(&at) => return Ok(at),
            // The clocks change at this time. That matters only if it is the day in question.
            Err(error) if time::parse(&text).is_ok_and(|local| fits(&(local - now.fixed_offset().timezone()))) => {
                return Err(error);
            }
            _ => {}
        }
    }
    Err("the day is not clear; add the date, such as \"2027-01-04 23:00\"".to_owned())
}

#[cfg(test)]
mod tests {
    use chrono::FixedOffset;

    use super::*;

    fn now() -> DateTime<FixedOffset> {
        DateTime::parse_from_rfc3339("2027-01-04T08:00:00+09:00").expect("a time")
    }

    #[test]
    fn until_is_local_and_in_the_future() {
        for (text, expected) in [
            ("23:00", "2027-01-04T14:00:00.000Z"),
            ("8:00", "2027-01-04T23:00:00.000Z"),
            ("23:30 UTC", "2027-01-03T23:30:00.000Z"),
            ("2027-01-04 23:00", "2027-01-04T14:00:00.000Z"),
            ("2027-01-05", "2027-01-04T15:00:00.000Z"),
            ("2027-01-04T23:00:00+0000", "2027-01-04T23:00:00.000Z"),
        ] {
            assert_eq!(until(text, &now()).map(time::format).as_deref(), Ok(expected), "{text}");
        }
        for text in ["", "2h", "25:00", "11:00 PM", "tomorrow"] {
            assert!(until(text, &now()).is_err(), "{text}");
        }
    }

    #[test]
    fn since_is_local_and_in_the_past() {
        for (text, expected) in [
            ("1h30m", "2027-01-03T21:30:00.000Z"),
            ("07:00", "2027-01-03T22:00:00.000Z"),
            ("23:00", "2027-01-03T14:00:00.000Z"),
        ] {
            assert_eq!(since(text, &now()).map(time::format).as_deref(), Ok(expected), "{text}");
        }
    }
}
