//! The matching lines and the issue of one node.

use std::collections::VecDeque;
use std::hash::BuildHasher;

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::fast::FixedState;
use serde::{Deserialize, Serialize};
use tidegate_detect::internal::{Gap, Subject};
use tidegate_detect::{Condition, Finding, IssueDetails, SeriesState, SeriesStatus};
use tidegate_event::internal::LOGS_PART;
use tidegate_event::{IssueEvent, LogRecord, ProblemTimes, Resource};

use super::OTHER_NODES;
use super::builder::Settings;
use super::text::{self, Quotes, Total};

/// The shortest time between two findings that only report more lines.
const UPDATE_INTERVAL: TimeDelta = TimeDelta::seconds(10);

/// The times of a matching line.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Line {
    /// By the clock of the node.
    written: DateTime<Utc>,
    /// By the ticks. Time in which the log was not read moves it forward.
    read: DateTime<Utc>,
    /// The hash of its time and text.
    id: u64,
}

/// The part of a [`Node`] that survives a restart.
#[derive(Serialize, Deserialize)]
pub(super) struct Saved {
    lines: VecDeque<Line>,
    quotes: Quotes,
    pending: Option<Total>,
    is_open: bool,
    total: Option<Total>,
    readable_since: Option<DateTime<Utc>>,
}

#[derive(Debug, Default)]
pub(super) struct Node {
    /// The last matching lines, at most as many as open the issue.
    lines: VecDeque<Line>,
    /// The IDs of the lines from before the restart. After a crash, the source may repeat them.
    counted: Vec<u64>,
    quotes: Quotes,
    /// The lines that open the issue as soon as the rule has a clock.
    pending: Option<Total>,
    issue: Option<Issue>,
    /// The reason why the log cannot be read.
    gap: Option<String>,
    /// The first tick after the last line of any kind; `None` until that tick.
    seen: Option<DateTime<Utc>>,
}

#[derive(Debug, Default)]
struct Issue {
    /// The lines since the issue opened, or since the restart.
    total: Option<Total>,
    /// The event from before the restart.
    resumed: Option<Box<IssueEvent>>,
    /// The start of the time until it closes, moved forward like [`Line::read`]; `None` until the next tick.
    readable_since: Option<DateTime<Utc>>,
    /// The time of the last finding; `None` if a change must be reported at once.
    reported: Option<DateTime<Utc>>,
    has_changed: bool,
}

impl Node {
    pub(super) fn note_line(&mut self) {
        self.seen = None;
        self.end_gap();
    }

    /// Returns the times of the first and the last matching line of its issue.
    pub(super) fn times(&self) -> ProblemTimes {
        let total = self.issue.as_ref().and_then(|issue| issue.total);
        ProblemTimes {
            began_at: total.map(|total| total.since),
            last_seen_at: self.lines.back().map(|line| line.written),
        }
    }

    pub(super) fn end_gap(&mut self) {
        if self.gap.take().is_some() {
            self.repeat();
        }
    }

    /// Reports the state of an open issue again at the next tick.
    fn repeat(&mut self) {
        if let Some(issue) = &mut self.issue {
            (issue.has_changed, issue.reported) = (true, None);
        }
    }

    /// Limits all times to `now`, at the first tick or after the clock was set back.
    pub(super) fn set_clock(&mut self, now: DateTime<Utc>) {
        self.lines.iter_mut().for_each(|line| line.read = line.read.min(now));
        self.seen = None;
        if let Some(issue) = &mut self.issue {
            issue.reported = None;
            issue.readable_since = issue.readable_since.map(|since| since.min(now));
        }
    }

    /// Excludes a time in which the log was not read from the time until the issue closes.
    fn pause(&mut self, time: TimeDelta) {
        let since = self.issue.as_mut().and_then(|issue| issue.readable_since.as_mut());
        for at in self.lines.iter_mut().map(|line| &mut line.read).chain(since) {
            *at = at.checked_add_signed(time).unwrap_or(*at);
        }
    }

