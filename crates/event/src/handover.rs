//! The events that end an alert after a change of its recipients.

use std::sync::Arc;

use crate::attachments::Saved;
use crate::{IssueEvent, IssueState, Name};

impl IssueEvent {
    /// Returns whether this close ends an alert because its issue has other recipients now. The problem may still exist.
    pub fn is_moved(&self) -> bool {
        self.key.saved().moved
    }
}

/// Returns the close that ends the alert for `last` as [moved](IssueEvent::is_moved).
pub fn to_moved(last: &IssueEvent) -> IssueEvent {
    let mut key = last.key.clone();
    key.saved_mut().moved = true;
    key.saved_mut().problem = None;
    IssueEvent {
        key,
        state: IssueState::Closed,
        cause: "This alert has moved to other recipients, and gets no more updates here.".to_owned(),
        remedy: Name::default(),
        evidence: Vec::new(),
        ..last.clone()
    }
}

/// Returns a close with only the identity of its alert. It counts as [plain](IssueEvent::is_plain), so it gets no templates.
pub fn without_text(closed: &IssueEvent) -> IssueEvent {
    let mut key = closed.key.clone();
    *key.saved_mut() = Saved { moved: closed.is_moved(), ..Saved::default() };
    let mut bare = IssueEvent {
        key,
        summary: String::new(),
        cause: String::new(),
        remedy: Name::default(),
        evidence: Vec::new(),
        ..closed.clone()
    };
    bare.key.transient_mut().full = Some(Arc::new(bare.clone()));
    bare
}

/// Returns whether an event is the result of [`without_text`].
pub fn is_without_text(issue: &IssueEvent) -> bool {
    issue.is_plain() && issue.summary.is_empty()
}
