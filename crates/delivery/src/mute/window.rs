use std::collections::BTreeSet;
use std::fmt;

use chrono::{DateTime, Datelike, NaiveDateTime, NaiveTime, TimeDelta, Utc, Weekday};
use tidegate_base::TimeZone;
use tidegate_event::{Name, figure};

use crate::{Mute, MuteDates, MuteMatcher, RouterError, RouterErrorKind};

/// How many days ahead the next period of a window is searched.
const LOOKAHEAD_DAYS: usize = 4 * 366;

/// A planned maintenance window, in which issues are muted.
///
/// ```
/// use chrono::{NaiveTime, TimeZone, Utc, Weekday};
/// # use tidegate_delivery::{MuteMatcher, MuteSchedule, MuteWindow};
///
/// let at = |hour| NaiveTime::from_hms_opt(hour, 0, 0).unwrap();
/// let night = MuteSchedule::weekly([Weekday::Sat], at(22), at(4)).with_time_zone("Europe/Berlin")?;
/// let window = MuteWindow::new("updates", MuteMatcher::new().with_kind("node-restarting"), night);
/// let sunday = Utc.with_ymd_and_hms(2026, 11, 22, 2, 0, 0).unwrap();
/// assert!(window.current(sunday).is_some());
/// # Ok::<(), tidegate_delivery::RouterError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MuteWindow {
    /// The mute of each period, without its times.
    mute: Mute,
    schedule: MuteSchedule,
}

impl MuteWindow {
    /// Creates a window. The mutes in it have this ID.
    pub fn new(id: impl Into<Name>, matcher: MuteMatcher, schedule: MuteSchedule) -> Self {
        let never = DateTime::UNIX_EPOCH;
        Self { mute: Mute { is_window: true, ..Mute::new(id, matcher, never, never) }, schedule }
    }

    /// Sets the author, cut to 100 characters.
    pub fn with_author(mut self, author: &str) -> Self {
        self.mute = self.mute.with_author(author);
        self
    }

    /// Sets the reason, cut to 500 characters.
    pub fn with_reason(mut self, reason: &str) -> Self {
        self.mute = self.mute.with_reason(reason);
        self
    }

    /// Returns the ID.
    pub fn id(&self) -> &Name {
        &self.mute.id
    }

    /// Returns the muted issues and integrations.
    pub fn matcher(&self) -> &MuteMatcher {
        &self.mute.matcher
    }

    /// Returns the reason; may be empty.
    pub fn reason(&self) -> &str {
        &self.mute.reason
    }

    /// Returns the schedule.
    pub fn schedule(&self) -> &MuteSchedule {
        &self.schedule
    }

    /// Returns the mute that is active at `now`.
    pub fn current(&self, now: DateTime<Utc>) -> Option<Mute> {
        let (start, end) = self.schedule.period(now)?;
        Some(Mute { start, end, created_at: start, ..self.mute.clone() })
    }

    /// Returns the mute of the next period that has not begun; `None` if there is none within four years.
    pub fn next(&self, now: DateTime<Utc>) -> Option<Mute> {
        let (start, end) = self.schedule.periods(now, LOOKAHEAD_DAYS).find(|(start, _)| now < *start)?;
        Some(Mute { start, end, created_at: now, ..self.mute.clone() })
    }

    /// Adds the next period of each of the `windows` that is not among the `mutes`. Sorts the result by its start.
    #[doc(hidden)]
    pub fn add_planned(windows: &[Self], mut mutes: Vec<Mute>, now: DateTime<Utc>) -> Vec<Mute> {
        let is_listed = |window: &&Self| mutes.iter().any(|mute| mute.is_window && mute.id == *window.id());
        let unlisted = windows.iter().filter(|window| !is_listed(window));
        let planned: Vec<Mute> =
            unlisted.filter_map(|window| window.current(now).or_else(|| window.next(now))).collect();
        mutes.extend(planned);
        mutes.sort_by_key(|mute| mute.start);
        mutes
    }

    /// Describes the schedule of a window that repeats.
    #[doc(hidden)]
    pub fn repetition(&self) -> Option<String> {
        matches!(self.schedule.0, Schedule::Weekly { .. }).then(|| self.schedule.to_string())
    }
}

/// The times of a [`MuteWindow`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MuteSchedule(Schedule);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Schedule {
    Once(DateTime<Utc>, DateTime<Utc>),
    Weekly {
        /// The days on which it starts: 0 is Monday.
        days: BTreeSet<u32>,
        start: NaiveTime,
        end: NaiveTime,
        zone: TimeZone,
        dates: MuteDates,
    },
}

