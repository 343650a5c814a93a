//! Distinguishes a single long pause of the garbage collector from those that matter. Times are in seconds.

use chrono::{DateTime, Utc};
use tidegate_detect::internal::{GC_PAUSE, GC_PAUSE_BEFORE_ELECTION, LONG_GC_PAUSE, SINGLE_GC_PAUSE};
use tidegate_event::{Name, Sample};

use crate::list::Origin;

/// The pause that matters on its own. It is the default timeout of the gossip.
const VERY_LONG: f64 = 2.5;
/// The time within which a second pause is a repetition.
const REPEATS_WITHIN: f64 = 600.0;
/// The time for which the server can report the same pause.
const REPORTED_FOR: f64 = 80.0;
/// The time within which the source notices an election.
const ELECTION_WITHIN: f64 = 50.0;
/// The time after an election in which the metrics of another node can show that its restart was the cause.
const RESTART_SHOWS_WITHIN: f64 = 25.0;

/// The last long pause of a node, and the signs of an election in its last scrape.
#[derive(Debug, Default)]
pub(crate) struct Pauses {
    last: Option<Pause>,
    /// When an election followed that pause, until it is reported.
    election_at: Option<DateTime<Utc>>,
    elections: Option<f64>,
    epoch: Option<Name>,
}

#[derive(Debug, Clone, Copy)]
struct Pause {
    at: DateTime<Utc>,
    seconds: f64,
    is_single: bool,
}

impl Pauses {
    /// Returns the sample that precedes the pause. `epoch`: that of the last gossip. `pace`: the speed of the node's time.
    /// `last_start`: when any node of the cluster was last seen shortly after its start or stop.
    pub(crate) fn measure(
        &mut self,
        samples: &[Sample],
        epoch: Option<Name>,
        last_start: &mut Option<DateTime<Utc>>,
        origin: Origin<'_>,
        pace: f64,
    ) -> Option<Sample> {
        let value = |name: &str| samples.iter().find(|sample| *sample.name == *name).map(Sample::value);
        let age = |at: DateTime<Utc>| (origin.at - at).as_seconds_f64().abs() * pace;
        if value("kurrentdb.proc_up_time_seconds").is_some_and(|uptime| uptime < 2.0 * ELECTION_WITHIN) {
            *last_start = Some(origin.at);
        }
        let has_election = self.has_election(value("kurrentdb.elections_count"), epoch);
        let seconds = value(GC_PAUSE)?;
        let is_long = seconds > LONG_GC_PAUSE;
        let is_known = |last: Pause| last.seconds.total_cmp(&seconds).is_eq() && age(last.at) <= REPORTED_FOR;
        if is_long && !self.last.is_some_and(is_known) {
            let is_single = seconds < VERY_LONG && self.last.is_none_or(|last| age(last.at) > REPEATS_WITHIN);
            self.last = Some(Pause { at: origin.at, seconds, is_single });
        }
        let last = self.last?;
        // A start or a stop causes an election too.
        if last_start.is_some_and(|at| age(at) <= RESTART_SHOWS_WITHIN) {
            self.election_at = None;
        } else if has_election && age(last.at) <= ELECTION_WITHIN {
            self.election_at.get_or_insert(origin.at);
        }
        if self.election_at.take_if(|at| !last.is_single || age(*at) > RESTART_SHOWS_WITHIN).is_some() {
            return origin.gauge(GC_PAUSE_BEFORE_ELECTION, &[], last.seconds);
        }
        (is_long && last.is_single).then(|| origin.gauge(SINGLE_GC_PAUSE, &[], 1.0))?
    }

    /// Uses the gossip only if the node does not count its elections, because it can be half a minute old.
    fn has_election(&mut self, elections: Option<f64>, epoch: Option<Name>) -> bool {
        let last_epoch = std::mem::replace(&mut self.epoch, epoch);
        match std::mem::replace(&mut self.elections, elections) {
            Some(last) => elections > Some(last),
            None => last_epoch.is_some() && last_epoch != self.epoch,
        }
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::Resource;

    use super::*;

    #[test]
    fn pause_is_single_unless_it_repeats_is_very_long_or_precedes_an_election() {
        let mut pauses = Pauses::default();
        for (second, pause, epoch, expected) in [
            (0, 1.0, "4", SINGLE_GC_PAUSE),
            (15, 1.0, "4", SINGLE_GC_PAUSE),
            (30, 0.1, "5", ""),
            (60, 0.1, "5", GC_PAUSE_BEFORE_ELECTION),
            (200, 0.1, "6", ""),
            (300, 1.0, "6", ""),
            (1_000, 1.1, "6", SINGLE_GC_PAUSE),
            (2_000, 3.0, "6", ""),
            (3_000, 1.0, "7", SINGLE_GC_PAUSE),
            (3_030, 0.1, "7", ""),
        ] {
            let origin = Origin { resource: &Resource::new(), at: DateTime::from_timestamp(second, 0).unwrap() };
            let start = &mut DateTime::from_timestamp(3_015, 0).filter(|start| *start < origin.at);
            let sample =
                pauses.measure(origin.gauge(GC_PAUSE, &[], pause).as_slice(), Some(epoch.into()), start, origin, 1.0);
            assert_eq!(sample.as_ref().map_or("", |sample| &sample.name), expected, "at {second} s");
        }
    }
}
