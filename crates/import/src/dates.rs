//! The days of the month, months and years of time intervals.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_delivery::MuteDates;

use crate::error::Result;
use crate::field::Field;
use crate::toml::Toml;
use crate::week::Week;

const LAST_YEAR: i32 = 9999;

/// The keys of a `[[mute]]` that select dates. An empty list selects all.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Dates {
    years: Vec<String>,
    months: Vec<String>,
    days: Vec<String>,
}

impl Dates {
    /// Reads an entry of a time interval. Returns `None` if a list is empty, which matches no date in Alertmanager.
    pub(crate) fn read(entry: &Field<'_>) -> Result<Option<Self>> {
        let mut dates = Self::default();
        let mut is_never = false;
        for key in ["days_of_month", "months", "years"] {
            let Some(field) = entry.get(key)? else { continue };
            let texts: Vec<String> = field.texts()?.into_iter().map(str::to_owned).collect();
            is_never |= texts.is_empty();
            match key {
                "days_of_month" => dates.days = texts,
                "months" => dates.months = texts,
                _ => dates.years = texts,
            }
            dates.parse().map_err(|error| field.error(&error))?;
        }
        Ok((!is_never).then_some(dates))
    }

    pub(crate) fn write(&self, toml: &mut Toml) {
        for (key, texts) in [("days_of_month", &self.days), ("months", &self.months), ("years", &self.years)] {
            if !texts.is_empty() {
                toml.list(key, texts);
            }
        }
    }

    /// Returns whether a day counts from the end of the month.
    pub(crate) fn counts_from_end(&self) -> bool {
        self.days.iter().any(|day| day.contains('-'))
    }

    fn parse(&self) -> std::result::Result<MuteDates, String> {
        MuteDates::new().with_days_of_month(&self.days)?.with_months(&self.months)?.with_years(&self.years)
    }
}

/// Returns the times that no entry includes.
///
/// A day of February is left out if an entry includes it in leap years or in other years.
pub(crate) fn complement(entries: &[(&Dates, &Week)]) -> Vec<(Dates, Week)> {
    let parsed: Vec<MuteDates> = entries.iter().map(|(dates, _)| dates.parse().unwrap_or_default()).collect();
    let ranges = parsed.iter().flat_map(MuteDates::years);
    let bounds: BTreeSet<i32> =
        ranges.flat_map(|years| [*years.start(), years.end() + 1]).chain([1, LAST_YEAR + 1]).collect();
    let mut complement = Vec::new();
    // The same entries apply in all years from one bound to the next.
    for (&year, &next) in bounds.iter().zip(bounds.iter().skip(1)) {
        let mut months_by_days: BTreeMap<_, Vec<i32>> = BTreeMap::new();
        for month in 1..=12 {
            for days in days_by_entries(&parsed, year, month) {
                months_by_days.entry(days).or_default().push(month);
            }
        }
        for ((indexes, days), months) in months_by_days {
            let mut included = Week::default();
            indexes.iter().filter_map(|index| entries.get(*index)).for_each(|(_, week)| included.merge(week));
            let years: Vec<i32> = (year..next).collect();
            let dates = Dates { years: texts(&years, LAST_YEAR), months: texts(&months, 12), days: texts(&days, 31) };
            complement.push((dates, included.complement()));
        }
    }
    complement
}

/// Groups the days 1 to 31 of a month by the indexes of the entries that include them.
fn days_by_entries(entries: &[MuteDates], year: i32, month: i32) -> BTreeMap<Vec<usize>, Vec<i32>> {
    let lengths: &[i32] = match month {
        2 => &[28, 29],
        4 | 6 | 9 | 11 => &[30],
        _ => &[31],
    };
    let mut groups: BTreeMap<_, Vec<i32>> = BTreeMap::new();
    for day in 1..=31 {
        let includes = |dates: &MuteDates| {
            dates.has_month(year, month) && lengths.iter().any(|length| dates.has_day(day, *length))
        };
        let indexes = entries.iter().enumerate().filter(|(_, dates)| includes(dates)).map(|(index, _)| index);
        groups.entry(indexes.collect()).or_default().push(day);
    }
    groups
}

/// Writes ascending numbers as ranges. All numbers from 1 to `last` need none.
fn texts(numbers: &[i32], last: i32) -> Vec<String> {
    let text = |run: &[i32]| match *run {
        [1, .., end] if end == last => None,
        [start, .., end] => Some(format!("{start}:{end}")),
        _ => run.first().map(i32::to_string),
    };
    numbers.chunk_by(|one, next| one + 1 == *next).filter_map(text).collect()
}
