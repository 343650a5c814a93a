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
        let mut issues: Vec<IssueEvent> = serde_json::from_str(mark.cursor.as_str()).unwrap_or_default();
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
        if self.is_stored { self.take_mark() } else { None }
    }

    /// Returns the mark with the issues, if they differ from those in the bulk log.
    pub(super) fn take_mark(&mut self) -> Option<Mark> {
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
