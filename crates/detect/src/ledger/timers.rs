//! The timers of the ledger that its events do not have, so that a reload can pass them on.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_event::IssueKey;

use super::Ledger;
use super::entry::Lower;
use super::onsets::Onsets;

/// The timers of a ledger.
#[derive(Debug)]
pub struct LedgerTimers {
    /// The issues whose lower severity has not taken effect yet.
    falls: Vec<(IssueKey, Lower)>,
    /// The unstable issues whose problem is gone, each with the start of its wait for the close.
    recoveries: Vec<(IssueKey, DateTime<Utc>)>,
    /// The recent closes. An issue that returns after one is unstable.
    closed_at: BTreeMap<IssueKey, DateTime<Utc>>,
    onsets: Onsets,
}

impl Ledger {
    /// Returns its timers.
    #[doc(hidden)]
    pub fn timers(&self) -> LedgerTimers {
        let falls = self.open.iter().filter_map(|(key, entry)| Some((key.clone(), entry.lower?))).collect();
        let recoveries = self.open.iter().filter_map(|(key, entry)| Some((key.clone(), entry.gone.as_ref()?.since)));
        LedgerTimers {
            falls,
            recoveries: recoveries.collect(),
            closed_at: self.closed_at.clone(),
            onsets: self.onsets.clone(),
        }
    }

    /// Continues the timers of the ledger from before a reload.
    #[doc(hidden)]
    pub fn resume_timers(&mut self, LedgerTimers { falls, recoveries, closed_at, onsets }: LedgerTimers) {
        self.onsets = onsets;
        for (key, lower) in falls {
            if let Some(entry) = self.open.get_mut(&key).filter(|entry| lower.severity < entry.last.severity) {
                entry.lower = Some(lower);
                self.watch(&key);
            }
        }
        for (key, at) in recoveries {
            if let Some(gone) = self.open.get_mut(&key).and_then(|entry| entry.gone.as_mut()) {
                gone.since = at;
            }
        }
        for (key, at) in closed_at {
            self.closed_at.entry(key).or_insert(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use tidegate_base::Random;
    use tidegate_event::{Acknowledgement, IssueEvent, Severity};

    use super::*;
    use crate::test_util::{at, node};
    use crate::{Condition, Finding, IssueDetails};

    fn key() -> IssueKey {
        IssueKey::new("core-load", node("a"))
    }

    /// Returns a ledger after findings at these seconds. One without a severity clears the issue.
    fn ledger(findings: &[(i64, Option<Severity>)]) -> Ledger {
        let mut ledger = Ledger::new(Random::seeded(1));
        for &(second, severity) in findings {
            ledger.apply(finding(second, severity));
        }
        ledger
    }

    fn finding(second: i64, severity: Option<Severity>) -> Finding {
        let met = |severity| Condition::Met(IssueDetails::new(severity, "High load"));
        Finding::new(key(), severity.map_or_else(|| Condition::cleared("Low load."), met), at(second))
    }

    fn reload(before: &Ledger) -> Ledger {
        let mut ledger = Ledger::new(Random::seeded(2));
        ledger.restore(before.open().cloned());
        ledger.resume_timers(before.timers());
        ledger
    }

    #[test]
    fn lower_severity_applies_after_ten_minutes() {
        let mut ledger = reload(&ledger(&[(0, Some(Severity::Critical)), (10, Some(Severity::Warning))]));
        assert_eq!(ledger.tick(at(609)), []);
        assert_eq!(ledger.tick(at(610)).pop().map(|event| event.severity), Some(Severity::Warning));
    }

    #[test]
    fn returned_issue_closes_fifteen_minutes_after_its_recovery() {
        let mut ledger = reload(&ledger(&[(0, Some(Severity::Error)), (10, None)]));
        ledger.apply(finding(20, Some(Severity::Error)));
        ledger.apply(finding(30, None));
        ledger.acknowledge(&key(), Some(Acknowledgement::new("anna", at(300))), at(300));
        let mut ledger = reload(&ledger);
        assert_eq!(ledger.tick(at(929)), []);
        assert!(ledger.tick(at(930)).iter().any(IssueEvent::is_closed));
    }
}
