//! Keeps clients and sources of logs from waiting for a store that is down. The detectors would not see their next events.
//!
//! After the state has failed for 10 s, new alerts and escalations are sent unsaved, so that a full disk does not suppress them
//! (invariant 8 in `docs/internals/design.md`). A member that joins or escalates into an open group is a later event of that
//! group. With a local state, it waits for the save. If the process is killed during the outage, an alert can be sent twice, or
//! stay open if its problem ends before the restart.
//!
//! Senders do not wait during the outage:
//!
//! - The router processes the alerts of a client, and then refuses the request at once because they are not saved.
//! - Log lines pass the state, as an exception to invariants 1 and 2. A shard writes them to its bulk log, and confirms them then.
//!   A single agent does so too, until a line changes an issue or the bulk log is also full.
//! - After that, the sources of log lines are notified of the delay (`Ack::durable`). They keep their position, read ahead for the
//!   detectors, and repeat those lines for the bulk log once it works.
//! - A source that cannot do so (`Ack::for_logs`), such as a node agent of 0.1.7, is confirmed early. Its lines stay in memory,
//!   up to the reserve.

use std::mem::take;

use chrono::{DateTime, Utc};
use tidegate_delivery::Unsaved;
use tidegate_event::{IssueEvent, IssueKey};
use tidegate_store::Mark;

use super::writer::Batch as _;
use super::{Lines, Storage};

impl Storage {
    /// Keeps the issues that a log line has opened, until the next save.
    pub(in crate::engine) fn keep_log_issues(&mut self, events: &[IssueEvent]) {
        for issue in events {
            self.log_issues.add(self.state.number(), issue);
            self.last_log_event = self.state.number();
        }
    }

    /// Forgets such an issue if it `was_sent` before it closed.
    pub(in crate::engine) fn forget_log_issue(&mut self, key: &IssueKey, was_sent: impl FnOnce() -> bool) {
        if self.log_issues.contains(key) && was_sent() {
            self.log_issues.forget(key);
        }
    }

    /// Returns the issues of log lines that the last router could not save.
    pub(in crate::engine) fn restore_log_issues(&mut self, marks: &[Mark]) -> Vec<IssueEvent> {
        self.log_issues.restore(marks, self.stores.clock.now())
    }

    /// Publishes an outage of the state, and keeps the sources of log lines from waiting for the store.
    pub(super) fn bypass_outage(&mut self, now: DateTime<Utc>) {
        let why = self.state.fault().filter(|fault| fault.is_outage(now)).map(|fault| fault.why);
        self.outage.send_if_modified(|known| std::mem::replace(known, why) != *known);

        // Only once issues are sent unsaved: their source will not repeat these lines.
        let state = self.state.fault().filter(|_| self.unsaved != Unsaved::Wait);
        let bulk = self.bulk.fault().filter(|fault| fault.has_lasted(now));
        let has_bulk = !self.bulk.fault().is_some_and(|fault| fault.is_failure(now));
        match &state {
            // The bulk log is on another machine than a shared state, and keeps the lines. Their position there does not count.
            Some(fault) if fault.is_shared() => {
                let mut lines = Lines::of_mark(self.log_issues.take_mark());
                self.state.unsaved_mut().for_each(|changes| lines.absorb(take(&mut changes.log_lines)));
                self.pass_lines(lines);
            }
            // On a full disk, the bulk log can have reserved space left, and a node agent must forward a fatal error. A line
            // that has changed an issue still waits, so that its source repeats it after a crash.
            Some(_) if has_bulk && self.last_log_event <= self.state.durable() => {
                let mut lines = Lines::default();
                for changes in self.state.unsaved_mut() {
                    lines.absorb(take(&mut changes.log_lines));
                    if !changes.lines.is_awaited() {
                        lines.absorb(take(&mut changes.lines));
                    }
                }
                self.pass_lines(lines);
            }
            _ => {}
        }
        if state.is_none() && bulk.is_none() {
            return;
        }
        // Otherwise the lines stay in memory. Beyond the reserve, they wait at their source.
        let has_room = self.line_bytes() < self.reserve;
        let of_state = self.state.unsaved_mut().map(|changes| &mut changes.log_lines);
        for lines in of_state.chain(self.bulk.unsaved_mut().filter(|_| bulk.is_some())) {
            lines.delay(has_room);
            if has_room {
                lines.confirm_early();
            }
        }
    }
}
