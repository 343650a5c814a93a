//! Files that are gone from their path: renamed, removed, copied or compressed.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::fs::Metadata;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::content::EDGE;
use super::cursor::FilePosition;
use super::file_id::{Inode, Stamp};
use super::follower::Follower;
use super::handle::{Handle, is_compressed};
use super::log_file::LogFile;

/// The most positions of files that are gone for longer than [`MOUNTED_AFTER`].
const CLOSED_LIMIT: usize = 1_000;
/// All positions are kept for this time, since a filesystem may be mounted again.
pub(super) const MOUNTED_AFTER: Duration = Duration::from_hours(1);
/// A file that has not changed for this time is closed. If it is gone, it is no longer read.
const IDLE_AFTER: Duration = Duration::from_mins(1);
/// A removed file is closed after this time without a change.
const CLOSE_REMOVED_AFTER: Duration = Duration::from_secs(5);
/// A file that is gone and cannot be read is given up after this time.
const GIVE_UP_AFTER: Duration = Duration::from_mins(10);

impl Follower {
    /// Closes files that have not changed for long enough.
    pub(super) fn close_finished(&mut self, now: Duration) {
        let elapsed = |since: Duration| now.saturating_sub(since);
        let is_over = |file: &mut LogFile| {
            let Some(gone) = file.gone_since else { return false };
            if let Some(failed) = file.failed_since {
                return elapsed(gone.max(failed)) >= GIVE_UP_AFTER;
            }
            let silence = elapsed(gone.max(file.changed_at));
            let is_silent = silence >= IDLE_AFTER
                || (silence >= CLOSE_REMOVED_AFTER && (file.handle.is_none() || file.is_removed()));
            !file.is_pending() && (is_silent || is_compressed(file.position.path.as_ref()))
        };
        let over: Vec<LogFile> = self.files.extract_if(.., is_over).collect();
        // A compressed file does not grow.
        for file in over.into_iter().filter(|file| !is_compressed(file.position.path.as_ref())) {
            self.keep(file.position, now);
        }
        for file in &mut self.files {
            if file.gone_since.is_none() && !file.is_pending() && elapsed(file.changed_at) >= IDLE_AFTER {
                file.handle = None;
            }
        }
        self.open = self.files.iter().filter(|file| file.handle.is_some()).count();
    }

    /// Keeps the position in a file that is gone, in case it comes back.
    pub(super) fn keep(&mut self, mut position: FilePosition, now: Duration) {
        // An earlier file with this path was read to its end.
        self.closed.retain(|closed| closed.path != position.path);
        position.closed_at = now;
        self.closed.push(position);
    }

    /// Drops the positions of files that were deleted long ago. If their whole folder is gone, it may be mounted again.
    pub(super) fn forget_deleted(&mut self, now: Duration) {
        let is_old = |closed: &FilePosition| now.saturating_sub(closed.closed_at) >= MOUNTED_AFTER;
        if !self.closed.first().is_some_and(is_old) {
            return;
        }
        let present = self.files.iter().filter(|file| file.gone_since.is_none());
        let folders: HashSet<&Path> = present.filter_map(|file| Path::new(&file.position.path).parent()).collect();
        let is_deleted =
            |closed: &FilePosition| Path::new(&closed.path).parent().is_some_and(|at| folders.contains(at));
        self.closed.retain(|closed| !is_old(closed) || !is_deleted(closed));
        let old = self.closed.iter().take_while(|closed| is_old(closed)).count();
        self.closed.drain(..old.saturating_sub(CLOSED_LIMIT));
    }

    /// Reads files from the start, and the rest of their former content from a copy.
    pub(super) fn restart(&mut self, files: &[usize], now: Duration) {
        for index in files {
            let Some(file) = self.files.get_mut(*index) else { continue };
            tracing::info!(file = file.position.path, "the file has begun again; reading it from the start");
            let mut former = file.position.clone();
            file.restart();
            let rest = self.find_rest(&former, now);
            let has_rest = rest.is_some();
            self.files.extend(rest);
            self.add_rotated(&former, now);
            let has_copy = has_rest || self.files.iter().any(|file| file.position.has_all_of(&former));
            if former.offset >= EDGE as u64 && !has_copy {
                // A copy may be found later. The inode belongs to the new content.
                former.inode = Inode { device: 0, number: 0 };
                self.keep(former, now);
            }
        }
        self.sort();
    }

    /// Finds a file that was renamed, copied or compressed, and may have more lines after `position`. The name must begin
    /// like that of the former file.
    pub(super) fn find_rest(&mut self, position: &FilePosition, now: Duration) -> Option<LogFile> {
        let mut problem = None;
        // The file behind a link is rotated in its own folder, but the link itself can be renamed too.
        let mut candidates = self.find_candidates(position, Path::new(&position.path)).unwrap_or_default();
        let real_path = position.real_path();
        if real_path != Path::new(&position.path) {
            candidates.extend(self.find_candidates(position, &real_path).unwrap_or_default());
        }
        for (path, inode) in candidates {
            match Handle::open(&path).and_then(|file| Ok(position.is_in(&file)?.then_some(file))) {
                Ok(Some(file)) => return Some(LogFile::rotated(position.in_rotated_file(&path, inode), file, now)),
                Ok(None) => {}
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => problem = Some((path, error)),
            }
        }
        if let Some((path, error)) = problem {
            self.report_unreadable_rest(&path, &error);
        }
        None
    }

    /// Returns the files next to `path` that may continue at `position`: the same file first, then the newest.
    fn find_candidates(&self, position: &FilePosition, path: &Path) -> Option<Vec<(PathBuf, Inode)>> {
        let name = path.file_name()?.to_str()?;
        let stem = name.split('.').next().filter(|stem| !stem.is_empty())?;
        let may_have_more = |path: &Path, metadata: &Metadata| {
            // A renamed file may still be written.
            position.inode.is_same(Inode::new(metadata))
                || ((position.offset > 0 || position.head > 0)
                    && Stamp::new(metadata).seconds() >= position.modified
                    && (is_compressed(path) || metadata.len() > position.offset))
        };
        let mut found = Vec::new();
        for entry in path.parent()?.read_dir().ok()?.filter_map(Result::ok) {
            if !entry.file_name().to_str().is_some_and(|name| name.starts_with(stem)) {
                continue;
            }
            let Ok(metadata) = entry.path().metadata() else { continue };
            let inode = Inode::new(&metadata);
            let is_known = || self.files.iter().any(|file| file.position.inode.is_same(inode));
            if metadata.is_file() && may_have_more(&entry.path(), &metadata) && !is_known() {
                found.push((position.inode.is_same(inode), metadata.modified().ok(), entry.path(), inode));
            }
        }
        found.sort_by_key(|(is_same, modified, ..)| Reverse((*is_same, *modified)));
        Some(found.into_iter().map(|(_, _, path, inode)| (path, inode)).collect())
    }
}
