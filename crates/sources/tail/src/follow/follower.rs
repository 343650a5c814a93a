use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::error::describe;
use tidegate_event::internal::Supply;
use tidegate_event::{Cursor, Signal};
use tidegate_source::SourceError;

use super::batch::Batch;
use super::cursor::{FilePosition, Positions};
use super::log_file::{LogFile, Stop};
use super::moved;
use super::report::Reported;
use super::watch::Watch;
use crate::builder::Settings;
use crate::parser::Parser;
use crate::search::FileOrder;

/// The most files that stay open between two reads.
pub(super) const OPEN_LIMIT: usize = 256;

/// The files are searched at least this often, since some changes are not reported, such as those by memory mapping.
const SEARCH_INTERVAL: Duration = Duration::from_secs(10);

/// Opens a file; replaced in tests.
pub(super) type Opener = fn(&Path) -> io::Result<File>;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Now {
    /// The time for lines without one.
    pub(crate) at: DateTime<Utc>,
    /// The monotonic time, for all intervals.
    pub(crate) since_start: Duration,
}

/// The files of a source and the position in each. Its methods block.
pub(crate) struct Follower {
    pub(super) settings: Arc<Settings>,
    parser: Parser,
    /// All files found, sorted by group and order.
    pub(super) files: Vec<LogFile>,
    /// The positions in files that are gone.
    pub(super) closed: Vec<FilePosition>,
    /// From a cursor of an earlier version, kept while a filesystem may be mounted: the last finished file of each group.
    pub(super) finished: BTreeMap<String, FileOrder>,
    /// The time of the first start, if it did not find or open every file.
    pub(super) first_start: Option<DateTime<Utc>>,
    pub(super) last_search: Option<Duration>,
    /// The source has a cursor from an earlier start.
    pub(super) is_resumed: bool,
    pub(super) watch: Watch,
    pub(super) reported: Reported,
    /// The supply of a log that has moved to another directory.
    pub(super) moved: Option<Supply>,
    /// The time of the next check for a moved log.
    next_move_check: Duration,
    /// The gaps and reports for the next batch.
    pub(super) gaps: Vec<Signal>,
    /// The last file or folder without permission.
    pub(super) denied: Option<SourceError>,
    pub(super) opener: Opener,
    /// The number of open files.
    pub(super) open: usize,
    /// The group with which the next batch starts.
    next_group: usize,
    buffer: Vec<u8>,
    /// The number of signals in the last batch, to reserve memory for the next one.
    last_batch_length: usize,
}

impl Follower {
    pub(crate) fn new(settings: Arc<Settings>, cursor: Option<&Cursor>) -> Self {
        let positions = cursor.and_then(Positions::parse);
        if let (Some(cursor), None) = (cursor, &positions) {
            tracing::error!(source = %settings.name, ?cursor, "ignoring an invalid cursor; starting as if for the first time");
        }
        let is_resumed = positions.is_some();
        let (finished, closed, first_start) =
            positions.map(|positions| (positions.finished, positions.files, positions.first_start)).unwrap_or_default();
        Self {
            parser: settings.parser(),
            settings,
            files: Vec::new(),
            closed,
            finished: finished.into_iter().collect(),
            first_start,
            last_search: None,
            is_resumed,
            watch: Watch::default(),
            reported: Reported::default(),
            moved: None,
            next_move_check: Duration::ZERO,
            gaps: Vec::new(),
            denied: None,
            opener: |path| File::open(path),
            open: 0,
            next_group: 0,
            buffer: Vec::new(),
            last_batch_length: 0,
        }
    }

    /// Reads the lines that are available, up to a full batch.
    pub(crate) fn read_batch(&mut self, now: Now) -> Result<Batch, SourceError> {
        if self.settings.reports_coverage && now.since_start >= self.next_move_check {
            self.next_move_check = now.since_start + SEARCH_INTERVAL;
            self.moved = moved::check(&self.settings.path, now.at.into());
        }
        let is_first = self.last_search.is_none();
        let since_search = self.last_search.map(|at| now.since_start.saturating_sub(at));
        if since_search.is_none_or(|since| since >= self.settings.interval) {
            let is_recent = since_search.is_some_and(|since| since < SEARCH_INTERVAL);
            if is_recent && self.is_idle() && !self.watch.has_changes() {
                return Ok(Batch::default());
            }
            self.search(now)?;
        }
        let mut batch = Batch { signals: std::mem::take(&mut self.gaps), ..Batch::default() };
        batch.signals.reserve(self.last_batch_length);
        self.parser.begin_batch();
        let groups = self.groups();
        let mut restarted = Vec::new();
        for index in 0..groups.len() {
            if batch.is_full() {
                break;
            }
            // Each batch starts after the group that filled the last one, so that a busy one does not delay the others.
            self.next_group = (self.next_group + usize::from(index > 0)) % groups.len();
            let group = groups[self.next_group].clone();
            restarted.extend(self.read_group(group, groups.len() <= OPEN_LIMIT, &mut batch, now));
        }
        self.next_group = self.next_group.wrapping_add(1);
        if !restarted.is_empty() {
            self.restart(&restarted, now.since_start);
        }
        self.close_finished(now.since_start);
        if self.files.iter().all(|file| file.failed_since.is_some())
            && let Some(denied) = self.denied.take()
        {
            return Err(denied);
        }
        batch.signals.append(&mut self.gaps);
        // A line ends the gap too.
        if let Some(end) = self.end_gap(now.at)
            && batch.size == 0
        {
            batch.signals.push(end);
        }
        // The very first batch always has a cursor, so that lines written before a restart are not skipped.
        if batch.bytes > 0 || (is_first && !self.is_resumed) {
            batch.cursor = Some(self.cursor());
            self.is_resumed = true;
        }
        self.last_batch_length = batch.signals.len();
        Ok(batch)
    }