impl MuteSchedule {
    /// Creates a schedule with a single period.
    pub fn once(start: DateTime<Utc>, end: DateTime<Utc>) -> Self {
        Self(Schedule::Once(start, end))
    }

    /// Creates a schedule with a period on these days of every week. If `end` is not after `start`, the period ends on the
    /// next day. Default time zone: UTC.
    pub fn weekly(days: impl IntoIterator<Item = Weekday>, start: NaiveTime, end: NaiveTime) -> Self {
        let days = days.into_iter().map(|day| day.num_days_from_monday()).collect();
        Self(Schedule::Weekly { days, start, end, zone: TimeZone::UTC, dates: MuteDates::new() })
    }

    /// Sets the time zone of a weekly schedule by its name, such as `Europe/Berlin`.
    ///
    /// # Errors
    /// When the time zone is unknown.
    pub fn with_time_zone(mut self, name: &str) -> Result<Self, RouterError> {
        if let Schedule::Weekly { zone, .. } = &mut self.0 {
            *zone = TimeZone::named(name).ok_or_else(|| {
                let problem = format!("unknown time zone `{}`; use a name such as Europe/Berlin", name.escape_debug());
                RouterError::new(RouterErrorKind::InvalidMute, problem)
            })?;
        }
        Ok(self)
    }

    /// Restricts a weekly schedule to the periods that start on these dates, in its time zone.
    pub fn with_dates(mut self, only: MuteDates) -> Self {
        if let Schedule::Weekly { dates, .. } = &mut self.0 {
            *dates = only;
        }
        self
    }

    /// Returns whether it applies at all times.
    pub(crate) fn is_permanent(&self) -> bool {
        matches!(&self.0, Schedule::Weekly { days, start, end, dates, .. } if days.len() == 7 && start == end && *dates == MuteDates::new())
    }

    /// Returns whether no period follows.
    pub fn has_ended(&self, now: DateTime<Utc>) -> bool {
        match &self.0 {
            Schedule::Once(_, end) => *end <= now,
            Schedule::Weekly { zone, dates, .. } => {
                let last_year = dates.years().iter().map(|years| *years.end()).max();
                last_year.is_some_and(|year| year < zone.to_local(now).year()) && self.period(now).is_none()
            }
        }
    }

    /// Returns the start and the end of the period that contains `now`.
    fn period(&self, now: DateTime<Utc>) -> Option<(DateTime<Utc>, DateTime<Utc>)> {
        self.periods(now, 0).find(|(start, end)| *start <= now && now < *end)
    }

    /// Returns the single period, or those that start from yesterday until `ahead` days after today.
    fn periods(
        &self,
        now: DateTime<Utc>,
        ahead: usize,
    ) -> Box<dyn Iterator<Item = (DateTime<Utc>, DateTime<Utc>)> + '_> {
        let (days, from, until, zone, dates) = match &self.0 {
            Schedule::Once(start, end) => return Box::new([(*start, *end)].into_iter()),
            Schedule::Weekly { days, start, end, zone, dates } => (days, *start, *end, *zone, dates),
        };
        let today = zone.to_local(now).date();
        let starts = today.pred_opt().into_iter().chain(today.iter_days().take(ahead + 1));
        let starts = starts.filter(|day| dates.contains(*day) && days.contains(&day.weekday().num_days_from_monday()));
        Box::new(starts.filter_map(move |day| {
            let last = if until > from { day } else { day.succ_opt()? };
            Some((instants(zone, day.and_time(from))?.0, instants(zone, last.and_time(until))?.1))
        }))
    }
}

/// Returns the first and the last occurrence of a local time. When the clocks are set back, it can occur twice. When they
/// are set forward, it can be missing: then it is an hour later.
fn instants(zone: TimeZone, local: NaiveDateTime) -> Option<(DateTime<Utc>, DateTime<Utc>)> {
    let found = zone.to_utc(local);
    found.earliest().zip(found.latest()).or_else(|| {
        let later = zone.to_utc(local + TimeDelta::hours(1)).earliest()?;
        Some((later, later))
    })
}

