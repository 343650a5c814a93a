//! Sets of minutes in a week.

use std::collections::BTreeMap;
use std::ops::Range;

pub(crate) const DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
pub(crate) const MINUTES_PER_DAY: usize = 24 * 60;
pub(crate) const EVERY_DAY: u8 = 0x7F;

/// The days for each minute of the day, with one bit for each of [`DAYS`].
pub(crate) struct Week([u8; MINUTES_PER_DAY]);

/// The schedule of a `[[mute]]`.
pub(crate) struct Window {
    pub(crate) days: Vec<&'static str>,
    pub(crate) start: String,
    pub(crate) end: String,
}

impl Default for Week {
    fn default() -> Self {
        Self([0; MINUTES_PER_DAY])
    }
}

impl Week {
    pub(crate) fn insert(&mut self, days: u8, minutes: Range<usize>) {
        self.0.get_mut(minutes).into_iter().flatten().for_each(|minute| *minute |= days);
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.0.iter_mut().zip(other.0).for_each(|(minute, days)| *minute |= days);
    }

    pub(crate) fn complement(&self) -> Self {
        Self(self.0.map(|days| days ^ EVERY_DAY))
    }

    pub(crate) fn windows(&self) -> Vec<Window> {
        let mut ranges: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (day, name) in DAYS.into_iter().enumerate() {
            let mut start = 0;
            for run in self.0.map(|days| days & (1 << day) != 0).chunk_by(bool::eq) {
                if run.first() == Some(&true) {
                    ranges.entry((start, start + run.len())).or_default().push(&name[..3]);
                }
                start += run.len();
            }
        }
        // A mute that ends at 00:00 ends on the next day.
        let time = |minute: usize| format!("{:02}:{:02}", minute / 60 % 24, minute % 60);
        ranges.into_iter().map(|((start, end), days)| Window { days, start: time(start), end: time(end) }).collect()
    }
}