    pub(crate) fn cursor(&self) -> Cursor {
        let open = self.files.iter().map(|file| &file.position);
        Positions::to_cursor(self.closed.iter().chain(open), &self.finished, self.first_start, self.settings.owner())
    }

    pub(crate) fn has_searched(&self) -> bool {
        self.last_search.is_some()
    }

    /// Returns whether both have read the same files equally far.
    pub(crate) fn has_position_of(&self, other: &Self) -> bool {
        let is_same = |(own, other): (&LogFile, &LogFile)| {
            let (own, other) = (&own.position, &other.position);
            (&own.path, own.offset, own.sent) == (&other.path, other.offset, other.sent)
                && own.inode.may_be_same(other.inode)
        };
        self.files.len() == other.files.len() && self.files.iter().zip(&other.files).all(is_same)
    }

    /// Returns whether there is nothing to do unless a file changes.
    fn is_idle(&self) -> bool {
        let is_idle = |file: &LogFile| !file.is_pending() && file.gone_since.is_none() && file.failed_since.is_none();
        !self.files.is_empty() && self.files.iter().all(is_idle)
    }

    /// Returns the indexes of the files in each group.
    fn groups(&self) -> Vec<Range<usize>> {
        let mut start = 0;
        let groups = self.files.chunk_by(|a, b| a.position.group() == b.position.group());
        let range = |files: &[LogFile]| {
            start += files.len();
            start - files.len()..start
        };
        groups.map(range).collect()
    }

    /// Reads the files of a group, each to its end before the next. Returns the index of a file that has begun again.
    ///
    /// `has_memory`: the source has few enough groups to look for overwritten lines in each.
    fn read_group(&mut self, group: Range<usize>, has_memory: bool, batch: &mut Batch, now: Now) -> Option<usize> {
        for index in group.clone() {
            let is_finished = index + 1 < group.end || self.files.get(index)?.gone_since.is_some();
            self.files.get_mut(index)?.watch_overwrites(has_memory && !is_finished);
            match self.read_file(index, batch, now, is_finished) {
                Some(Stop::BatchFull) => return None,
                Some(Stop::IncompleteLine) if is_finished => return None,
                Some(Stop::OtherContent) => return Some(index),
                _ => {}
            }
        }
        None
    }

    /// Reads a file. Returns `None` if that fails.
    fn read_file(&mut self, index: usize, batch: &mut Batch, now: Now, is_finished: bool) -> Option<Stop> {
        let file = self.files.get_mut(index)?;
        let was_open = file.handle.is_some();
        let result = file.read(self.opener, &mut self.parser, batch, &mut self.buffer, now, is_finished);
        if file.handle.is_some() && !was_open {
            if self.open < OPEN_LIMIT {
                self.open += 1;
            } else {
                file.handle = None;
            }
        }
        match result {
            Ok(Stop::NotText(reason)) => {
                let path = PathBuf::from(&file.position.path);
                self.report_problem(&path, reason);
                Some(Stop::EndOfFile)
            }
            Ok(stop) => {
                if file.failed_since.take().is_some() {
                    let path = PathBuf::from(&file.position.path);
                    self.clear_problem(&path);
                }
                Some(stop)
            }
            // The next search finds out where it is.
            Err(error) if !was_open && error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => {
                file.failed_since.get_or_insert(now.since_start);
                let path = PathBuf::from(&file.position.path);
                if was_open {
                    self.report_problem(&path, &format!("cannot be read: {}", describe(&error)));
                } else {
                    self.report_open_error(&path, error);
                }
                None
            }
        }
    }
}
