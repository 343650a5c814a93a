//! Evaluates a new value of a series: records it, opens or closes the issue, and reports an update.

#[cfg(test)]
mod tests;

use tidegate_detect::Finding;
use tidegate_event::internal::Resolution;

use super::{Issue, Series};
use crate::metric::counter::Value;
use crate::metric::ratio::Undefined;
use crate::metric::settings::{Settings, Trigger};
use crate::metric::{Limit, texts};

/// The shortest time between findings that only change the value, in milliseconds. Their texts are costly.
const REPORT_INTERVAL: i64 = 10_000;
/// The share by which a new extreme must differ to be reported at once, so that the issue records its worst value.
const CLEARLY_WORSE: f64 = 0.05;

/// Coarse, because a rule can have many series: they need at most 16 points each.
const TRACE: Resolution = Resolution { step: 150, length: 1_800, ..Resolution::FULL };

impl Series {
    pub(super) fn evaluate(
        &mut self,
        settings: &Settings,
        value: Result<Value, Undefined>,
        at: i64,
        findings: &mut Vec<Finding>,
    ) {
        let Some(value) = self.record(settings, value, at) else { return };
        match settings.trigger {
            Trigger::Absent(_) => {
                if self.issue.take().is_some() {
                    findings.push(settings.returned(self.resource(), &self.labels, at));
                }
            }
            Trigger::Limit { open, close } => {
                let limit = if self.is_open() { close } else { open };
                self.open_or_close(settings, limit, value, at, findings);
                if !value.number.is_nan() {
                    self.report(settings, open, value, at, findings);
                } else if self.counts_towards(close, value) {
                    self.report_no_traffic(settings, at, findings);
                }
            }
        }
    }

    /// Records a value, or the reason why there is none. Returns the value.
    fn record(&mut self, settings: &Settings, value: Result<Value, Undefined>, at: i64) -> Option<Value> {
        self.undefined = value.err();
        let value = match value {
            Ok(value) => value,
            Err(Undefined::OneSide) => return None,
            // A rate has no value at its first sample after a pause.
            Err(Undefined::Missing) if self.pause.is_pending() => return None,
            Err(Undefined::Missing) => {
                self.sequence.end();
                return None;
            }
        };
        self.advance(settings, at);
        self.last = Some(value.number).filter(|number| !number.is_nan());
        if let Some(last) = self.last {
            let keeps_lowest = matches!(settings.trigger, Trigger::Limit { open, .. } if open.excess(f64::MIN) > 0.0);
            let step = if self.is_open() { 10 } else { TRACE.step };
            self.trace.add(texts::date(at), last, Resolution { step, keeps_lowest, ..TRACE });
            self.trace.compact();
        }
        Some(value)
    }

    /// Records the time of a value. Counting starts again after missing data.
    fn advance(&mut self, settings: &Settings, at: i64) {
        let last = self.last_at.replace(at).unwrap_or(at);
        let pause = self.pause.take(last, at);
        self.sequence.skip(pause);
        if (at - last - pause).abs() > settings.stale_after {
            self.sequence.end();
        }
        self.measured = self.received;
        self.is_silent = false;
    }

    /// Opens or closes the issue when the values have met `limit` for its duration. [`Self::report`] reports a new issue.
    fn open_or_close(&mut self, settings: &Settings, limit: Limit, value: Value, at: i64, findings: &mut Vec<Finding>) {
        if !self.counts_towards(limit, value) {
            self.sequence.end();
        } else if self.sequence.extend(at, limit.span()) {
            let began = std::mem::take(&mut self.sequence).began_at().unwrap_or(at);
            match self.issue.take() {
                Some(_) => findings.push(settings.cleared(self, value, at)),
                None => self.issue = Some(Box::new(Issue::new(began))),
            }
        }
    }

    /// Returns whether a value counts towards `limit`: the closing threshold if an issue is open, and otherwise the opening one.
    fn counts_towards(&self, limit: Limit, value: Value) -> bool {
        // As in Prometheus, a ratio without traffic opens no issue, and closes an open one.
        let is_met = if value.number.is_nan() { self.is_open() } else { limit.is_met(value.number) };
        match self.ratio() {
            _ if !value.is_partial => is_met,
            // A partial ratio may open an issue, but not close it.
            Some(_) => is_met && !self.is_open(),
            // A partial rate proves only that the rate is high.
            None => is_met && limit.is_above,
        }
    }

    /// Reports once that the ratio of an open issue has no value, so that the issue waits to close.
    fn report_no_traffic(&mut self, settings: &Settings, at: i64, findings: &mut Vec<Finding>) {
        let Some(issue) = self.issue.as_mut() else { return };
        if !issue.is_normal {
            issue.is_normal = true;
            findings.push(settings.without_traffic(self, at));
        }
    }

    /// Reports a new issue, or a change of an open one.
    fn report(&mut self, settings: &Settings, open: Limit, value: Value, at: i64, findings: &mut Vec<Finding>) {
        let is_ratio = self.ratio().is_some();
        let Some(issue) = self.issue.as_mut() else { return };
        // The true rate may be higher, so a partial value is reported only beyond the limit, and lowers no severity.
        if value.is_partial && !open.is_met(value.number) {
            return;
        }
        let is_critical = match settings.is_critical(value.number) {
            is_beyond if !value.is_partial => is_beyond,
            true if open.is_above || is_ratio => true,
            _ => issue.is_critical,
        };
        let is_normal = settings.is_normal(value);
        let excess = open.excess(value.number);
        let is_due = match issue.reported {
            None => true,
            Some(_) if is_critical != issue.is_critical || is_normal != issue.is_normal => true,
            Some((reported, _)) if excess > issue.worst + reported.abs() * CLEARLY_WORSE => true,
            Some((reported, reported_at)) => {
                reported.total_cmp(&value.number).is_ne() && (at - reported_at).abs() >= REPORT_INTERVAL
            }
        };
        if is_due {
            issue.reported = Some((value.number, at));
            issue.stale = None;
            issue.is_critical = is_critical;
            issue.is_normal = is_normal;
            issue.worst = issue.worst.max(excess);
            let began = issue.began;
            findings.push(settings.met(self, value, is_critical, began, at));
        }
    }
}
