//! The events that end an alert after a change of its recipients.

use std::sync::Arc;

use crate::facts::{Memo, Published};
use crate::stated::Stated;
use crate::{IssueEvent, IssueState, Name};

impl IssueEvent {
    /// Returns whether this close ends an alert because its issue has other recipients now. The problem may still exist.
    pub fn is_moved(&self) -> bool {
        self.facts.published().moved
    }

    /// Returns whether this close has only the identity of its alert, because the present recipients may not read the issue.
    pub fn is_without_text(&self) -> bool {
        self.is_plain() && self.summary.is_empty()
    }
}

/// Returns the close that ends the alert for `last` as [moved](IssueEvent::is_moved).
pub fn to_moved(last: &IssueEvent) -> IssueEvent {
    let mut facts = last.facts.clone();
    facts.published_mut().moved = true;
    facts.set_problem(None);
    IssueEvent {
        facts,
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
    *key.stated_mut() = Stated::default();
    let mut bare = IssueEvent {
        key,
        summary: String::new(),
        cause: String::new(),
        remedy: Name::default(),
        evidence: Vec::new(),
        ..closed.clone()
    };
    *bare.facts.published_mut() = Published { moved: closed.is_moved(), ..Published::default() };
    *bare.facts.memo_mut() = Memo::default();
    bare.facts.presentation_mut().full = Some(Arc::new(bare.clone()));
    bare
}
