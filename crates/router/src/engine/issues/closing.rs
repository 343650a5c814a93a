//! Closes issues without a finding of their detector.

use tidegate_event::internal::is_permanent;
use tidegate_event::{IssueEvent, IssueKey, Name};

use super::Issues;
use crate::engine::effects::Effects;

impl Issues {
    /// Closes an issue about the router itself at once. `key` is without the shard.
    pub(in crate::engine) fn close_own(&mut self, key: IssueKey, cause: &str) -> Effects {
        Effects::of_events(self.ledger.close(&self.own_key(key), cause, self.clock.now()))
    }

    /// Returns the open issues for which `cause` returns one.
    pub(in crate::engine) fn find_open(&self, cause: impl Fn(&IssueKey) -> Option<String>) -> Vec<(IssueKey, String)> {
        let with_cause = |issue: &IssueEvent| cause(&issue.key).map(|cause| (issue.key.clone(), cause));
        self.ledger.open().filter_map(with_cause).collect()
    }

    /// Closes issues at once, each with its cause.
    pub(in crate::engine) fn close(&mut self, issues: Vec<(IssueKey, String)>) -> Effects {
        let now = self.clock.now();
        Effects::of_events(issues.into_iter().filter_map(|(key, cause)| self.ledger.close(&key, &cause, now)))
    }

    /// Closes the issues that only stay open in case their problem returns.
    pub(in crate::engine) fn close_recovering(&mut self) -> Effects {
        Effects::of_events(self.ledger.close_recovering(self.clock.now()))
    }

    /// Closes the recovering issues that the program has cleared.
    pub(in crate::engine) fn close_cleared(&mut self) -> Effects {
        let is_raised = |key: &IssueKey| self.catalog.raised.contains(key.kind());
        Effects::of_events(self.ledger.close_recovering_if(is_raised, self.clock.now()))
    }

    /// Returns whether the program has raised and cleared an issue.
    pub(in crate::engine) fn is_cleared(&self, key: &IssueKey) -> bool {
        self.catalog.raised.contains(key.kind()) && self.ledger.find(key).is_none()
    }

    /// Removes issues from their detectors, so that only a new measurement opens them again.
    pub(super) fn forget_issues(&mut self, issues: &[IssueEvent]) {
        self.call_detectors(None, |detector, _| {
            let kind = Name::from(detector.kind());
            for issue in issues.iter().filter(|issue| *issue.key.kind() == kind) {
                detector.forget_issue(issue);
            }
        });
    }

    /// Closes issues for a person.
    pub(in crate::engine) fn close_stale(&mut self, issues: &[IssueEvent], author: &str) -> Effects {
        self.forget_issues(issues);
        let cause = |issue: &IssueEvent| {
            if is_permanent(&issue.key) {
                format!("Closed by {author}.")
            } else {
                format!(
                    "Closed by {author}. The problem was not measured as gone. If it is measured again, a new issue opens."
                )
            }
        };
        self.close(issues.iter().map(|issue| (issue.key.clone(), cause(issue))).collect())
    }
}
