//! Runs a detector and a ledger by the time in the data, and describes the changes of the issues.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate::base::Random;
use tidegate::detect::{Detector, Finding, Ledger, RuleStatus};
use tidegate::event::{Event, IssueEvent, IssueKey, Severity, Signal, figure};
use tidegate::sinks::console::escape;

use crate::measure::Gap;
use crate::program::PROGRAM;

/// The time between two ticks, as in the router.
const TICK: TimeDelta = TimeDelta::seconds(1);
/// The time after the last sample, in which a ratio still waits for more.
const SETTLE: TimeDelta = TimeDelta::seconds(3);
/// In a long gap, a tick is this fraction of the gap so far. So a gap of years takes only thousands of ticks.
const GAP_FRACTION: i32 = 1_000;
/// The longest wait for issues to close after the last log line.
const LONGEST_WAIT: TimeDelta = TimeDelta::days(7);
/// The most changes printed.
const MAX_CHANGES: usize = 1_000;

pub(super) struct Playback {
    detector: Box<dyn Detector>,
    ledger: Ledger,
    /// The time of the last tick.
    now: DateTime<Utc>,
    /// The severity of each open issue, and whether it is stale.
    open: BTreeMap<IssueKey, (Severity, bool)>,
    opened: usize,
    changes: usize,
    has_matched: bool,
    text: String,
}

impl Playback {
    pub(super) fn new(detector: Box<dyn Detector>, start: DateTime<Utc>) -> Self {
        let mut ledger = Ledger::new(Random::seeded(0));
        ledger.set_steady_issues(PROGRAM.has_steady_issues());
        let (open, text) = (BTreeMap::new(), String::new());
        let mut playback = Self { detector, ledger, now: start, open, opened: 0, changes: 0, has_matched: false, text };
        playback.tick(start);
        playback
    }

    /// Plays the events and the gaps in the order of their times. Both must be sorted.
    pub(super) fn play(&mut self, events: Vec<Event>, gaps: Vec<Gap>) {
        let mut gaps = gaps.into_iter().peekable();
        for event in events {
            while let Some(gap) = gaps.next_if(|gap| gap.at < event.at()) {
                self.observe_gap(gap);
            }
            self.observe(event);
        }
        for gap in gaps {
            self.observe_gap(gap);
        }
    }

    fn observe_gap(&mut self, Gap { resource, why, at }: Gap) {
        self.advance(at, |_| true);
        let mut findings = Vec::new();
        self.detector.observe(&Signal::Gap { resource, why }, &mut findings);
        self.apply(findings);
    }

    fn observe(&mut self, event: Event) {
        self.advance(event.at(), |_| true);
        let is_line = matches!(event, Event::Log(_));
        let mut findings = Vec::new();
        self.detector.observe(&Signal::Event(event), &mut findings);
        self.apply(findings);
        // A rule forgets a series after a while, so its status at the end does not suffice.
        self.has_matched = self.has_matched || self.status().is_some_and(|status| is_match(&status, is_line));
    }

    /// Runs until shortly after `end`, the last time in the data.
    pub(super) fn finish(&mut self, end: DateTime<Utc>) {
        self.advance(end.checked_add_signed(SETTLE).unwrap_or(end), |_| true);
    }

    /// Shows when the open issues would close if the log stayed quiet.
    pub(super) fn continue_without_lines(&mut self) {
        let (length, changes) = (self.text.len(), self.changes);
        self.advance(self.now.checked_add_signed(LONGEST_WAIT).unwrap_or(self.now), |this| !this.open.is_empty());
        if self.changes > changes {
            self.text.insert_str(length, "The log ends here. Without further lines:\n\n");
        }
    }

    pub(super) fn status(&self) -> Option<RuleStatus> {
        self.detector.status()
    }

    pub(super) fn has_matched(&self) -> bool {
        self.has_matched
    }

    pub(super) fn opened(&self) -> usize {
        self.opened
    }

    /// Returns the changes and their totals; nothing if no issue has opened.
    pub(super) fn report(&self) -> String {
        let mut text = self.text.clone();
        if self.changes > MAX_CHANGES {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "Only the first {MAX_CHANGES} of {} changes are shown.", self.changes);
        }
        if self.opened > 0 {
            let (opened, open) = (self.opened, self.open.len());
            let _ = writeln!(text, "Issues: {opened} opened, {} closed, {open} still open.", opened - open);
        }
        text
    }

    fn advance(&mut self, until: DateTime<Utc>, continues: impl Fn(&Self) -> bool) {
        let start = self.now;
        while until - self.now >= TICK && continues(self) {
            let step = ((self.now - start) / GAP_FRACTION).clamp(TICK, until - self.now);
            self.tick(self.now + TimeDelta::seconds(step.num_seconds()));
        }
    }

    fn tick(&mut self, now: DateTime<Utc>) {
        self.now = now;
        let mut findings = Vec::new();
        self.detector.tick(now, &mut findings);
        self.apply(findings);
        for event in self.ledger.tick(now) {
            self.record(&event);
        }
    }

    fn apply(&mut self, findings: Vec<Finding>) {
        for finding in findings {
            if let Some(event) = self.ledger.apply(finding) {
                self.record(&event);
            }
        }
    }

    /// Describes an event, unless it only has newer values.
    fn record(&mut self, event: &IssueEvent) {
        let former = if event.is_closed() {
            self.open.remove(&event.key)
        } else {
            self.open.insert(event.key.clone(), (event.severity, event.stale))
        };
        let change = match former {
            _ if event.is_closed() => "closes".to_owned(),
            None => format!("opens as {}", event.severity),
            Some((severity, _)) if severity != event.severity => format!("changes to {}", event.severity),
            Some((_, false)) if event.stale => "has no recent data".to_owned(),
            Some((_, true)) if !event.stale => "has data again".to_owned(),
            Some(_) => return,
        };
        let is_new = former.is_none() && !event.is_closed();
        self.opened += usize::from(is_new);
        self.changes += 1;
        if self.changes > MAX_CHANGES {
            return;
        }
        let _ = writeln!(self.text, "{}  {change}: {}", figure::time(event.at), escape(&event.summary));
        let remedy = if is_new { &*event.remedy } else { "" };
        for line in event.cause.lines().chain(remedy.lines()) {
            let _ = writeln!(self.text, "  {}", escape(line));
        }
        self.text.push('\n');
    }
}

/// Returns whether a rule has found a series or a line. A rule on logs has a series for each node, with its count of lines.
fn is_match(status: &RuleStatus, is_line: bool) -> bool {
    let mut counts = status.series.iter().filter_map(|series| series.last.as_ref());
    if is_line { counts.any(|(count, _)| count.value > 0.0) } else { status.matched > 0 }
}
