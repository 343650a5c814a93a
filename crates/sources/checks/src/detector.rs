//! Opens and closes the issue of a check.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;
use tidegate_detect::internal::Uncovered;
use tidegate_detect::{
    Condition, Detector, Finding, Inputs, IssueDetails, Ledger, RuleStatus, SeriesState, SeriesStatus,
};
use tidegate_event::{Event, IssueKey, Labels, Reading, Resource, Signal, figure};
use tidegate_rules::RuleAlert;

use crate::heartbeat::{LastReport, Report};
use crate::outcome::{Outcome, Update, Updates};

pub(crate) struct CheckDetector {
    alert: RuleAlert,
    key: IssueKey,
    rule: String,
    /// The longest time between two heartbeats; `None` for other checks.
    period: Option<TimeDelta>,
    updates: Updates,
    clock: Arc<dyn Clock>,
    state: SeriesState,
    /// The time of the first failure after the last success.
    failing_since: Option<DateTime<Utc>>,
    reading: Option<(Reading, DateTime<Utc>)>,
    last_report: Option<LastReport>,
    /// The open issues of this kind from an earlier configuration, such as with another cluster.
    uncovered: Uncovered,
}

impl CheckDetector {
    pub(crate) fn new(
        alert: RuleAlert,
        resource: Resource,
        rule: String,
        period: Option<TimeDelta>,
        updates: Updates,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let title = Labels::from_iter([(Ledger::TITLE, format!("Check {}", alert.name()))]);
        let key = alert.key(resource, &Labels::new()).with_annotations(title);
        let state = SeriesState::Unknown;
        Self {
            alert,
            key,
            rule,
            period,
            updates,
            clock,
            state,
            failing_since: None,
            reading: None,
            last_report: None,
            uncovered: Uncovered::default(),
        }
    }

    fn take_attempt(&mut self, mut outcome: Outcome, at: DateTime<Utc>) -> Option<Finding> {
        self.reading = outcome.reading.clone().map(|reading| (reading, at));
        if outcome.failure.is_some() {
            let Some(since) = self.failing_since else {
                (self.state, self.failing_since) = (SeriesState::Pending, Some(at));
                return None;
            };
            outcome.cause = format!("{} Failing since {}.", outcome.cause, figure::since(since, at));
        }
        Some(self.finding(outcome, at))
    }

    /// Returns a finding if the report is new or its deadline has just passed.
    fn check_deadline(&mut self, is_new: bool, now: DateTime<Utc>) -> Option<Finding> {
        let last = self.last_report.as_ref()?;
        let (outcome, has_reported) =
            (last.outcome(self.period?, self.clock.system_time()), last.report != Report::Start);
        self.reading = outcome.reading.clone().map(|reading| (reading, now));
        let is_overdue = outcome.failure.is_some() && self.state != SeriesState::Open;
        let finding = (is_new || is_overdue).then(|| self.finding(outcome, now));
        if !has_reported && self.state == SeriesState::Ok {
            self.state = SeriesState::Unknown;
        }
        finding
    }

    fn finding(&mut self, outcome: Outcome, at: DateTime<Utc>) -> Finding {
        let Outcome { failure, cause, reading } = outcome;
        let condition = if let Some(failure) = failure {
            self.state = SeriesState::Open;
            let summary = format!("Check {}: {}", self.alert.name(), failure.summary);
            let details = IssueDetails::new(self.alert.severity(), summary).with_cause(cause);
            let details = details.with_remedy(failure.remedy).with_evidence(reading);
            Condition::Met(self.alert.render(&self.key, details, *self.failing_since.get_or_insert(at)))
        } else {
            (self.state, self.failing_since) = (SeriesState::Ok, None);
            Condition::Cleared { cause, evidence: reading.into_iter().collect() }
        };
        Finding::new(self.key.clone(), condition, at)
    }
}

impl Detector for CheckDetector {
    fn kind(&self) -> &str {
        self.alert.name()
    }

    fn inputs(&self) -> Inputs {
        Inputs::none()
    }

    fn observe(&mut self, signal: &Signal, _findings: &mut Vec<Finding>) {
        let Signal::Event(Event::Issue(issue)) = signal else { return };
        if issue.key.kind() != self.key.kind() || issue.is_closed() {
            return;
        }
        if issue.key.resource() == self.key.resource() {
            (self.state, self.failing_since) = (SeriesState::Open, Some(issue.opened_at));
        } else {
            let cause =
                format!("The configuration of {} has changed, and no longer covers this issue.", self.key.kind());
            self.uncovered.add(issue.key.clone(), cause);
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        self.uncovered.close(now, findings);
        for update in self.updates.take() {
            findings.extend(match update {
                Update::Attempt(outcome, at) => self.take_attempt(outcome, at),
                Update::Report(report) => {
                    self.last_report = Some(report);
                    self.check_deadline(true, now)
                }
                Update::Correction(report) => {
                    self.last_report = Some(report);
                    // It is no heartbeat, so it must not close the issue.
                    self.check_deadline(self.state != SeriesState::Open, now)
                }
            });
        }
        findings.extend(self.check_deadline(false, now));
    }

    fn status(&self) -> Option<RuleStatus> {
        let mut series = SeriesStatus::new(self.key.resource().clone(), self.state);
        series.last.clone_from(&self.reading);
        let mut status = RuleStatus::new(self.rule.clone());
        status.matched = 1;
        status.series.push(series);
        Some(status)
    }
}
