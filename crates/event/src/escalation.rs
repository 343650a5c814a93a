use std::sync::Arc;

use chrono::{DateTime, Utc};

use crate::{IssueEvent, Name};

/// The remaining steps of an issue that nobody has acknowledged.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Escalation {
    /// When each integration receives the issue, the earliest first. No edit follows when one of them does.
    ///
    /// It lacks the integrations for which the issue is muted or inhibited, and so can be empty.
    pub steps: Vec<(DateTime<Utc>, Name)>,
    /// The command that acknowledges the episode. It is only set if the integration has no listener, and the alert no link.
    pub command: Option<String>,
}

impl Escalation {
    /// Creates an escalation from its fields.
    pub fn new(steps: Vec<(DateTime<Utc>, Name)>, command: Option<String>) -> Self {
        Self { steps, command }
    }
}

impl IssueEvent {
    /// Sets or removes the escalation. The router does this for each delivery; it is not part of the JSON form.
    pub fn with_escalation(mut self, escalation: Option<Escalation>) -> Self {
        if self.escalation() != escalation.as_ref() {
            self.facts.presentation_mut().escalation = escalation.map(Arc::new);
        }
        self
    }

    /// Returns the integrations that receive this issue later, unless somebody acknowledges it.
    pub fn escalation(&self) -> Option<&Escalation> {
        self.facts.presentation().escalation.as_deref()
    }
}
