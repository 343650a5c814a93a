//! The last log lines of each node, whether or not an integration takes them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use chrono::TimeDelta;
use tidegate_detect::internal::concerns;
use tidegate_event::internal::nodes;
use tidegate_event::{Event, IssueEvent, IssueKey, LogRecord, Resource, text};

const LINES: usize = 30;
/// The lines with the same start that a full log keeps. An election repeats a few messages hundreds of times.
const SIMILAR: usize = 8;
/// The bytes that all logs share in equal parts.
const MEMORY: usize = 8 << 20;
const MAX_LOGS: usize = 10_000;
/// The characters that are saved of a message, and of an exception.
const TEXT: usize = 600;
/// The bytes from which only a shortened copy of a line is held.
const LARGE: usize = 4 << 10;
const RELEVANT_FOR: TimeDelta = TimeDelta::hours(1);

#[derive(Default)]
pub(super) struct RecentLines(BTreeMap<Resource, Log>);

#[derive(Default)]
struct Log {
    lines: VecDeque<Line>,
    bytes: usize,
}

struct Line {
    event: Arc<Event>,
    bytes: usize,
    /// The first bytes of its message.
    start: [u8; 16],
}

impl Line {
    fn new(event: &Arc<Event>, record: &LogRecord) -> Self {
        let mut start = [0; 16];
        // Numbers differ between the repetitions of a message.
        let letters = record.message.bytes().take_while(|byte| !byte.is_ascii_digit());
        start.iter_mut().zip(letters).for_each(|(slot, byte)| *slot = byte);
        match event.size_bytes() {
            bytes @ ..=LARGE => Self { event: Arc::clone(event), bytes, start },
            _ => Self { event: Arc::new(shortened(record).into()), bytes: 2 * TEXT, start },
        }
    }
}

impl RecentLines {
    pub(super) fn add(&mut self, event: &Arc<Event>, line: &LogRecord, writer: &Resource) {
        let share = MEMORY / (self.0.len() + 1);
        let log = match self.0.get_mut(writer) {
            Some(log) => log,
            None => self.insert(writer),
        };
        log.push(Line::new(event, line));
        log.trim(share);
    }

    fn insert(&mut self, resource: &Resource) -> &mut Log {
        if self.0.len() >= MAX_LOGS {
            self.0.clear();
        }
        // Silent logs would otherwise keep their former, larger share.
        if self.0.len().is_power_of_two() {
            let share = MEMORY / self.0.len();
            self.0.values_mut().for_each(|log| log.trim(share));
        }
        self.0.entry(resource.clone()).or_default()
    }

    /// Returns the last lines that concern an issue, oldest first.
    pub(super) fn before(&self, issue: &IssueEvent) -> Vec<Arc<Event>> {
        let cluster = &issue.key.resource().cluster;
        let logs = self.0.range(Resource { cluster: cluster.clone(), ..Resource::new() }..);
        let logs = logs.take_while(|(log, _)| log.cluster == *cluster);
        let logs =
            logs.filter(|(writer, log)| log.source().is_some_and(|source| is_relevant(&issue.key, source, writer)));
        // Each log gets an equal share, so that a talkative node does not displace the others.
        let mut lines: Vec<_> =
            logs.flat_map(|(_, log)| log.lines.iter().rev().map(|line| &line.event).enumerate()).collect();
        lines.retain(|(_, line)| issue.opened_at - line.at() <= RELEVANT_FOR);
        lines.sort_by_key(|(age, _)| *age);
        let mut lines: Vec<_> = lines.into_iter().take(LINES).rev().map(|(_, line)| Arc::clone(line)).collect();
        lines.sort_by_key(|line| line.at());
        lines
    }
}

impl Log {
    fn source(&self) -> Option<&Resource> {
        self.lines.back().map(|line| line.event.resource())
    }

    fn push(&mut self, line: Line) {
        let mut similar = (0..self.lines.len()).filter(|index| self.lines[*index].start == line.start);
        if self.lines.len() >= LINES
            && let Some(oldest) = similar.next()
            && similar.nth(SIMILAR - 2).is_some()
        {
            self.bytes -= self.lines.remove(oldest).map_or(0, |line| line.bytes);
        }
        self.bytes += line.bytes;
        self.lines.push_back(line);
    }

    fn trim(&mut self, share: usize) {
        while self.lines.len() > LINES || (self.bytes > share && self.lines.len() > 1) {
            self.bytes -= self.lines.pop_front().map_or(0, |line| line.bytes);
        }
    }
}

/// Returns whether a log is that of an issue's node. An issue without a node concerns all logs of its cluster.
/// The `source` of a container log is the machine, and its `writer` is the pod.
pub(super) fn is_relevant(issue: &IssueKey, source: &Resource, writer: &Resource) -> bool {
    issue.resource().cluster == source.cluster
        && (nodes(issue).is_empty() || issue.resource().node == source.node || concerns(issue, writer))
}

/// Returns the parts of a line that the page shows.
pub(super) fn shortened(line: &LogRecord) -> LogRecord {
    let mut short = LogRecord::new(line.resource.clone(), text::cut(&line.message, TEXT), line.at);
    short.level = line.level;
    short.exception = line.exception.as_deref().map(|exception| text::cut(exception, TEXT));
    short
}
