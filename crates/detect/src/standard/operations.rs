//! Thresholds for the calls and the scavenges of a KurrentDB node.

use std::time::Duration;

use super::{CLOSE_AFTER, Standard, Unit, measured};
use crate::figure::{distinct_percent, on, percent};
use crate::kinds::commands::ERRORS;
use crate::kinds::metrics::{FAILED_CALLS, FAILED_CALLS_REASON, FEW_FAILED_CALLS, MAINTENANCE};
use crate::threshold::{Refinements, limits};
use crate::{Figures, Measure, Rule, Threshold, ThresholdBuilder, Wording};

const DAY: f64 = 86_400.0;

pub(super) const THRESHOLDS: &[Standard] = &[
    Standard { builder: Threshold::calls_failing, unit: Unit::Share },
    Standard { builder: Threshold::scavenge_slow, unit: Unit::Duration },
];

/// The thresholds for calls and scavenges.
impl Threshold {
    /// Returns the settings of `calls-failing`: the share of a node's gRPC calls in the last minute that time out, or that are
    /// appends and fail. Opens after 5 minutes above 1 % and with 5 failures a minute,
    /// closes after 5 minutes below. Severity: warning.
    ///
    /// **Inputs**: `kurrentdb.failed_calls`, from 0 to 1; optionally `kurrentdb.failed_calls_few`, which is 1 below 5
    /// failures a minute.
    pub fn calls_failing() -> ThresholdBuilder {
        let measure = Measure::value(FAILED_CALLS, "1").with_note(FAILED_CALLS_REASON, "reason");
        Self::builder("calls-failing", measure, Rule::consistently(0.01, Duration::from_mins(5)))
            .with_close(Rule::consistently(0.01, CLOSE_AFTER))
            .with_wording(FailedCalls)
            .with_refinements(Refinements {
                exemption: Some(FEW_FAILED_CALLS),
                exempted: "occasional failures",
                ..Refinements::default()
            })
            .with_subject("share of failed calls")
            .with_remedy(format!(
                "Read the logs of the clients, and check the disk of the node (`iostat -x 1 5`) and its errors: {ERRORS}"
            ))
    }

    /// Returns the settings of `scavenge-slow`: the seconds for which a node has been scavenging. Opens after a day, closes
    /// when the scavenge ends. Severity: warning.
    ///
    /// **Inputs**: `kurrentdb.maintenance_seconds` with the label `task="scavenge"`.
    pub fn scavenge_slow() -> ThresholdBuilder {
        let measure = Measure::value(MAINTENANCE, "s").with_label("task", "scavenge");
        Self::builder("scavenge-slow", measure, Rule::at_once(DAY))
            .with_wording(SlowScavenge)
            .with_refinements(Refinements { is_age: true, ..Refinements::default() })
            .with_subject("duration of the scavenge")
            .with_command(|target| {
                let stop = target.url("/admin/scavenge/current");
                format!(
                    "Search the log of {} for SCAVENGING to see whether it makes progress. If not, stop it; the next one \
                     continues there: `curl -u admin -f -X DELETE {stop}`",
                    target.node()
                )
            })
    }
}

#[derive(Debug)]
struct FailedCalls;

impl FailedCalls {
    fn are_appends(figures: &Figures<'_>) -> bool {
        figures.reason == Some("append")
    }
}

impl Wording for FailedCalls {
    fn summary(&self, figures: &Figures<'_>) -> String {
        let problem = if Self::are_appends(figures) { "Appends fail" } else { "Calls time out" };
        format!("{problem}{}", on(figures.resource))
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        let share = distinct_percent(figures.value, &figures.limits());
        let result = if Self::are_appends(figures) { "were appends that failed" } else { "exceeded their deadline" };
        format!("In the last minute, {share} of the gRPC calls {result} ({}).", limits(self, figures))
    }

    fn limit(&self, limit: f64) -> String {
        percent(limit)
    }
}

#[derive(Debug)]
struct SlowScavenge;

impl Wording for SlowScavenge {
    fn summary(&self, figures: &Figures<'_>) -> String {
        format!("Scavenge{} has not finished in {}", on(figures.resource), self.limit(figures.open))
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        if figures.value == 0.0 {
            return "No scavenge is running.".to_owned();
        }
        format!("A scavenge has been running for at least {} ({}).", measured(figures.value), limits(self, figures))
    }

    fn limit(&self, limit: f64) -> String {
        measured(limit)
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::Sample;

    use super::*;
    use crate::test_util::{at, node, observe};

    #[test]
    fn ages_of_a_scavenge_add_up_only_over_a_short_interruption() {
        let opens = |pause: i64| {
            let mut detector = Threshold::scavenge_slow().build().unwrap();
            [(0, DAY - 10.0), (pause, 1.0), (pause + 15, 16.0)].into_iter().any(|(second, age)| {
                let sample = Sample::new(MAINTENANCE, node("a"), age, "s", at(second)).unwrap();
                let sample = sample.with_labels([("task", "scavenge")].into_iter().collect());
                !observe(&mut detector, &sample.into()).is_empty()
            })
        };
        assert!(opens(300));
        assert!(!opens(900));
    }
}
