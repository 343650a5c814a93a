//! The dates of a recurring maintenance window.

use std::fmt;
use std::ops::RangeInclusive;

use chrono::{Datelike, NaiveDate};
use tidegate_event::text::line;

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// Days of the month, months and years, written as in Alertmanager's time intervals. The default has every date.
///
/// Each entry is one value, or an inclusive range such as `1:5`. An empty list does not restrict the dates.
///
/// ```
/// # use tidegate_delivery::MuteDates;
/// let end_of_winter = MuteDates::new().with_days_of_month(&["-3:-1"])?.with_months(&["feb"])?;
/// assert!(end_of_winter.contains("2027-02-26".parse().unwrap()));
/// assert!(!end_of_winter.contains("2028-02-26".parse().unwrap()));
/// # Ok::<(), String>(())
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MuteDates {
    days: Vec<RangeInclusive<i32>>,
    months: Vec<RangeInclusive<i32>>,
    years: Vec<RangeInclusive<i32>>,
}

impl MuteDates {
    /// Creates the set of all dates.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the days of the month: `1` to `31`, or from the end, where `-1` is the last day.
    ///
    /// # Errors
    /// When an entry is invalid. The error is a text for the user.
    pub fn with_days_of_month(mut self, entries: &[impl AsRef<str>]) -> Result<Self, String> {
        let day = |text: &str| text.parse().ok().filter(|day| (-31..=31).contains(day) && *day != 0);
        // Days from the end come after all others.
        let order = |day| if day < 0 { day + 100 } else { day };
        self.days = ranges(entries, day, order, "a day of the month or a range, such as 15, 1:7 or -1 for the last")?;
        Ok(self)
    }

    /// Sets the months: `1` to `12`, or English names, which may be cut to three letters.
    ///
    /// # Errors
    /// When an entry is invalid. The error is a text for the user.
    pub fn with_months(mut self, entries: &[impl AsRef<str>]) -> Result<Self, String> {
        self.months = ranges(entries, month, |month| month, "a month or a range, such as dec, 12 or jun:aug")?;
        Ok(self)
    }

    /// Sets the years.
    ///
    /// # Errors
    /// When an entry is invalid. The error is a text for the user.
    pub fn with_years(mut self, entries: &[impl AsRef<str>]) -> Result<Self, String> {
        let year = |text: &str| text.parse().ok().filter(|year| (1..=9999).contains(year));
        self.years = ranges(entries, year, |year| year, "a year or a range, such as 2027 or 2027:2029")?;
        Ok(self)
    }

    /// Returns the ranges of years; none means all.
    pub fn years(&self) -> &[RangeInclusive<i32>] {
        &self.years
    }

    /// Returns whether the date has one of the days, one of the months and one of the years.
    pub fn contains(&self, date: NaiveDate) -> bool {
        let length = date.num_days_in_month().into();
        self.has_month(date.year(), date.month().cast_signed()) && self.has_day(date.day().cast_signed(), length)
    }

    /// Returns whether the year and the month, from 1 to 12, are included.
    #[doc(hidden)]
    pub fn has_month(&self, year: i32, month: i32) -> bool {
        let has = |ranges: &[RangeInclusive<i32>], value| {
            ranges.is_empty() || ranges.iter().any(|range| range.contains(&value))
        };
        has(&self.years, year) && has(&self.months, month)
    }

    /// Returns whether the day is included in a month of this length.
    #[doc(hidden)]
    pub fn has_day(&self, day: i32, length: i32) -> bool {
        let from_start = |day: i32| if day < 0 { length + 1 + day } else { day };
        let has = |range: &RangeInclusive<i32>| (from_start(*range.start())..=from_start(*range.end())).contains(&day);
        self.days.is_empty() || self.days.iter().any(has)
    }
}

fn month(text: &str) -> Option<i32> {
    let text = text.to_ascii_lowercase();
    let is_meant = |name: &str| name == text || (text.len() == 3 && name.starts_with(&text));
    let named = (1..).zip(MONTHS).find(|(_, name)| is_meant(name)).map(|(number, _)| number);
    named.or_else(|| text.parse().ok().filter(|number| (1..=12).contains(number)))
}

fn ranges(
    entries: &[impl AsRef<str>],
    value: fn(&str) -> Option<i32>,
    order: fn(i32) -> i32,
    expected: &str,
) -> Result<Vec<RangeInclusive<i32>>, String> {
    let range = |text: &str| {
        let invalid = |expected: &str| format!("found `{}`; expected {expected}", line(text, 40));
        let (first, last) = text.split_once(':').unwrap_or((text, text));
        let first = value(first).ok_or_else(|| invalid(expected))?;
        let last = value(last).ok_or_else(|| invalid(expected))?;
        if order(first) > order(last) {
            return Err(invalid("a range whose start is not after its end"));
        }
        Ok(first..=last)
    };
    entries.iter().map(|entry| range(entry.as_ref())).collect()
}

/// Writes the restrictions for people: `day 1:7 of the month, month 12, year 2027`.
impl fmt::Display for MuteDates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |range: &RangeInclusive<i32>| match (range.start(), range.end()) {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}:{last}"),
        };
        let mut parts = Vec::new();
        let lists = [("day", &self.days, " of the month"), ("month", &self.months, ""), ("year", &self.years, "")];
        for (noun, ranges, suffix) in lists.into_iter().filter(|(_, ranges, _)| !ranges.is_empty()) {
            parts.push(format!("{noun} {}{suffix}", ranges.iter().map(text).collect::<Vec<_>>().join(" or ")));
        }
        f.write_str(&parts.join(", "))
    }
}
