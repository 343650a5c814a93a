//! The member from which a template selects the channel or the responders of a group.

use serde::{Deserialize, Serialize};

use crate::{Facts, IssueEvent, IssueKey, Severity};

/// The values of an issue from which a template selects its channel or responders.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Addressee {
    key: IssueKey,
    severity: Severity,
    summary: String,
}

impl Addressee {
    /// Copies the values of a member.
    pub fn new(member: &IssueEvent) -> Self {
        Self { key: member.key.clone(), severity: member.severity, summary: member.summary.clone() }
    }

    /// Returns the addressee of a group as an issue, with the times and the state of the group.
    pub fn of(group: &IssueEvent) -> Option<IssueEvent> {
        let Self { key, severity, summary } = group.facts.addressee()?.as_ref().clone();
        Some(IssueEvent { key, severity, summary, facts: Facts::default(), ..group.clone() })
    }
}
