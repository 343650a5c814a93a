//! The event that an integration would get for made-up issues.

use std::sync::Arc;

use tidegate_event::internal::Addressee;
use tidegate_event::{Facts, IssueEvent, IssueState};

use super::group_text::{self, Form};
use super::members::Members;
use super::thread::Placement;
use crate::Integration;

impl Integration {
    /// Returns the event that the sink would get for the `first` issue: itself, or its group with those of `others` that
    /// belong to it. The group is closed if all its members are. Mutes and inhibitions do not apply.
    ///
    /// # Errors
    /// The rule that excludes the first issue, as text for people.
    pub fn preview(&self, first: &IssueEvent, others: &[IssueEvent]) -> Result<IssueEvent, &'static str> {
        self.select(first)?;
        let Some(key) = self.group_of(first) else { return Ok(first.clone()) };
        let is_member = |issue: &&IssueEvent| self.group_of(issue).as_ref() == Some(&key);
        let mut members = Members::default();
        let mut ended = Vec::new();
        for issue in [first].into_iter().chain(others.iter().filter(is_member)) {
            if issue.is_closed() {
                ended.push(group_text::ended(issue));
            } else {
                members.insert(&Arc::new(issue.clone().into()), &Placement::default());
            }
        }
        let content = group_text::describe(&key, &members, &ended, Form::default());
        let addressee = self.has_address_template().then(|| Arc::new(Addressee::new(first)));
        Ok(IssueEvent {
            key: content.key,
            facts: Facts::of_group(addressee, members.circumstances()),
            state: if members.is_empty() { IssueState::Closed } else { IssueState::Open },
            severity: content.severity,
            summary: content.summary,
            cause: content.cause,
            remedy: content.remedy,
            evidence: Vec::new(),
            ..first.clone()
        })
    }
}
