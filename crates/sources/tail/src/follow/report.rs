//! Reports problems with files.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::error::describe;
use tidegate_event::internal::{LOGS_PART, LOGS_READABLE, LossReport};
use tidegate_event::{Sample, Signal};
use tidegate_source::{SourceError, SourceErrorKind};

use super::follower::{Follower, Now};
use crate::search::FileOrder;

/// The most reported problems kept.
const LIMIT: usize = 256;
/// After this time, a full list of reported problems is cleared, so that new ones can be reported.
const REPORT_AGAIN_AFTER: Duration = Duration::from_hours(1);
const REPORT_UNREAD_EVERY: Duration = Duration::from_mins(1);

/// The problems that were reported.
#[derive(Debug, Default)]
pub(super) struct Reported {
    pub(super) paths: BTreeSet<String>,
    /// The last problem, with its path.
    pub(super) last_problem: Option<String>,
    /// The last time at which `paths` was full and cleared.
    cleared_at: Duration,
    /// Skipped compressed files.
    pub(super) compressed: bool,
    /// The last search found no file or too many.
    pub(super) search: bool,
    /// The number of files beyond the limit in the last report, and its time.
    unread: (usize, Duration),
    /// The most folders that had a log at the same time.
    pub(super) folders: usize,
    /// The files and directories that the last search could not open.
    pub(super) unopened: BTreeMap<PathBuf, Unopened>,
}

/// A file or directory that a search could not open.
#[derive(Debug)]
pub(super) enum Unopened {
    File {
        group: String,
        order: FileOrder,
        error: String,
    },
    Directory {
        error: String,
    },
    /// A directory that has been unreadable since the start, such as `lost+found`. It probably has no log.
    Unrelated,
}

impl Follower {
    /// Logs a problem with `path` and reports it as a gap, once until it is cleared.
    pub(super) fn report_problem(&mut self, path: &Path, problem: &str) {
        let path = path.display().to_string();
        if self.reported.paths.len() >= LIMIT || !self.reported.paths.insert(path.clone()) {
            return;
        }
        tracing::warn!(source = %self.settings.name, file = %path, "{problem}");
        let resource = self.settings.resource.clone().with_part(LOGS_PART);
        let why = format!("{path} {problem}");
        self.reported.last_problem = Some(why.clone());
        self.gaps.push(Signal::Gap { resource, why });
        self.settings.has_gap.store(true, Ordering::Relaxed);
    }

    /// Returns the end of the gap, once, when no problem is left. A new file may stay empty, so no line would end it.
    pub(super) fn end_gap(&self, at: DateTime<Utc>) -> Option<Signal> {
        if !self.reported.paths.is_empty() || !self.settings.has_gap.swap(false, Ordering::Relaxed) {
            return None;
        }
        let resource = self.settings.resource.clone().with_part(LOGS_PART);
        Sample::new(LOGS_READABLE, resource, 1.0, "1", at).ok().map(Signal::from)
    }

    /// Reports the files beyond the limit regularly, and once when there are none any more.
    pub(super) fn report_unread(&mut self, files: usize, now: Now) {
        let (before, at) = self.reported.unread;
        let is_due = now.since_start.saturating_sub(at) >= REPORT_UNREAD_EVERY;
        if (files > 0) != (before > 0) || (files > 0 && is_due) {
            self.reported.unread = (files, now.since_start);
            let report = LossReport::Files { source: self.settings.name.as_str().into() };
            self.gaps.extend(report.to_sample(self.settings.resource.clone(), files as u64, now.at).map(Signal::from));
        }
    }

    pub(super) fn clear_problem(&mut self, path: &Path) {
        if !self.reported.paths.is_empty() && self.reported.paths.remove(&path.display().to_string()) {
            tracing::info!(source = %self.settings.name, file = %path.display(), "the file is readable again");
        }
    }

    pub(super) fn report_open_error(&mut self, path: &Path, error: io::Error) {
        self.report_problem(path, &format!("cannot be opened: {}", describe(&error)));
        if error.kind() == io::ErrorKind::PermissionDenied {
            let context = format!("cannot open {}", path.display());
            self.denied = Some(SourceError::new(SourceErrorKind::Unauthorized, context).with_source(error));
        }
    }

    pub(super) fn forget_old_problems(&mut self, now: Duration) {
        if self.reported.paths.len() >= LIMIT && now.saturating_sub(self.reported.cleared_at) >= REPORT_AGAIN_AFTER {
            self.reported.paths.clear();
            self.reported.cleared_at = now;
        }
    }
}
