//! A history with one entry per day, and the growth that a history of bytes shows.

use chrono::{DateTime, NaiveDate, NaiveTime, TimeDelta, Utc};

use super::DailyPoint;

pub(super) const KEPT_DAYS: u8 = 90;
const WEEK: u8 = 7;

/// The figures of one day.
pub(super) trait Day: Clone {
    /// The number of days that a history keeps.
    const KEPT: u8;

    fn empty(date: NaiveDate) -> Self;

    fn date(&self) -> NaiveDate;
}

/// The last [`Day::KEPT`] days with data, oldest first.
#[derive(Debug, Default)]
pub(super) struct Days<T>(Vec<T>);

impl<T: Day> Days<T> {
    pub(super) fn all(&self) -> &[T] {
        &self.0
    }

    /// Returns the days with data among the [`Day::KEPT`] days that end with `today`.
    pub(super) fn until(&self, today: NaiveDate) -> Vec<T> {
        self.recent(T::KEPT, today).to_vec()
    }

    /// Returns the days with data among the `count` days that end with `today`.
    pub(super) fn recent(&self, count: u8, today: NaiveDate) -> &[T] {
        let start = self.0.partition_point(|day| (today - day.date()).num_days() >= i64::from(count));
        let end = self.0.partition_point(|day| day.date() <= today);
        self.0.get(start..end).unwrap_or_default()
    }

    /// Returns a day, after creating it if it is missing.
    pub(super) fn entry(&mut self, date: NaiveDate) -> &mut T {
        let index = self.0.binary_search_by_key(&date, T::date).unwrap_or_else(|_| self.insert(date));
        &mut self.0[index]
    }

    /// Adds an empty day, and returns its index.
    fn insert(&mut self, date: NaiveDate) -> usize {
        if self.0.len() >= usize::from(T::KEPT) {
            // A clock with a wrong date then costs one day, and not the whole history.
            let farthest = self.0.iter().map(T::date).max_by_key(|other| (*other - date).abs());
            self.0.retain(|day| Some(day.date()) != farthest);
        }
        let index = self.0.partition_point(|day| day.date() < date);
        self.0.reserve_exact(1);
        self.0.insert(index, T::empty(date));
        index
    }
}

impl Day for DailyPoint {
    const KEPT: u8 = KEPT_DAYS;

    fn empty(date: NaiveDate) -> Self {
        Self { date, bytes: 0.0 }
    }

    fn date(&self) -> NaiveDate {
        self.date
    }
}

impl Days<DailyPoint> {
    /// Divides bytes evenly over a period. Ignores a period that is empty, or longer than the history.
    pub(super) fn spread(&mut self, from: DateTime<Utc>, to: DateTime<Utc>, bytes: f64) {
        if to <= from || (to - from).num_days() >= i64::from(KEPT_DAYS) {
            return;
        }
        for (date, part) in split(from, to) {
            self.entry(date).bytes += bytes * part.as_seconds_f64() / (to - from).as_seconds_f64();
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