/// Writes the times for people: `Sat, Sun from 02:00 to 04:00 Europe/Berlin`.
impl fmt::Display for MuteSchedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Schedule::Once(start, end) => write!(f, "from {} to {}", figure::time(*start), figure::time(*end)),
            Schedule::Weekly { days, start, end, zone, dates } => {
                let names = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
                let days: Vec<&str> =
                    (0..).zip(names).filter(|(day, _)| days.contains(day)).map(|(_, name)| name).collect();
                let days = if days.len() == 7 { "every day".to_owned() } else { days.join(", ") };
                write!(f, "{days} from {} to {} {zone}", start.format("%H:%M"), end.format("%H:%M"))?;
                if *dates == MuteDates::new() { Ok(()) } else { write!(f, " ({dates})") }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn period(schedule: &MuteSchedule, now: &str) -> Option<String> {
        let (start, end) = schedule.period(now.parse().expect("a time"))?;
        Some(format!("{} {}", start.format("%d %H:%M"), end.format("%d %H:%M")))
    }

    fn weekly(days: &[Weekday], start: &str, end: &str) -> MuteSchedule {
        let at = |text| NaiveTime::parse_from_str(text, "%H:%M").expect("a time");
        MuteSchedule::weekly(days.iter().copied(), at(start), at(end))
    }

    #[test]
    fn a_weekly_window_can_end_on_the_next_day() {
        let night = weekly(&[Weekday::Sat], "22:00", "04:00").with_time_zone("Europe/Berlin").expect("a zone");
        assert_eq!(night.to_string(), "Sat from 22:00 to 04:00 Europe/Berlin");
        let table = [
            ("2026-11-20T23:00:00Z", None),
            ("2026-11-21T20:59:59Z", None),
            ("2026-11-21T21:00:00Z", Some("21 21:00 22 03:00")),
            ("2026-11-22T02:59:59Z", Some("21 21:00 22 03:00")),
            ("2026-11-22T03:00:00Z", None),
        ];
        for (now, expected) in table {
            assert_eq!(period(&night, now).as_deref(), expected, "{now}");
        }
    }

    #[test]
    fn dates_select_the_day_on_which_a_period_starts() {
        let dates =
            MuteDates::new().with_days_of_month(&["1:2", "-1"]).and_then(|dates| dates.with_months(&["Nov:12"]));
        let dates = dates.and_then(|dates| dates.with_years(&["2026"])).expect("valid");
        let night = weekly(&[Weekday::Mon, Weekday::Thu], "22:00", "04:00").with_dates(dates);
        assert_eq!(
            night.to_string(),
            "Mon, Thu from 22:00 to 04:00 UTC (day 1:2 or -1 of the month, month 11:12, year 2026)"
        );
        for (now, is_muted, has_ended) in [
            ("2026-10-01T23:00:00Z", false, false),
            ("2026-11-01T23:00:00Z", false, false),
            ("2026-11-02T23:00:00Z", true, false),
            ("2026-11-05T23:00:00Z", false, false),
            ("2026-11-30T23:00:00Z", true, false),
            ("2027-01-01T03:00:00Z", true, false),
            ("2027-11-01T23:00:00Z", false, true),
        ] {
            assert_eq!(period(&night, now).is_some(), is_muted, "{now}");
            assert_eq!(night.has_ended(now.parse().expect("a time")), has_ended, "{now}");
        }
        for days in ["0", "32", "5:1", "-1:5", "1:", "first"] {
            assert!(MuteDates::new().with_days_of_month(&[days]).is_err(), "{days}");
        }
    }

    #[test]
    fn two_full_days_follow_each_other_without_a_gap() {
        let weekend = weekly(&[Weekday::Sat, Weekday::Sun], "00:00", "00:00");
        assert_eq!(period(&weekend, "2026-11-21T23:59:59Z").as_deref(), Some("21 00:00 22 00:00"));
        assert_eq!(period(&weekend, "2026-11-22T00:00:00Z").as_deref(), Some("22 00:00 23 00:00"));
        assert_eq!(period(&weekend, "2026-11-23T00:00:00Z"), None);
    }

    #[test]
    fn windows_follow_the_clocks_when_these_are_changed() {
        let berlin = |start, end| weekly(&[Weekday::Sun], start, end).with_time_zone("Europe/Berlin").expect("a zone");
        // The hour from 02:00 to 03:00 is missing.
        assert_eq!(period(&berlin("02:00", "04:00"), "2026-03-29T01:30:00Z").as_deref(), Some("29 01:00 29 02:00"));
        assert_eq!(period(&berlin("02:00", "03:00"), "2026-03-29T01:00:00Z"), None);
        // It occurs twice.
        assert_eq!(period(&berlin("02:00", "02:30"), "2026-10-25T01:15:00Z").as_deref(), Some("25 00:00 25 01:30"));
    }
}
