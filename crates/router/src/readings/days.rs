//! One point a day, and the growth that the points show.

use chrono::{DateTime, NaiveDate, NaiveTime, TimeDelta, Utc};

use super::DailyPoint;

pub(super) const KEPT_DAYS: u8 = 90;
const WEEK: u8 = 7;

/// At most 90 points, oldest first.
#[derive(Debug, Default)]
pub(super) struct Days(Vec<DailyPoint>);

impl Days {
    pub(super) fn all(&self) -> &[DailyPoint] {
        &self.0
    }

    /// Returns the points of the `count` days that end with `today`.
    pub(super) fn recent(&self, count: u8, today: NaiveDate) -> &[DailyPoint] {
        let start = self.0.partition_point(|point| (today - point.date).num_days() >= i64::from(count));
        let end = self.0.partition_point(|point| point.date <= today);
        self.0.get(start..end).unwrap_or_default()
    }

    /// Adds bytes to the point of a day, or creates it.
    pub(super) fn add(&mut self, date: NaiveDate, bytes: f64) {
        if let Some(point) = self.0.iter_mut().rfind(|point| point.date == date) {
            point.bytes += bytes;
            return;
        }
        if self.0.len() >= usize::from(KEPT_DAYS) {
            // A clock with a wrong date then costs one point, and not the whole history.
            let farthest = self.0.iter().map(|point| point.date).max_by_key(|other| (*other - date).abs());
            self.0.retain(|point| Some(point.date) != farthest);
        }
        let index = self.0.partition_point(|point| point.date < date);
        self.0.reserve_exact(1);
        self.0.insert(index, DailyPoint { date, bytes });
    }

    /// Divides bytes evenly over a period. Ignores a period that is empty, or longer than the history.
    pub(super) fn spread(&mut self, from: DateTime<Utc>, to: DateTime<Utc>, bytes: f64) {
        if to <= from || (to - from).num_days() >= i64::from(KEPT_DAYS) {
            return;
        }
        for (date, part) in split(from, to) {
            self.add(date, bytes * part.as_seconds_f64() / (to - from).as_seconds_f64());
        }
    }

    /// Returns the average of the last week, without the incomplete first and last day.
    pub(super) fn average(&self, today: NaiveDate) -> Option<f64> {
        let [_, complete @ .., _] = self.recent(WEEK + 2, today) else { return None };
        let total: f64 = complete.iter().map(|point| point.bytes).sum();
        (!complete.is_empty()).then_some(total / complete.len() as f64)
    }

    /// Returns the growth per day in the last four weeks.
    ///
    /// It compares equal weekdays, which cancels a weekly scavenge. The median ignores a single import or clean-up.
    pub(super) fn growth(&self, today: NaiveDate) -> Option<f64> {
        let points = self.recent(4 * WEEK, today);
        let days = |from: &DailyPoint, to: &DailyPoint| (to.date - from.date).num_days();
        let slope = |from: &DailyPoint, to: &DailyPoint| (to.bytes - from.bytes) / days(from, to) as f64;
        let of_week = |from: &DailyPoint| {
            let date = from.date.checked_add_days(chrono::Days::new(u64::from(WEEK)))?;
            points.iter().find(|to| to.date == date).map(|to| slope(from, to))
        };
        let mut slopes: Vec<f64> = points.iter().filter_map(of_week).collect();
        slopes.sort_by(f64::total_cmp);
        if let Some(median) = slopes.get(slopes.len() / 2) {
            return Some(*median);
        }
        let [first, _, .., last] = points else { return None };
        // Less than a week with a scavenge in it would look like a volume that empties.
        let is_steady = points.is_sorted_by(|before, after| after.bytes >= before.bytes * 0.99);
        (is_steady && days(first, last) >= 3).then_some(slope(first, last))
    }
}

/// Returns each day of a period, with the part of the period that lies in it.
pub(super) fn split(from: DateTime<Utc>, to: DateTime<Utc>) -> impl Iterator<Item = (NaiveDate, TimeDelta)> {
    from.date_naive().iter_days().take_while(move |date| *date <= to.date_naive()).map(move |date| {
        let midnight = date.and_time(NaiveTime::MIN).and_utc();
        (date, (to - midnight).min(TimeDelta::days(1)) - (from - midnight).max(TimeDelta::zero()))
    })
}
