use tidegate_event::Severity;
use tidegate_event::figure::bytes;

use super::{CLOSE_AFTER, CLOSE_ROUNDS, LIMIT, MAX_NODES, OPEN_AFTER, ReplicationLag, STALE_AFTER};
use crate::common::{Common, common_settings};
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
    pub(super) common: Common,
}

impl ReplicationLagBuilder {
    common_settings!(common, severity = "warning", stale_after = "100 s");

    pub(super) fn standard() -> Self {
        Self {
            open: Rule::consistently(LIMIT, OPEN_AFTER),
            close: Rule::consistently(LIMIT, CLOSE_AFTER).with_samples(CLOSE_ROUNDS),
            common: Common::new(Severity::Warning, Remedy::command(super::alert::remedy), STALE_AFTER),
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

    /// Returns the rule for opening, in bytes.
    pub fn open(&self) -> Rule {
        self.open
    }

    /// Returns the rule for closing, in bytes.
    pub fn close(&self) -> Rule {
        self.close
    }

    /// Returns a rule whose rounds take as long as at the polling interval. The source polls faster while a cluster has a
    /// fault. Half an interval is left for rounds that begin late.
    fn in_time(&self, rule: Rule) -> Rule {
        let interval = self.common.source_interval.unwrap_or_default();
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
        self.common.check()?;
        let rules = Rules::new(self.in_time(self.open), self.in_time(self.close));
        let nodes = Resources::new(ReplicationLag::KIND, self.common.stale_after, MAX_NODES);
        Ok(ReplicationLag { settings: self, rules, rounds: crate::ClusterRounds::default(), nodes })
    }
}
