//! A detector for deployments that fail repeatedly.

use std::time::Duration;

use tidegate::chrono::{DateTime, Utc};
use tidegate::detect::{Condition, Finding, Inputs};
use tidegate::{Detector, Event, IssueDetails, IssueKey, Severity, Signal};

use crate::programs::service::source::{FAILED, SUCCEEDED};

/// Opens an issue at the second failure in a row, makes it critical at the third, and closes it after a success.
#[derive(Debug, Default)]
pub(crate) struct FailedDeployments {
    failures: u32,
}

impl Detector for FailedDeployments {
    fn kind(&self) -> &'static str {
        "deployments-fail"
    }

    fn inputs(&self) -> Inputs {
        // No samples or log records. Notifications always arrive.
        Inputs::none()
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        let Signal::Event(Event::Notification(deployment)) = signal else { return };
        self.failures = match &*deployment.kind {
            FAILED => self.failures + 1,
            SUCCEEDED => 0,
            _ => return,
        };
        let condition = match self.failures {
            0 => Condition::cleared(&deployment.message),
            1 => return,
            2 => Condition::Met(self.details(Severity::Warning)),
            _ => Condition::Met(self.details(Severity::Critical)),
        };
        findings.push(Finding::new(IssueKey::new(self.kind(), crate::programs::service::shop()), condition, deployment.at));
    }

    fn tick(&mut self, _now: DateTime<Utc>, _findings: &mut Vec<Finding>) {}

    fn save_progress(&self) -> Option<String> {
        Some(self.failures.to_string())
    }

    fn restore_progress(&mut self, saved: &str, _pause: Duration) {
        self.failures = saved.parse().unwrap_or(0);
    }
}

impl FailedDeployments {
    fn details(&self, severity: Severity) -> IssueDetails {
        IssueDetails::new(severity, "Deployments of the shop fail")
            .with_cause(format!("The last {} deployments failed.", self.failures))
            .with_remedy("Fix or revert the last change, then deploy again.")
    }
}

#[cfg(test)]
mod tests {
    use tidegate::Notification;
    use tidegate_testkit::sample;

    use super::*;

    fn observe(detector: &mut FailedDeployments, kind: &str) -> Option<Condition> {
        let mut findings = Vec::new();
        detector.observe(&Notification::new("id", kind, "text", sample::at()).into(), &mut findings);
        findings.pop().map(|finding| finding.condition)
    }

    #[test]
    fn opens_at_the_second_failure_in_a_row() {
        let mut detector = FailedDeployments::default();
        assert_eq!(observe(&mut detector, FAILED), None);
        assert!(matches!(observe(&mut detector, FAILED), Some(Condition::Met(_))));
        assert!(matches!(observe(&mut detector, SUCCEEDED), Some(Condition::Cleared { .. })));
        assert_eq!(observe(&mut detector, FAILED), None);
        assert_eq!(observe(&mut detector, "backup-failed"), None);
    }
}
