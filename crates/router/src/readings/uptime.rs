//! The monitored time and the outages of a cluster on each day.

#[cfg(test)]
mod tests;

use std::ops::Range;

use chrono::{DateTime, NaiveDate, TimeDelta, Utc};
use tidegate_detect::internal::Impact;

use super::DailyUptime;
use super::days::{Day, Days, split};

/// A longer time between two rounds is time without data, unless the source polls that rarely.
const GAP: TimeDelta = TimeDelta::seconds(100);
/// An interruption of this length counts although no issue has opened. The detector may be turned off.
const ALWAYS_COUNTED: TimeDelta = TimeDelta::minutes(1);

pub(super) type Period = Range<DateTime<Utc>>;

/// Turns the gossip rounds of a cluster into periods. The result of a round applies until the next one.
///
/// An interruption counts from its first round, but only once `cluster-unavailable` confirms it. So an election is no outage.
#[derive(Debug, Default)]
pub(super) struct UptimeMeter {
    last: Option<(DateTime<Utc>, Impact)>,
    /// The result of the last round with an interruption.
    last_fault: Option<Impact>,
    /// The parts of the present interruption that are not counted yet.
    unconfirmed: Vec<(Period, Impact)>,
    /// Whether the present interruption has lasted for [`ALWAYS_COUNTED`].
    is_long: bool,
}

/// The time that a round adds to the history.
#[derive(Debug, Default)]
pub(super) struct Measured {
    pub(super) monitored: Option<Period>,
    pub(super) interruptions: Vec<(Period, Impact)>,
}

impl UptimeMeter {
    /// Returns the result of the last round.
    pub(super) fn impact(&self) -> Option<Impact> {
        self.last.map(|(_, impact)| impact)
    }

    /// Returns the interruption so far, because `cluster-unavailable` has opened.
    pub(super) fn confirm(&mut self) -> Measured {
        Measured { monitored: None, interruptions: std::mem::take(&mut self.unconfirmed) }
    }

    /// Records a round. `interval`: the regular time between two rounds, if it is known. `has_issue`: whether
    /// `cluster-unavailable` is open.
    pub(super) fn add(
        &mut self,
        at: DateTime<Utc>,
        impact: Impact,
        interval: Option<TimeDelta>,
        has_issue: bool,
    ) -> Measured {
        let longest = interval.map_or(GAP, |interval| GAP.max(interval * 5 / 2));
        let last = self.last.replace((at, impact)).filter(|(since, _)| *since <= at && at - *since <= longest);
        let mut measured = Measured { monitored: last.map(|(since, _)| since..at), ..Measured::default() };
        // An issue closes only after a second good round, and the page must show the same duration for both.
        let lasts = |(_, before): &(_, Impact)| *before != Impact::None || has_issue;
        if let Some(((since, _), before)) = last.filter(lasts).zip(self.last_fault) {
            match self.unconfirmed.last_mut() {
                Some((period, same)) if *same == before => period.end = at,
                _ => self.unconfirmed.push((since..at, before)),
            }
        }
        if impact != Impact::None {
            self.last_fault = Some(impact);
        }
        let is_interrupted = last.is_some() && !matches!(impact, Impact::None | Impact::WriteWaits);
        self.is_long |=
            is_interrupted && self.unconfirmed.first().is_some_and(|(first, _)| at - first.start >= ALWAYS_COUNTED);
        if has_issue || self.is_long {
            measured.interruptions = std::mem::take(&mut self.unconfirmed);
        }
        if impact == Impact::None || last.is_none() {
            self.unconfirmed.clear();
            self.is_long = false;
        }
        measured
    }
}

impl Day for DailyUptime {
    const KEPT: u8 = Self::DAYS;

    fn empty(date: NaiveDate) -> Self {
        Self { date, ..Self::default() }
    }

    fn date(&self) -> NaiveDate {
        self.date
    }
}

impl Days<DailyUptime> {
    pub(super) fn add(&mut self, measured: &Measured) {
        if let Some(period) = &measured.monitored {
            self.add_to(period, |day| &mut day.monitored_seconds);
        }
        for (period, impact) in &measured.interruptions {
            match impact {
                Impact::None => {}
                Impact::WriteWaits | Impact::NoWrites | Impact::SeveralLeaders => {
                    self.add_to(period, |day| &mut day.outage_seconds);
                }
                Impact::NoReadableLeader | Impact::Unreachable => {
                    self.add_to(period, |day| &mut day.unreachable_seconds);
                }
            }
        }
    }

    fn add_to(&mut self, period: &Period, field: fn(&mut DailyUptime) -> &mut f64) {
        for (date, part) in split(period.start, period.end) {
            *field(self.entry(date)) += part.as_seconds_f64();
        }
    }
}
