//! Durations in milliseconds.

use tidegate_base::parse_duration;

use crate::error::Result;
use crate::field::Field;

pub(crate) const SECOND: u64 = 1_000;
pub(crate) const MINUTE: u64 = 60 * SECOND;
pub(crate) const HOUR: u64 = 60 * MINUTE;
pub(crate) const DAY: u64 = 24 * HOUR;
const UNITS: [(&str, u64); 5] = [("d", DAY), ("h", HOUR), ("m", MINUTE), ("s", SECOND), ("ms", 1)];

pub(crate) fn read(field: &Field<'_>) -> Result<u64> {
    let duration = parse_duration(field.text()?).ok().and_then(|duration| duration.as_millis().try_into().ok());
    duration.ok_or_else(|| field.invalid("a duration of at most a year, such as 30s, 5m or 1h30m"))
}

pub(crate) fn format(duration: u64) -> String {
    let unit = UNITS.into_iter().find(|(_, size)| duration > 0 && duration.is_multiple_of(*size));
    unit.map_or_else(|| "0s".to_owned(), |(name, size)| format!("{}{name}", duration / size))
}
