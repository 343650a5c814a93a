//! The timers of the ledger that its events do not have, so that a reload can pass them on.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_event::{IssueKey, Severity};

use super::Ledger;

/// The timers of a ledger.
#[derive(Debug)]
pub struct LedgerTimers {
    /// The issues whose lower severity has not taken effect yet, each with its start.
    falls: Vec<(IssueKey, (Severity, DateTime<Utc>))>,
    /// The recent closes. An issue that returns after one is unstable.
    closed_at: BTreeMap<IssueKey, DateTime<Utc>>,
}

impl Ledger {
    /// Returns its timers.
    #[doc(hidden)]
    pub fn timers(&self) -> LedgerTimers {
        let falls = self.open.iter().filter_map(|(key, entry)| Some((key.clone(), entry.lower?))).collect();
        LedgerTimers { falls, closed_at: self.closed_at.clone() }
    }

    /// Continues the timers of the ledger from before a reload.
    #[doc(hidden)]
    pub fn resume_timers(&mut self, LedgerTimers { falls, closed_at }: LedgerTimers) {
        for (key, lower @ (severity, _)) in falls {
            if let Some(entry) = self.open.get_mut(&key).filter(|entry| severity < entry.last.severity) {
                entry.lower = Some(lower);
                self.waiting.insert(key);
            }
        }
        for (key, at) in closed_at {
            self.closed_at.entry(key).or_insert(at);
        }
    }
}
