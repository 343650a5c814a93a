use serde::{Deserialize, Serialize};
use tidegate_event::{IssueEvent, Name, Severity};

use super::refinements::History;
use crate::kinds::payloads::{Lifetime, Restarts};
use crate::pair::{Pair, Quotient};
use crate::resources::{State, Times, Tracked};
use crate::sequence::{Rules, Sequence};

/// The state of a series. It stores no samples, only the start of the current sequence.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Series {
    #[serde(skip)]
    pub(super) pair: Pair,
    /// The consecutive values that would change the state.
    sequence: Sequence,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) history: Option<Box<History>>,
    /// Boxed, because there are many series and few issues.
    #[serde(skip)]
    details: Option<Box<Details>>,
}

/// The facts for the texts of an issue.
#[derive(Debug, Default)]
pub(super) struct Details {
    /// The last value above the limit, or the last reported one of an open issue.
    reported: Option<Quotient>,
    /// The reported reason for the value.
    pub(super) reason: Option<Name>,
    /// The node that has reported the last value, for an issue of the cluster.
    pub(super) reporter: Option<Name>,
    /// The limit before the restart, for an issue that was open then.
    pub(super) former_limit: Option<f64>,
    /// The last second share of the measure, and its time in milliseconds.
    second_share: Option<(f64, i64)>,
    /// The times of the starts that the value counts.
    pub(super) restarts: Option<Restarts>,
    /// The lifetime of the certificate whose expiry the value is.
    pub(super) lifetime: Option<Lifetime>,
}

static NO_DETAILS: Details = Details {
    reported: None,
    reason: None,
    reporter: None,
    former_limit: None,
    second_share: None,
    restarts: None,
    lifetime: None,
};

impl Series {
    pub(super) fn details(&self) -> &Details {
        self.details.as_deref().unwrap_or(&NO_DETAILS)
    }

    /// Returns since when a series without an issue has been above the threshold, and its last value.
    pub(super) fn pending(&self) -> Option<(i64, Quotient)> {
        self.sequence.since().zip(self.details().reported)
    }

    pub(super) fn end_sequence(&mut self) {
        self.sequence.end();
    }

    fn is_exempt(&self, at: i64) -> bool {
        self.history.as_ref().is_some_and(|history| history.exempt_at == Some(at))
    }

    fn details_mut(&mut self) -> &mut Details {
        self.details.get_or_insert_default()
    }

    /// Sets the reason for the value. A new one updates an open issue.
    pub(super) fn explain(&mut self, reason: Option<Name>) {
        if self.details().reason != reason {
            self.details_mut().reason = reason;
            self.details_mut().reported = None;
        }
    }

    /// Sets the times of the starts. A further start or their end updates an open issue.
    pub(super) fn set_restarts(&mut self, restarts: Restarts) {
        let details = self.details_mut();
        let former = details.restarts.replace(restarts);
        if former
            .is_none_or(|former| former.have_ended != restarts.have_ended || former.since_last > restarts.since_last)
        {
            details.reported = None;
        }
    }

    pub(super) fn set_lifetime(&mut self, lifetime: Lifetime) {
        self.details_mut().lifetime = Some(lifetime);
    }

    pub(super) fn set_second_share(&mut self, share: f64, at: i64) {
        self.details_mut().second_share = Some((share, at));
    }

    /// Returns the value to compare with the limits: `ratio`, or the second share, whose `name` is then the reason.
    pub(super) fn select_share(&mut self, ratio: Quotient, name: &Name, rules: &Rules, times: Times) -> Quotient {
        let recent = self.details().second_share.filter(|(_, at)| (times.at - at).abs() <= times.stale_after);
        // An issue closes with the figures of the share that has kept it open.
        let stays_selected = self.details().reason.is_some() && rules.closes(ratio.value);
        let selected = recent.filter(|&(share, _)| stays_selected || (share > ratio.value && !rules.closes(share)));
        self.explain(selected.map(|_| name.clone()));
        selected.map_or(ratio, |(value, _)| Quotient { value, numerator: value, denominator: 1.0 })
    }

    /// Sets the node that reports the value. A new one updates an open issue, because the remedy names it.
    pub(super) fn set_reporter(&mut self, node: Option<&Name>) {
        if self.details().reporter.as_ref() != node {
            self.details_mut().reporter = node.cloned();
            self.details_mut().reported = None;
        }
    }
}

/// The effect of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Crossing {
    /// No change.
    Same,
    /// The issue is open, with a new value.
    Met,
    Cleared,
}

impl State for Series {
    fn reset(&mut self) {
        self.sequence.end();
    }

    fn resume(&mut self, issue: &IssueEvent) {
        self.details_mut().former_limit = issue.evidence.first().and_then(|reading| reading.limit);
        self.history = issue
            .evidence
            .first()
            .map(|last| Box::new(History::resumed(last.value, issue.severity == Severity::Critical)));
    }

    fn skip(&mut self, pause: i64) {
        self.sequence.skip(pause);
    }

    fn has_progress(&self) -> bool {
        self.sequence.since().is_some() || self.history.as_deref().is_some_and(History::has_age)
    }

    fn restore(&mut self, saved: Self) {
        self.sequence = saved.sequence;
        self.history = saved.history.or(self.history.take());
    }
}

impl Tracked<Series> {
    /// Processes a value that was measured at `at`. The value itself may show that the problem `began_at` an earlier time.
    #[inline]
    pub(super) fn measure(&mut self, rules: &Rules, quotient: Quotient, at: i64, began_at: i64) -> Crossing {
        let was_unknown = self.clear_unknown();
        if self.is_open() {
            return self.measure_while_open(rules, quotient, at, was_unknown);
        }
        if quotient.value <= rules.open.limit || self.state.is_exempt(at) {
            self.state.sequence.end();
            self.state.explain(None);
            return Crossing::Same;
        }
        self.state.details_mut().reported = Some(quotient);
        if !self.state.sequence.extend(at, rules.open.span) {
            return Crossing::Same;
        }
        self.open(self.state.sequence.began_at().unwrap_or(at).min(began_at));
        self.state.sequence.end();
        self.state.details_mut().former_limit = None;
        Crossing::Met
    }

    fn measure_while_open(&mut self, rules: &Rules, quotient: Quotient, at: i64, was_unknown: bool) -> Crossing {
        let is_below = rules.closes(quotient.value);
        if !is_below && !self.state.is_exempt(at) {
            self.state.sequence.end();
        } else if is_below && self.state.sequence.extend(at, rules.close.span) {
            self.state.sequence.end();
            self.close();
            return Crossing::Cleared;
        }
        if self.state.details().reported == Some(quotient) && !was_unknown {
            return Crossing::Same;
        }
        self.state.details_mut().reported = Some(quotient);
        Crossing::Met
    }
}
