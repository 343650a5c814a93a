use std::time::Duration;

use tidegate_event::figure::bytes;
use tidegate_event::{Name, Severity};

use super::{CLOSE_AFTER, CLOSE_ROUNDS, LIMIT, MAX_NODES, OPEN_AFTER, ReplicationLag, STALE_AFTER};
use crate::remedy::Remedy;
use crate::resources::Resources;
use crate::sequence::Rules;
use crate::{DetectError, DetectErrorKind, Rule};

/// The settings of a [`ReplicationLag`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct ReplicationLagBuilder {
    open: Rule,
    close: Rule,
    severity: Severity,
    stale_after: Duration,
    source_interval: Option<Duration>,
    pub(super) remedy: Remedy,
}

impl ReplicationLagBuilder {
    pub(super) fn standard() -> Self {
        Self {
            open: Rule::consistently(LIMIT, OPEN_AFTER),
            close: Rule::consistently(LIMIT, CLOSE_AFTER).with_samples(CLOSE_ROUNDS),
            severity: Severity::Warning,
            stale_after: STALE_AFTER,
            source_interval: None,
            remedy: Remedy::command(super::alert::remedy),
        }
    }

    /// Sets the lag in bytes above which the issue opens. Default: 64 MiB for 10 minutes.
    pub fn with_open(mut self, open: Rule) -> Self {
        self.open = open;
        self
    }

    /// Sets the lag in bytes below which the issue closes, at most the opening limit. Default: 64 MiB for one minute
    /// and at least two rounds.
    pub fn with_close(mut self, close: Rule) -> Self {
        self.close = close;
        self
    }

    /// Sets the severity. Default: [`Severity::Warning`].
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// Sets after how long without a response from the node or its leader the state is unknown. Default: 100 s.
    pub fn with_stale_after(mut self, stale_after: Duration) -> Self {
        self.stale_after = stale_after;
        self
    }

    /// Sets the polling interval of the source. [`build`](Self::build) then checks that `stale_after` is at least three
    /// times as long.
    pub fn with_source_interval(mut self, interval: Duration) -> Self {
        self.source_interval = Some(interval);
        self
    }

    /// Sets the recommended action, as a sentence.
    pub fn with_remedy(mut self, remedy: impl Into<Name>) -> Self {
        self.remedy = Remedy::Text(remedy.into());
        self
    }

    /// Returns the rule for opening, in bytes.
    pub fn open(&self) -> Rule {
        self.open
    }

    /// Returns the rule for closing, in bytes.
    pub fn close(&self) -> Rule {
        self.close
    }

    pub(super) fn severity(&self) -> Severity {
        self.severity
    }

    pub(super) fn stale_after(&self) -> Duration {
        self.stale_after
    }

    /// Returns a rule whose rounds take as long as at the polling interval. The source polls faster while a cluster has a
    /// fault. Half an interval is left for rounds that begin late.
    fn in_time(&self, rule: Rule) -> Rule {
        let interval = self.source_interval.unwrap_or_default();
        let rounds = interval.saturating_mul(rule.samples().saturating_sub(1)).saturating_sub(interval / 2);
        rule.with_duration(rule.duration().max(rounds))
    }

    /// Creates the detector.
    ///
    /// # Errors
    /// If a limit is not finite, a number of rounds is zero, `stale_after` is less than three times the polling
    /// interval, or the closing limit is above the opening limit.
    pub fn build(self) -> Result<ReplicationLag, DetectError> {
        for (side, rule, limit) in [("open", self.open, "above"), ("close", self.close, "below")] {
            rule.check(side, limit, "rounds")?;
        }
        let open = self.open.limit();
        let close = self.close.limit();
        if close > open {
            let close = bytes(close);
            let open = bytes(open);
            let context = format!("close.below is {close}; it must be at most open.above, which is {open}");
            return Err(DetectError::new(DetectErrorKind::Contradiction, context));
        }
        crate::threshold::check_stale_after(self.stale_after, self.source_interval)?;
        let rules = Rules::new(self.in_time(self.open), self.in_time(self.close));
        let nodes = Resources::new(ReplicationLag::KIND, self.stale_after, MAX_NODES);
        Ok(ReplicationLag { settings: self, rules, nodes })
    }
}