    /// Returns the state to save, unless the issue is closed and no line counts any more.
    pub(super) fn save(&self, now: Option<DateTime<Utc>>, settings: &Settings) -> Option<Saved> {
        let is_recent = |line: &Line| now.is_none_or(|now| now - line.read <= settings.within);
        let issue = self.issue.as_ref();
        (issue.is_some() || self.lines.back().is_some_and(is_recent)).then(|| Saved {
            lines: self.lines.clone(),
            quotes: self.quotes.clone(),
            pending: self.pending,
            is_open: issue.is_some(),
            total: issue.and_then(|issue| issue.total),
            readable_since: issue.and_then(|issue| issue.readable_since),
        })
    }

    /// Continues with the state from before a `pause`.
    pub(super) fn load(&mut self, saved: Saved, pause: TimeDelta) {
        match &mut self.issue {
            Some(issue) => (issue.total, issue.readable_since) = (saved.total, saved.readable_since),
            // The issue has closed since, or a crash has lost it. Then the repeated lines must open it again.
            None if saved.is_open => return,
            None => self.pending = saved.pending,
        }
        self.counted = saved.lines.iter().map(|line| line.id).collect();
        (self.lines, self.quotes) = (saved.lines, saved.quotes);
        self.pause(pause);
    }

    /// Drops the issue and its lines.
    pub(super) fn forget_issue(&mut self) {
        *self = Self { gap: self.gap.take(), ..Self::default() };
    }

    /// Returns whether `line` was counted before the restart.
    fn is_repeated(&mut self, line: &Line) -> bool {
        let index = self.counted.iter().position(|id| *id == line.id);
        index.map(|index| self.counted.swap_remove(index)).is_some()
    }

    pub(super) fn add(&mut self, record: &LogRecord, quote: String, now: Option<DateTime<Utc>>, settings: &Settings) {
        let line = Line { written: record.at, read: now.unwrap_or(DateTime::<Utc>::MAX_UTC), id: line_id(record) };
        if self.is_repeated(&line) {
            return;
        }
        if self.lines.len() >= settings.count {
            self.lines.pop_front();
        }
        self.lines.push_back(line);
        self.quotes.add(record.at, quote);
        if let Some(issue) = &mut self.issue {
            issue.total.get_or_insert(Total { lines: 0.0, since: record.at }).add(record.at);
            issue.has_changed = true;
        } else if let Some(since) = self.burst(settings) {
            self.pending = Some(Total { lines: text::number(settings.count), since });
        } else if let Some(total) = &mut self.pending {
            total.add(record.at);
        }
    }

    /// Opens the issue if there are enough lines.
    pub(super) fn open(&mut self, resource: &Resource, now: DateTime<Utc>, settings: &Settings) -> Option<Condition> {
        let total = self.pending.take().filter(|total| !settings.is_too_old(total.since, now))?;
        self.quotes.keep_last(settings.count);
        self.issue = Some(Issue { total: Some(total), reported: Some(now), ..Issue::default() });
        Some(Condition::Met(text::details(settings, resource, total, &self.quotes)))
    }

    /// `elapsed`: the time since the last tick.
    pub(super) fn tick(
        &mut self,
        resource: &Resource,
        now: DateTime<Utc>,
        elapsed: TimeDelta,
        settings: &Settings,
    ) -> Option<Condition> {
        self.seen.get_or_insert(now);
        if self.gap.is_some() && self.issue.is_some() {
            self.pause(elapsed);
        }
        let Some(issue) = &mut self.issue else { return self.open(resource, now, settings) };
        if let Some(why) = &self.gap {
            return std::mem::take(&mut issue.has_changed).then(|| Condition::Unknown { why: why.clone() });
        }
        let readable_for = now - *issue.readable_since.get_or_insert(now);
        let (limit, time) = settings.quiet.map_or((settings.count, settings.within), |quiet| (1, quiet));
        let is_over = readable_for >= time && read_within(&self.lines, time, now) < limit;
        if is_over {
            self.issue = None;
            return Some(Condition::cleared(text::closed(limit, time)));
        }
        if !issue.has_changed || issue.reported.is_some_and(|reported| now - reported < UPDATE_INTERVAL) {
            return None;
        }
        (issue.has_changed, issue.reported) = (false, Some(now));
        issue.details(resource, &self.quotes, settings).map(Condition::Met)
    }

