//! Converts the remarks in the events that 0.1.7 and earlier versions have saved. They have no [`PagerText`].

use std::sync::Arc;

use serde::Deserialize;

use crate::facts::Memo;
use crate::remarks::{PagerText, Remark};
use crate::{IssueEvent, Name};

/// The ends of a summary, the last first.
const REMARKS: [&str; 4] = [
    "; the cluster has a leader",
    "; the cluster has no leader",
    "; the node is back",
    "; the node has joined and stopped again",
];

/// The last event that changed more than a remark.
#[derive(Deserialize)]
pub(crate) struct BeforeRemark {
    sequence: u32,
    summary: String,
    cause: String,
    remedy: Name,
}

/// Gives an event the text that a pager has of it. The memo in a newer record replaces the result.
pub(crate) fn convert_remarks(issue: &mut IssueEvent, before: Option<Box<BeforeRemark>>) {
    let circumstances = issue.facts.circumstances().clone();
    if before.is_none() && circumstances == circumstances.without_remarks() {
        return;
    }
    let mut text = PagerText { circumstances: circumstances.without_remarks(), ..PagerText::of(issue) };
    if let Some(before) = before {
        let BeforeRemark { sequence, summary, cause, remedy } = *before;
        text = PagerText { summary, cause, remedy, remark_events: issue.sequence.saturating_sub(sequence), ..text };
    }
    let summary = REMARKS.iter().fold(&*text.summary, |rest, remark| rest.strip_suffix(remark).unwrap_or(rest));
    text.summary.truncate(summary.len());
    let memo = issue.facts.memo_mut();
    memo.pager = Some(Arc::new(text));
    // The details already have the sentence and the remedy of the comeback.
    memo.remark =
        circumstances.comeback.map(|comeback| Arc::new(Remark { comeback, sentence: String::new(), remedy: None }));
}

impl Memo {
    /// Returns it with the remarks that were `converted` from the event of an earlier version, unless it has its own.
    pub fn with_legacy_remarks(self, converted: &Self) -> Self {
        match self.pager {
            Some(_) => self,
            None => Self { pager: converted.pager.clone(), remark: converted.remark.clone(), ..self },
        }
    }
}
