//! Whether a problem comes and goes, and whether its issue has recovered.
//!
//! An issue has *recovered* if its problem has ended and it only waits to close: its value is normal again, or its stability is
//! `Recovering`. `IssueEvent::waits_to_close` is the only place that decides this. Messages show the recovery, except for a
//! stale issue that is not `Recovering`.

use serde::{Deserialize, Serialize};

use crate::IssueEvent;

/// Whether the problem of an open issue comes and goes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Stability {
    /// The issue closes when its problem ends. Alerts of other programs, groups and closed issues are always steady.
    #[default]
    Steady,
    /// The issue opened again soon after it had closed, and its problem exists.
    Unstable,
    /// The problem of an unstable issue has ended. The issue stays open for a while, in case the problem returns.
    Recovering,
}

impl IssueEvent {
    /// Sets the stability. The ledger does this; tests of sinks may need it.
    pub fn with_stability(mut self, stability: Stability) -> Self {
        if self.facts.composed().stability != stability {
            self.facts.published_mut().composed.stability = stability;
        }
        self
    }

    /// Returns whether the last measurement of an open issue showed no problem. Such an event must not page.
    pub fn waits_to_close(&self) -> bool {
        self.stability() == Stability::Recovering || (self.key.stated().within_limit && !self.is_closed())
    }

    /// Returns whether an issue [waits to close](Self::waits_to_close) and is still measured, so a message can show its recovery.
    pub fn is_recovered(&self) -> bool {
        self.waits_to_close() && (!self.stale || self.stability() == Stability::Recovering)
    }

    /// Returns the line that follows a status such as `Resolved`. For a closed issue, that is the summary at its worst.
    pub fn title(&self) -> &str {
        match self.worst_state() {
            Some(problem) if self.is_closed() && !problem.summary.is_empty() => &problem.summary,
            _ if self.is_recovered() => self.summary.strip_prefix(RECOVERED).unwrap_or(&self.summary),
            _ => &self.summary,
        }
    }

    /// Returns whether the problem comes and goes.
    pub fn stability(&self) -> Stability {
        if self.is_closed() { Stability::Steady } else { self.facts.composed().stability }
    }
}

/// Returns whether an open issue is ending by itself. It then neither escalates nor causes reminders.
pub fn is_subsiding(issue: &IssueEvent) -> bool {
    issue.waits_to_close() || issue.key.stated().catching_up
}

/// The start of the summary of an issue that [has recovered](IssueEvent::is_recovered).
pub const RECOVERED: &str = "Recovered: ";
