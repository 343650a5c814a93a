use crate::{IssueEvent, Severity};

/// The alert that a destination has before a delivery. The reason to page follows from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AtDestination {
    /// It has accepted no event.
    Nothing,
    /// It has accepted an open event.
    Alert {
        /// The severity of that event.
        severity: Severity,
        /// Whether it may be acknowledged.
        is_acknowledged: bool,
        /// Whether the present recipients may lack it: after a change of the key, a replay or a failed replacement.
        may_be_missing: bool,
    },
}

impl AtDestination {
    /// Returns the state that is attached to an event; `None` if the receipt of the delivery must show it.
    pub fn of(issue: &IssueEvent) -> Option<Self> {
        issue.facts.presentation().at_destination
    }

    /// Attaches it to an event.
    pub fn attach(self, issue: &mut IssueEvent) {
        issue.facts.presentation_mut().at_destination = Some(self);
    }
}
