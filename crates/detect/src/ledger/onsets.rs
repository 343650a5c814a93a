//! Decides whether the problem of a new episode was there at the first measurement.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash};

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::fast::FixedState;
use tidegate_event::{IssueEvent, IssueKey, Onset, Origin, Resource, Sample};

/// How long after the start a sample can be the first measurement. A resource that appears later is new, and so is its problem.
const WARM_UP: TimeDelta = TimeDelta::minutes(2);
/// The requests of one measurement start within this time.
const SPREAD: TimeDelta = TimeDelta::seconds(2);
/// How long a close is remembered. A pager has applied it by then.
const CLOSE_DELAY: TimeDelta = TimeDelta::minutes(10);

/// Times by the hash of a resource or a key. A large fleet has a million resources.
type Times = HashMap<u64, DateTime<Utc>, FixedState>;

#[derive(Debug, Clone, Default)]
pub(super) struct Onsets {
    started_at: Option<DateTime<Utc>>,
    is_warming_up: bool,
    first_measurements: Times,
    closes: Times,
}

impl Onsets {
    pub(super) fn start(&mut self, now: DateTime<Utc>) {
        (self.started_at, self.is_warming_up) = (Some(now), true);
    }

    #[inline]
    pub(super) fn observe(&mut self, sample: &Sample) {
        if self.is_warming_up {
            self.record_measurement(&sample.resource, sample.at);
        }
    }

    pub(super) fn record_measurement(&mut self, resource: &Resource, at: DateTime<Utc>) {
        self.first_measurements.entry(hash(resource)).or_insert(at);
    }

    pub(super) fn record_close(&mut self, key: &IssueKey, at: DateTime<Utc>) {
        self.closes.insert(hash(key), at);
    }

    pub(super) fn expire(&mut self, now: DateTime<Utc>) {
        self.is_warming_up &= self.started_at.is_some_and(|at| now - at < WARM_UP);
        self.closes.retain(|_, at| now - *at < CLOSE_DELAY);
        if self.closes.is_empty() {
            self.closes.shrink_to_fit();
        }
    }

    /// Moves its times with the machine's clock.
    pub(super) fn shift(&mut self, step: TimeDelta) {
        for at in self.started_at.iter_mut().chain(self.first_measurements.values_mut()).chain(self.closes.values_mut())
        {
            *at += step;
        }
    }

    /// Returns the onset for the first event of an episode.
    pub(super) fn of(&self, opening: &IssueEvent) -> Onset {
        let began_at = opening.began_at();
        match (self.closes.get(&hash(&opening.key)), self.end_of_first_measurement(&opening.key)) {
            // The sender of an alert can repeat the start of the last episode.
            (Some(closed_at), _) => Onset::At(began_at.max(*closed_at)),
            (None, Some(end)) if began_at <= end => Onset::BeforeFirstMeasurement,
            (None, _) => Onset::At(began_at),
        }
    }

    fn end_of_first_measurement(&self, key: &IssueKey) -> Option<DateTime<Utc>> {
        let started_at = self.started_at?;
        // Another program measures a posted alert, and reports its start.
        if key.origin() == Origin::Alert {
            return Some(started_at);
        }
        let cluster = Resource { cluster: key.resource().cluster.clone(), ..Resource::new() };
        let times = [key.resource(), &cluster].map(|resource| self.first_measurements.get(&hash(resource)).copied());
        times.into_iter().flatten().fold(started_at, DateTime::max).checked_add_signed(SPREAD)
    }
}

fn hash(value: &impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

#[cfg(test)]
mod tests {
    use tidegate_base::Random;
    use tidegate_event::{Labels, Severity};

    use super::*;
    use crate::test_util::{at, node};
    use crate::{Condition, Finding, IssueDetails, Ledger};

    fn started() -> Ledger {
        let mut ledger = Ledger::new(Random::seeded(1));
        ledger.set_started_at(at(0));
        ledger
    }

    fn measure(ledger: &mut Ledger, seconds: i64) {
        ledger.tick(at(seconds));
        ledger.observe(&Sample::new("load", node("a"), 1.0, "1", at(seconds)).expect("finite"));
    }

    fn met(key: IssueKey, severity: Severity, seconds: i64) -> Finding {
        let (summary, cause) = ("High load".to_owned(), String::new());
        let details = IssueDetails { severity, summary, cause, remedy: "".into(), evidence: Vec::new() };
        Finding::new(key, Condition::Met(details), at(seconds))
    }

    #[test]
    fn the_start_of_the_problem_counts_and_not_that_of_the_issue() {
        for (first, began, expected) in [
            (0, 0, Onset::BeforeFirstMeasurement),
            (40, 40, Onset::BeforeFirstMeasurement),
            (0, 15, Onset::At(at(15))),
            (200, 200, Onset::At(at(200))),
        ] {
            let mut ledger = started();
            measure(&mut ledger, first);
            measure(&mut ledger, began);
            let key = IssueKey::new("core-load", node("a"));
            let opened = ledger.apply(met(key.clone().with_began_at(at(began)), Severity::Warning, 900));
            let risen = ledger.apply(met(key, Severity::Critical, 910));
            assert_eq!([opened, risen].map(|event| Onset::of(&event.expect("an event"))), [expected; 2], "{began}");
        }
    }

    #[test]
    fn a_posted_alert_is_new_if_it_starts_after_the_router_or_has_closed_since() {
        let key = IssueKey::new("DiskFull", node("a")).with_labels(Labels::from_iter([("job", "node")]));
        let open = |ledger: &mut Ledger, starts_at, now| {
            let event = ledger.apply_since(met(key.clone(), Severity::Critical, now), at(starts_at));
            Onset::of(&event.expect("an event"))
        };
        assert_eq!(open(&mut started(), 1, 60), Onset::At(at(1)));
        let mut ledger = started();
        assert_eq!(open(&mut ledger, -5, 60), Onset::BeforeFirstMeasurement);
        ledger.close(&key, "It has expired.", at(70));
        assert_eq!(open(&mut ledger, -5, 80), Onset::At(at(70)));
    }
}
