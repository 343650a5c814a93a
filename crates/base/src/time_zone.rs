use std::fmt;

use chrono::{DateTime, MappedLocalTime, NaiveDateTime, TimeDelta, Utc};
use tz::TimeZoneRef;

/// A time zone of the IANA database, which is part of the program.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct TimeZone {
    name: &'static str,
    rules: &'static TimeZoneRef<'static>,
}

impl TimeZone {
    /// Coordinated Universal Time.
    pub const UTC: Self = Self { name: "UTC", rules: &TimeZoneRef::utc() };

    /// Returns the zone with a name such as `Europe/Berlin`, in any letter case.
    pub fn named(name: &str) -> Option<Self> {
        let name = *tzdb_data::TZ_NAMES.iter().find(|known| known.eq_ignore_ascii_case(name))?;
        if name == Self::UTC.name {
            return Some(Self::UTC);
        }
        Some(Self { name, rules: tzdb_data::find_tz(name.as_bytes())? })
    }

    /// Returns the local time at an instant.
    pub fn to_local(self, time: DateTime<Utc>) -> NaiveDateTime {
        time.checked_add_signed(self.offset(time.timestamp())).unwrap_or(time).naive_utc()
    }

    /// Returns the instants of a local time: two when the clocks are set back, none when they are set forward.
    pub fn to_utc(self, local: NaiveDateTime) -> MappedLocalTime<DateTime<Utc>> {
        // The offsets a day earlier and a day later are the candidates.
        let candidates = [-86_400, 86_400].map(|shift: i64| {
            let time = local.and_utc().checked_sub_signed(self.offset(local.and_utc().timestamp() + shift))?;
            (self.to_local(time) == local).then_some(time)
        });
        match candidates {
            [Some(first), Some(last)] if first != last => MappedLocalTime::Ambiguous(first, last),
            [Some(time), _] | [_, Some(time)] => MappedLocalTime::Single(time),
            [None, None] => MappedLocalTime::None,
        }
    }

    fn offset(self, timestamp: i64) -> TimeDelta {
        TimeDelta::seconds(self.rules.find_local_time_type(timestamp).map_or(0, |found| found.ut_offset().into()))
    }
}

impl fmt::Display for TimeZone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl fmt::Debug for TimeZone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
