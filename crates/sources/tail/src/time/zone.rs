use chrono::{DateTime, FixedOffset, Local, MappedLocalTime, NaiveDateTime, TimeDelta, TimeZone as _, Utc};
use tidegate_base::TimeZone;

/// The zone of times without one.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) enum Zone {
    /// The zone of this machine.
    #[default]
    Local,
    Fixed(FixedOffset),
    Named(TimeZone),
}

impl Zone {
    /// Parses `local`, an offset such as `+02:00`, or a name such as `Europe/Berlin`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text.eq_ignore_ascii_case("local") {
            return Some(Self::Local);
        }
        text.parse().map(Self::Fixed).ok().or_else(|| TimeZone::named(text).map(Self::Named))
    }

    /// Converts a local time. When the clocks are set back, an hour occurs twice: returns the second one unless it is
    /// after `now`. When they are set forward, an hour is missing: returns the time an hour later.
    pub(super) fn to_utc(self, local: NaiveDateTime, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let convert = |local: NaiveDateTime| match self {
            Self::Local => Local.from_local_datetime(&local).map(|time| time.to_utc()),
            Self::Fixed(zone) => zone.from_local_datetime(&local).map(|time| time.to_utc()),
            Self::Named(zone) => zone.to_utc(local),
        };
        match convert(local) {
            MappedLocalTime::Single(time) => Some(time),
            MappedLocalTime::Ambiguous(first, second) => Some(if second <= now { second } else { first }),
            MappedLocalTime::None => convert(local + TimeDelta::hours(1)).earliest(),
        }
    }

    pub(super) fn to_local(self, time: DateTime<Utc>) -> NaiveDateTime {
        match self {
            Self::Local => time.with_timezone(&Local).naive_local(),
            Self::Fixed(zone) => time.with_timezone(&zone).naive_local(),
            Self::Named(zone) => zone.to_local(time),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn convert(zone: &str, local: &str, now: &str) -> String {
        let zone = Zone::parse(zone).expect(zone);
        let local = local.parse().expect("a local time");
        zone.to_utc(local, now.parse().expect("a time")).expect("a time").format("%H:%M").to_string()
    }

    #[test]
    fn converts_times_around_a_change_of_the_clocks() {
        let convert = |local, now| convert("Europe/Berlin", local, now);
        assert_eq!(convert("2026-10-25T02:30:00", "2026-10-25T00:30:01Z"), "00:30", "the first time");
        assert_eq!(convert("2026-10-25T02:30:00", "2026-10-25T01:30:01Z"), "01:30", "the second time");
        assert_eq!(convert("2026-03-29T02:30:00", "2026-03-29T02:00:00Z"), "01:30", "a missing hour");
    }

    #[test]
    fn accepts_names_and_offsets() {
        let now = "2026-12-21T12:00:00Z";
        for (zone, expected) in [("UTC", "03:00"), ("+02:00", "01:00"), ("-0500", "08:00"), ("Asia/Tokyo", "18:00")] {
            assert_eq!(convert(zone, "2026-12-21T03:00:00", now), expected, "{zone}");
        }
        assert!(Zone::parse("local").is_some() && Zone::parse("Berlin").is_none());
    }
}