    /// Returns whether the node has an open issue or a log that is in use.
    pub(super) fn is_needed(&self, now: DateTime<Utc>, settings: &Settings) -> bool {
        self.issue.is_some() || self.seen.is_none_or(|seen| !settings.is_too_old(seen, now))
    }

    pub(super) fn status(&self, resource: &Resource, now: DateTime<Utc>, settings: &Settings) -> SeriesStatus {
        let status = |state| SeriesStatus::new(resource.clone(), state);
        let (state, lines) = match &self.issue {
            Some(Issue { total: Some(total), .. }) => (SeriesState::Open, total.lines),
            Some(_) => return status(SeriesState::Open),
            None if self.gap.is_some() => return status(SeriesState::Unknown),
            None => {
                let is_recent = |line: &&Line| now - line.written < settings.within;
                (SeriesState::Ok, text::number(self.lines.iter().filter(is_recent).count()))
            }
        };
        status(state).with_last(text::reading(settings, lines), now)
    }

    /// Returns the time of the first line, if enough lines were written close to each other.
    fn burst(&self, settings: &Settings) -> Option<DateTime<Utc>> {
        let ends = self.lines.back()?.written - self.lines.front()?.written;
        if self.lines.len() < settings.count || ends.abs() > settings.within {
            return None;
        }
        // The lines of several files are not in order.
        let times = || self.lines.iter().map(|line| line.written);
        let (first, last) = (times().min()?, times().max()?);
        (last - first <= settings.within).then_some(first)
    }
}

impl Subject for Node {
    type Key = Resource;
    type Settings = Settings;

    fn origin<'a>(&'a self, resource: &'a Resource) -> &'a Resource {
        resource
    }

    fn of_issue(issue: &IssueEvent, settings: &Settings) -> Result<(Resource, Self), &'static str> {
        let resource = issue.key.resource();
        if !settings.selection.has_node(resource) && resource.part.as_deref() != Some(OTHER_NODES) {
            return Err("The rule no longer matches this node.");
        }
        Ok((resource.clone(), Self::default()))
    }

    fn resume(&mut self, issue: &IssueEvent, _: &Settings, _now: Option<i64>) {
        let resumed = Some(Box::new(issue.clone()));
        self.issue.get_or_insert(Issue { resumed, ..Issue::default() });
    }

    fn gap(&mut self, _: &Resource, gap: Gap<'_>, _: &Settings, _: &mut Vec<Finding>) {
        self.gap = Some(text::gap(gap.why));
        self.repeat();
    }

    fn affected_by(gap: &Resource) -> Option<Resource> {
        (gap.part.as_deref() == Some(LOGS_PART)).then(|| gap.without_part())
    }

    /// The ledger has ignored the findings while the node was retired.
    fn restore(&mut self) -> bool {
        self.repeat();
        if let Some(issue) = &mut self.issue {
            issue.readable_since = None;
        }
        true
    }
}

impl Issue {
    fn details(&self, resource: &Resource, quotes: &Quotes, settings: &Settings) -> Option<IssueDetails> {
        match self.total {
            Some(total) => Some(text::details(settings, resource, total, quotes)),
            None => self.resumed.as_deref().map(text::resumed),
        }
    }
}

fn read_within(lines: &VecDeque<Line>, time: TimeDelta, now: DateTime<Utc>) -> usize {
    lines.iter().rev().take_while(|line| now - line.read < time).count()
}

fn line_id(record: &LogRecord) -> u64 {
    FixedState::default().hash_one((record.at, &record.message, &record.exception, record.fields.as_json()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A new version of `foldhash` or `chrono` can change it. A line that is read again after an upgrade would then count twice.
    #[test]
    #[cfg(all(target_pointer_width = "64", target_endian = "little"))]
    fn the_saved_id_of_a_line_never_changes() {
        let record =
            LogRecord::new(Resource::new(), "payment 2 failed", "2027-01-08T12:00:00.5Z".parse().expect("a time"));
        let ids = [line_id(&record), line_id(&record.with_exception("System.TimeoutException: no response in 30 s"))];
        assert_eq!(ids, [0x5bde_8a26_6ac8_d214, 0x2864_3e8e_fb75_88b5]);
    }
}
