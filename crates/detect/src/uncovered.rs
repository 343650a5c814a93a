use chrono::{DateTime, Utc};
use tidegate_event::IssueKey;

use crate::{Condition, Finding};

/// The open issues that the configuration no longer covers. They close at the next tick, because that has the time.
#[derive(Debug, Default)]
pub struct Uncovered(Vec<(IssueKey, String)>);

impl Uncovered {
    /// Adds an issue, with the cause to close it with.
    pub fn add(&mut self, issue: IssueKey, cause: impl Into<String>) {
        self.0.push((issue, cause.into()));
    }

    /// Closes the issues.
    pub fn close(&mut self, at: DateTime<Utc>, findings: &mut Vec<Finding>) {
        findings.extend(self.0.drain(..).map(|(issue, cause)| Finding::new(issue, Condition::cleared(cause), at)));
    }
}
