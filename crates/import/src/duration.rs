//! Durations in milliseconds. Alertmanager combines units, as in `1h30m`; tidegate accepts only one.

use crate::error::Result;
use crate::field::Field;

pub(crate) const SECOND: u64 = 1_000;
pub(crate) const MINUTE: u64 = 60 * SECOND;
pub(crate) const HOUR: u64 = 60 * MINUTE;
pub(crate) const DAY: u64 = 24 * HOUR;
const YEAR: u64 = 365 * DAY;
const UNITS: [(&str, u64); 5] = [("d", DAY), ("h", HOUR), ("m", MINUTE), ("s", SECOND), ("ms", 1)];

pub(crate) fn read(field: &Field<'_>) -> Result<u64> {
    let duration = parse(field.text()?).filter(|duration| *duration <= YEAR);
    duration.ok_or_else(|| field.invalid("a duration of at most a year, such as 30s, 5m or 1h30m"))
}

fn parse(mut text: &str) -> Option<u64> {
    if text == "0" {
        return Some(0);
    }
    let mut total = 0_u64;
    while !text.is_empty() {
        let (number, rest) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit())?);
        let (unit, rest) = rest.split_at(rest.find(|letter: char| letter.is_ascii_digit()).unwrap_or(rest.len()));
        let (_, size) = UNITS.into_iter().chain([("w", 7 * DAY), ("y", YEAR)]).find(|(name, _)| *name == unit)?;
        total = total.checked_add(size.checked_mul(number.parse().ok()?)?)?;
        text = rest;
    }
    Some(total)
}

pub(crate) fn format(duration: u64) -> String {
    let unit = UNITS.into_iter().find(|(_, size)| duration > 0 && duration.is_multiple_of(*size));
    unit.map_or_else(|| "0s".to_owned(), |(name, size)| format!("{}{name}", duration / size))
}
