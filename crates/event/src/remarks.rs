//! Remarks, such as "the node is back", and the text of an event without them.
//!
//! A remark informs people, needs no action, and can become false. So only a destination that edits its messages silently shows it.
//! In a pager, an edit reopens an incident that a person has resolved. An email cannot be corrected.
//!
//! A detector states a [`Remark`], the ledger composes the [`PagerText`], and a delivery selects it with [`IssueEvent::for_pager`].

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::circumstances::Circumstances;
use crate::{IssueEvent, Name};

/// A detector's statement that a node is back. The details of its finding stay those of the problem.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remark {
    /// The state of the node.
    pub comeback: Comeback,
    /// The sentence after the cause, with a leading space.
    pub sentence: String,
    /// The work that is left; `None` if the remedy stays.
    pub remedy: Option<Name>,
}

/// The state of a node that has joined its cluster again after a crash or a truncation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Comeback {
    /// It is a member.
    IsBack,
    /// It has stopped since, without logging the problem again.
    WasBack,
}

/// The texts of an event without its remarks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PagerText {
    /// The summary.
    pub summary: String,
    /// The cause.
    pub cause: String,
    /// The remedy.
    pub remedy: Name,
    /// The circumstances that they describe.
    pub circumstances: Circumstances,
    /// The number of events in a row, up to this one, that have changed only a remark.
    pub remark_events: u32,
}

impl PagerText {
    /// Returns the text that a pager reads of an event.
    pub fn of(issue: &IssueEvent) -> Self {
        issue.facts.memo().pager.as_deref().cloned().unwrap_or_else(|| Self {
            summary: issue.summary.clone(),
            cause: issue.cause.clone(),
            remedy: issue.remedy.clone(),
            circumstances: issue.facts.circumstances().clone(),
            remark_events: 0,
        })
    }
}

#[doc(hidden)]
impl IssueEvent {
    /// Returns the event with its [`PagerText`], if it has one. A second call changes nothing.
    pub fn for_pager(&self) -> Cow<'_, Self> {
        let Some(text) = self.facts.memo().pager.as_deref() else { return Cow::Borrowed(self) };
        let PagerText { summary, cause, remedy, circumstances, remark_events } = text.clone();
        let mut facts = self.facts.clone();
        facts.memo_mut().pager = None;
        facts.published_mut().composed.circumstances = circumstances;
        facts.presentation_mut().silent_events = remark_events;
        Cow::Owned(Self { summary, cause, remedy, facts, ..self.clone() })
    }

    /// Returns whether a reader who has an earlier event of the episode would see no change in this one.
    pub fn is_unchanged_since(&self, sequence: u32) -> bool {
        let last_change = self.sequence.saturating_sub(self.facts.presentation().silent_events);
        (last_change..self.sequence).contains(&sequence)
    }
}
