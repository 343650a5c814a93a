//! Time intervals. If one cannot be converted, tidegate sends more alerts than Alertmanager, never fewer.

use std::collections::{BTreeMap, BTreeSet};

use crate::dates::{self, Dates};
use crate::error::Result;
use crate::field::{Field, by_name};
use crate::flatten::FlatRoute;
use crate::leftover;
use crate::note::{NoteKind, Notes};
use crate::route::Route;
use crate::week::{DAYS, EVERY_DAY, MINUTES_PER_DAY, Week};

/// Weekly times, by time zone and dates.
pub(crate) type Schedule<'a> = BTreeMap<(&'a str, Dates), Week>;

#[derive(Default)]
struct Interval<'a> {
    schedule: Schedule<'a>,
    /// Whether the schedule lacks entries that could not be converted.
    is_partial: bool,
}

pub(crate) struct Intervals<'a>(BTreeMap<&'a str, Interval<'a>>);

impl<'a> Intervals<'a> {
    pub(crate) fn read(root: &Field<'a>, routes: &[FlatRoute<'_>], notes: &mut Notes) -> Result<Self> {
        let names = routes.iter().flat_map(|flat| flat.route.mute_intervals.iter().chain(&flat.route.active_intervals));
        let used: BTreeSet<&str> = names.map(Field::text).collect::<Result<_>>()?;
        let mut intervals = BTreeMap::new();
        for (name, field) in by_name(&[root.list("time_intervals")?, root.list("mute_time_intervals")?].concat())? {
            let interval: &mut Interval<'_> = intervals.entry(name).or_default();
            if used.contains(name) {
                field.list("time_intervals")?.iter().try_for_each(|entry| interval.add(entry, notes))?;
            } else {
                notes.add(NoteKind::NotConverted, &field.path, "No reachable route uses these time intervals.");
                leftover::skip(&field);
            }
        }
        Ok(Self(intervals))
    }

    /// Returns the times at which a route is muted or inactive.
    pub(crate) fn muted(&self, route: &Route<'_>, notes: &mut Notes) -> Result<Schedule<'a>> {
        let mut muted = self.union(&route.mute_intervals)?.schedule;
        let active = self.union(&route.active_intervals)?;
        if route.active_intervals.is_empty() {
            return Ok(muted);
        }
        let path = format!("{}.active_time_intervals", route.field.path);
        let zones: BTreeSet<&str> = active.schedule.keys().map(|(zone, _)| *zone).collect();
        let Some(zone) = zones.first().filter(|_| zones.len() == 1 && !active.is_partial) else {
            let message = "These routes are now always active: only times in one named time zone are converted.";
            notes.add(NoteKind::Review, &path, message);
            return Ok(muted);
        };
        let entries: Vec<_> = active.schedule.iter().map(|((_, dates), week)| (dates, week)).collect();
        if entries.iter().any(|(dates, _)| dates.counts_from_end()) {
            let message = "Days from the end of February count from both the 28th and the 29th, \
                so these routes can be active one day longer.";
            notes.add(NoteKind::Difference, &path, message);
        }
        for (dates, week) in dates::complement(&entries) {
            muted.entry((*zone, dates)).or_default().merge(&week);
        }
        Ok(muted)
    }

    fn union(&self, names: &[Field<'_>]) -> Result<Interval<'a>> {
        let mut union = Interval::default();
        for name in names {
            let interval = name.look_up("time interval", &self.0)?;
            union.is_partial |= interval.is_partial;
            for (key, week) in &interval.schedule {
                union.schedule.entry(key.clone()).or_default().merge(week);
            }
        }
        Ok(union)
    }
}

impl<'a> Interval<'a> {
    fn add(&mut self, entry: &Field<'a>, notes: &mut Notes) -> Result<()> {
        let zone = entry.read("location", Field::text)?.unwrap_or("UTC");
        let keys = ["weekdays", "times", "days_of_month", "months", "years", "location"];
        if zone == "Local" || entry.entries()?.iter().any(|(key, _)| !keys.contains(&key.as_str())) {
            let message = "These times have an unknown key, or `location: Local` instead of the name of a time zone.";
            notes.add(NoteKind::NotConverted, &entry.path, message);
            leftover::skip(entry);
            self.is_partial = true;
            return Ok(());
        }
        let Some(dates) = Dates::read(entry)? else {
            leftover::skip(entry);
            return Ok(());
        };
        let days = entry.read("weekdays", weekdays)?.unwrap_or(EVERY_DAY);
        let week = self.schedule.entry((zone, dates)).or_default();
        let Some(times) = entry.read("times", Field::items)? else {
            week.insert(days, 0..MINUTES_PER_DAY);
            return Ok(());
        };
        for time in times {
            let end = time.require("end_time")?;
            let minutes = minute(&time.require("start_time")?)?..minute(&end)?;
            if minutes.is_empty() {
                return Err(end.invalid("a time after `start_time`"));
            }
            week.insert(days, minutes);
        }
        Ok(())
    }
}

fn weekdays(field: &Field<'_>) -> Result<u8> {
    let mut days = 0;
    for item in field.items()? {
        let invalid = || item.invalid("a day or a range of days, such as sunday or monday:friday");
        let index = |name: &str| DAYS.iter().position(|day| day.eq_ignore_ascii_case(name)).ok_or_else(invalid);
        let text = item.text()?;
        let (first, last) = text.split_once(':').unwrap_or((text, text));
        let (first, last) = (index(first)?, index(last)?);
        for offset in 0..=(last + 7 - first) % 7 {
            days |= 1 << ((first + offset) % 7);
        }
    }
    Ok(days)
}

fn minute(field: &Field<'_>) -> Result<usize> {
    match field.text()?.split_once(':').map(|(hour, minute)| (hour.parse::<usize>(), minute.parse::<usize>())) {
        Some((Ok(hour @ 0..24), Ok(minute @ 0..60))) => Ok(hour * 60 + minute),
        Some((Ok(24), Ok(0))) => Ok(MINUTES_PER_DAY),
        _ => Err(field.invalid("a time from 00:00 to 24:00")),
    }
}
