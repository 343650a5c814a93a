//! Keeps the issues that log lines have opened in the bulk log, while a shared state is down.
//!
//! Their source is confirmed during an outage, and will not repeat the lines. After a restart, the issues open again.

use std::collections::VecDeque;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::issue_bytes;
use tidegate_event::{Cursor, IssueEvent, IssueKey};
use tidegate_store::Mark;

use crate::stores::ISSUES_MARK;

/// The most bytes of issues. Older ones make room.
const MAX_BYTES: usize = 512 << 10;

/// Older issues do not open again.
const MAX_AGE: TimeDelta = TimeDelta::days(1);

#[derive(Default)]
pub(super) struct LogIssues {
    /// Oldest first, and one for each key.
    issues: VecDeque<Kept>,
    /// The number of the last mark.
    number: u64,
    /// Whether the last mark has issues.
    is_stored: bool,
    is_changed: bool,
    /// The save with the last issue that has made room, until that save is durable.
    dropped: Option<u64>,
    has_warned: bool,
}

struct Kept {
    /// The number of the save that has it.
    save: u64,
    bytes: usize,
    issue: IssueEvent,
}

impl LogIssues {
    /// Returns the issues that the last router has left.
    pub(super) fn restore(&mut self, marks: &[Mark], now: DateTime<Utc>) -> Vec<IssueEvent> {
        let Some(mark) = marks.iter().find(|mark| *mark.name == *ISSUES_MARK) else { return Vec::new() };
        // `from_str` would compile a second parser for events.
        let mut issues: Vec<IssueEvent> = serde_json::from_slice(mark.cursor.as_str().as_bytes()).unwrap_or_default();
        self.number = mark.number;
        self.is_stored = !issues.is_empty();
        self.is_changed = self.is_stored;
        issues.retain(|issue| now - issue.at < MAX_AGE);
        issues
    }

    /// Keeps the first event of an issue, or a more severe one of an issue that is kept.
    pub(super) fn add(&mut self, save: u64, issue: &IssueEvent) {
        let is_worse = |kept: &Kept| kept.issue.key == issue.key && kept.issue.severity < issue.severity;
        if issue.is_closed() || (issue.sequence > 1 && !self.issues.iter().any(is_worse)) {
            return;
        }
        self.forget(&issue.key);
        self.issues.push_back(Kept { save, bytes: issue_bytes(issue), issue: issue.clone() });
        self.is_changed = true;
        let mut bytes: usize = self.issues.iter().map(|kept| kept.bytes).sum();
        while let Some(oldest) = self.issues.pop_front_if(|_| bytes > MAX_BYTES) {
            bytes -= oldest.bytes;
            self.dropped = Some(oldest.save);
        }
    }

    pub(super) fn contains(&self, key: &IssueKey) -> bool {
        self.issues.iter().any(|kept| kept.issue.key == *key)
    }

    pub(super) fn forget(&mut self, key: &IssueKey) {
        self.is_changed |= self.contains(key);
        self.issues.retain(|kept| kept.issue.key != *key);
    }

    /// Forgets the issues that are saved. Returns the mark that removes them from the bulk log.
    pub(super) fn forget_saved(&mut self, durable: u64) -> Option<Mark> {
        while self.issues.pop_front_if(|kept| kept.save <= durable).is_some() {
            self.is_changed = true;
        }
        if self.dropped.take_if(|save| *save <= durable).is_some() {
            self.has_warned = false;
        }
        if self.is_stored { self.take_mark() } else { None }
    }

    /// Returns the mark with the issues, if they differ from those in the bulk log.
    pub(super) fn take_mark(&mut self) -> Option<Mark> {
        // The warning is here and not in `add`, because a state that works saves the dropped issues too.
        if self.dropped.is_some() && !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!(
                "the unsaved issues of log lines exceed {} KiB; the oldest are lost if the agent restarts before the \
                 database is available again",
                MAX_BYTES >> 10
            );
        }
        let is_changed = std::mem::take(&mut self.is_changed);
        if !is_changed || (self.issues.is_empty() && !self.is_stored) {
            return None;
        }
        let issues: Vec<&IssueEvent> = self.issues.iter().map(|kept| &kept.issue).collect();
        let cursor = Cursor::new(serde_json::to_string(&issues).ok()?);
        self.number += 1;
        self.is_stored = !issues.is_empty();
        Some(Mark { name: ISSUES_MARK.into(), number: self.number, cursor })
    }
}

#[cfg(test)]
mod tests {
    use tidegate_testkit::acceptance::Log;
    use tidegate_testkit::sample;

    use super::*;

    /// Adds more issues than there is room for.
    fn overfill(issues: &mut LogIssues, save: u64) {
        for kind in ["a", "b", "c"] {
            issues
                .add(save, &IssueEvent { key: sample::key(kind), cause: "x".repeat(MAX_BYTES / 2), ..sample::issue() });
        }
    }

    #[test]
    fn dropped_issues_are_logged_once_in_each_outage() {
        let (log, _guard) = Log::capture();
        let warnings = || log.text().matches("WARN").count();
        let mut issues = LogIssues::default();
        overfill(&mut issues, 1);
        issues.forget_saved(1);
        issues.take_mark();
        assert_eq!(warnings(), 0, "the state has saved them");
        for (save, expected) in [(2, 1), (3, 2)] {
            for _ in 0..2 {
                overfill(&mut issues, save);
                issues.take_mark();
            }
            assert_eq!(warnings(), expected);
            issues.forget_saved(save);
        }
    }
}
