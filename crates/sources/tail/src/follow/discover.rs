//! Searches for files and compares the result with the known ones.

use std::collections::{BTreeMap, HashMap};
use std::fs::Metadata;

use foldhash::fast::RandomState;
use tidegate_base::error::describe;
use tidegate_source::SourceError;

use super::closed::MOUNTED_AFTER;
use super::cursor::FilePosition;
use super::file_id::{Inode, Stamp};
use super::follower::{Follower, Now};
use super::log_file::LogFile;
use super::report::Unopened;
use crate::StartFrom;
use crate::search::{self, FoundFile, SearchError};

impl Follower {
    pub(super) fn search(&mut self, now: Now) -> Result<(), SourceError> {
        let is_first = self.last_search.is_none();
        self.last_search = Some(now.since_start);
        self.denied = None;
        // After the clock was set back, new files would count as older than the first start.
        self.first_start = self.first_start.map(|at| at.min(now.at));
        self.forget_old_problems(now.since_start);
        let result = self.settings.search_path.search();
        self.watch.update(&result.folders, result.has_links);
        let unopened = std::mem::take(&mut self.reported.unopened);
        for SearchError { path, error } in result.errors {
            let is_unrelated = is_first || matches!(unopened.get(&path), Some(Unopened::Unrelated));
            let entry =
                if is_unrelated { Unopened::Unrelated } else { Unopened::Directory { error: describe(&error) } };
            self.reported.unopened.insert(path.clone(), entry);
            self.report_open_error(&path, error);
        }
        if let Some(path) = result.compressed.filter(|_| !self.reported.compressed) {
            self.reported.compressed = true;
            tracing::warn!(source = %self.settings.name, file = %path.display(), "skipping compressed files");
        }
        if let Some(denied) = self.denied.take_if(|_| result.files.is_empty()) {
            return Err(denied);
        }
        let (path, too_many) = (self.settings.path.clone(), result.beyond_limit > 0);
        self.report_unread(result.beyond_limit, now);
        let had_problem = std::mem::replace(&mut self.reported.search, result.files.is_empty() || too_many);
        if result.files.is_empty() {
            self.report_problem(&path, "matches no log file yet; waiting for the first one");
        } else if too_many {
            let limit = search::FILE_LIMIT;
            self.report_problem(&path, &format!("matches more than {limit} files; the others are not read"));
        } else if had_problem {
            self.clear_problem(&path);
        }
        if is_first && !self.is_resumed && too_many && self.settings.from == StartFrom::End {
            self.first_start = Some(now.at);
        }
        self.compare(result.files, now, is_first);
        // These may have been deleted, or be directories, so no read would end their gap.
        for former in unopened.keys().filter(|former| **former != path) {
            if !self.reported.unopened.contains_key(former) {
                self.reported.paths.remove(&former.display().to_string());
            }
        }
        self.forget_deleted(now.since_start);
        if now.since_start >= MOUNTED_AFTER {
            self.finished.clear();
        }
        Ok(())
    }

    /// Finds the new, renamed and missing files.
    fn compare(&mut self, found: Vec<(FoundFile, Metadata)>, now: Now, is_first: bool) {
        let mut is_present = vec![false; self.files.len()];
        let mut others = Vec::new();
        for (known, (found, metadata)) in self.find_known(&found).into_iter().zip(found) {
            let inode = Inode::new(&metadata);
            match known.filter(|known| self.files[*known].position.inode.may_be_same(inode)) {
                Some(known) => {
                    is_present[known] = true;
                    self.files[known].found = Some(Stamp::new(&metadata));
                }
                None => others.push((found, metadata)),
            }
        }
        let mut has_changed = !others.is_empty();
        for (file, is_present) in self.files.iter_mut().zip(is_present) {
            if !is_present && file.gone_since.is_none() {
                file.gone_since = Some(now.since_start);
                has_changed = true;
            }
        }
        if !has_changed && !is_first {
            return;
        }
        let mut replaced = self.last_positions(&others);
        for (found, metadata) in others {
            self.add(found, &metadata, now, is_first);
        }
        self.find_lost(now.since_start, is_first);
        let is_new = |file: &&LogFile| file.gone_since.is_none() && file.position.modified == 0;
        let new_files = self.files.iter().filter(is_new);
        let rotated: Vec<_> = new_files.filter_map(|file| replaced.remove(&file.position.path)).collect();
        for former in rotated {
            self.add_rotated(&former, now.since_start);
        }
        self.sort();
    }

    /// Returns the position in the last file that had the path of each found one.
    fn last_positions(&self, found: &[(FoundFile, Metadata)]) -> BTreeMap<String, FilePosition> {
        let gone = self.files.iter().filter(|file| file.gone_since.is_some()).map(|file| &file.position);
        // Of two positions with one path, the later one replaces the earlier one.
        let by_path: HashMap<&str, &FilePosition, RandomState> =
            self.closed.iter().chain(gone).map(|position| (&*position.path, position)).collect();
        let positions = found.iter().filter_map(|(found, _)| by_path.get(found.path.to_str()?).copied());
        positions.map(|position| (position.path.clone(), position.clone())).collect()
    }

    /// Returns for each found file the index of the known one with its path.
    fn find_known(&self, found: &[(FoundFile, Metadata)]) -> Vec<Option<usize>> {
        let present = self.files.iter().enumerate().filter(|(_, file)| file.gone_since.is_none());
        let by_path: HashMap<&str, usize, RandomState> =
            present.map(|(index, file)| (&*file.position.path, index)).collect();
        found.iter().map(|(found, _)| by_path.get(found.path.to_str()?).copied()).collect()
    }

    /// Finds the rest of files that are gone and not open.
    fn find_lost(&mut self, now: std::time::Duration, is_first: bool) {
        let is_lost = |file: &mut LogFile| file.gone_since.is_some() && file.handle.is_none();
        let mut lost: Vec<_> = self.files.extract_if(.., is_lost).map(|file| file.position).collect();
        if is_first {
            lost.append(&mut self.closed);
        }
        for position in lost {
            match self.find_rest(&position, now) {
                Some(rest) => self.files.push(rest),
                None if is_first => self.closed.push(position),
                None => self.keep(position, now),
            }
        }
    }

    /// Sorts the files. A file that is gone or renamed is read before the one that has its former path.
    pub(super) fn sort(&mut self) {
        self.files.sort_by(|a, b| {
            let key = |file: &LogFile| (file.gone_since.is_none(), !file.position.is_renamed(), file.gone_since);
            let (first, second) = (&a.position, &b.position);
            (first.group().cmp(second.group())).then(first.order.cmp(&second.order)).then(key(a).cmp(&key(b)))
        });
    }
}
