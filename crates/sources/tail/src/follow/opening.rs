//! Finds the position at which a new file is read.

use std::fs::Metadata;
use std::io;

use chrono::{DateTime, Utc};
use tidegate_base::error::describe;

use super::content::EDGE;
use super::cursor::FilePosition;
use super::file_id::{Inode, Stamp, digest};
use super::follower::{Follower, Now, OPEN_LIMIT};
use super::handle::Handle;
use super::log_file::LogFile;
use super::report::Unopened;
use crate::StartFrom;
use crate::search::FoundFile;

impl Follower {
    /// Adds a found file that is not known by its path.
    pub(super) fn add(&mut self, found: FoundFile, metadata: &Metadata, now: Now, is_first: bool) {
        let inode = Inode::new(metadata);
        let stamp = Some(Stamp::new(metadata));
        // A file that is gone and not open may have been removed, and its number used again.
        let is_same = |file: &&mut LogFile| {
            file.position.inode.is_same(inode)
                && (file.gone_since.is_none() || file.handle.is_some() || file.position.is_at(&found.path))
        };
        if let Some(file) = self.files.iter_mut().find(is_same) {
            // Otherwise, it is another name of a file.
            if file.gone_since.take().is_some() {
                file.position = file.position.clone().moved_to(FilePosition::start(found, inode));
                file.found = stamp;
            }
            return;
        }
        let FoundFile { group, order, path } = found.clone();
        match self.begin(found, metadata, is_first) {
            Ok(Some((position, handle))) => {
                self.clear_problem(&path);
                let mut file = LogFile::new(position, now.since_start);
                file.found = stamp;
                file.handle = handle.filter(|_| self.open < OPEN_LIMIT);
                self.open += usize::from(file.handle.is_some());
                self.files.push(file);
            }
            // The next search finds it again.
            Ok(None) => {}
            // The file may have been removed since the search.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => {
                if is_first && !self.is_resumed && self.settings.from == StartFrom::End {
                    self.first_start = Some(now.at);
                }
                self.reported.unopened.insert(path.clone(), Unopened::File { group, order, error: describe(&error) });
                self.report_open_error(&path, error);
            }
        }
    }

    /// Returns the position at which reading begins; `None` for a copy that is still being written.
    fn begin(
        &mut self,
        found: FoundFile,
        metadata: &Metadata,
        is_first: bool,
    ) -> io::Result<Option<(FilePosition, Option<Handle>)>> {
        let mut start = FilePosition::start(found, Inode::new(metadata));
        let is_unchanged = |closed: &FilePosition| closed.path == start.path && closed.inode.is_same(start.inode);
        if let Some(known) = self.closed.iter().rposition(is_unchanged) {
            return Ok(Some((self.closed.remove(known).moved_to(start), None)));
        }
        let file = Handle::Plain((self.opener)(start.path.as_ref())?);
        // The number of a file can be used again, and that of a device can change when it is mounted again.
        let is_same = |position: &FilePosition| {
            let has_same_path = position.path == start.path && !position.inode.is_different(start.inode);
            (position.inode.is_same(start.inode) || has_same_path) && position.is_in(&file).unwrap_or(false)
        };
        if let Some(known) = self.closed.iter().position(is_same) {
            return Ok(Some((self.closed.remove(known).moved_to(start), Some(file))));
        }
        if let Some(known) = self.files.iter().position(|file| file.gone_since.is_some() && is_same(&file.position)) {
            return Ok(Some((self.files.remove(known).position.moved_to(start), Some(file))));
        }
        let is_at_end = (is_first && !self.is_resumed && self.settings.from == StartFrom::End)
            || self.finished.get(start.group()).is_some_and(|finished| start.order <= *finished)
            || self.first_start.is_some_and(|first_start| existed_at(metadata, first_start));
        if is_at_end {
            start.skip_to_end(&file)?;
        } else if let Some(original) = self.find_original(&start, &file, metadata.len()) {
            start = original.moved_to(start);
        } else if self.is_start_of_original(&start, &file, metadata.len()) {
            return Ok(None);
        } else if self.is_start_of_former(&start, &file, Stamp::new(metadata)) {
            start.skip_to_end(&file)?;
        }
        Ok(Some((start, Some(file))))
    }

    /// Returns the position in the file of which `copy` is a copy, such as `app.log` for `app.log.1`. Short files can be
    /// equal by chance.
    fn find_original(&self, copy: &FilePosition, file: &Handle, size: u64) -> Option<FilePosition> {
        let positions = self.files.iter().map(|file| &file.position).chain(&self.closed);
        let is_original = |position: &&FilePosition| {
            (EDGE as u64..=size).contains(&position.offset)
                && copy.extends(position)
                && position.is_in(file).unwrap_or(false)
        };
        positions.filter(is_original).max_by_key(|position| position.offset).cloned()
    }

    /// Returns whether `copy` has the first `size` bytes of a file that was read further.
    fn is_start_of_original(&self, copy: &FilePosition, file: &Handle, size: u64) -> bool {
        let length = size.min(EDGE as u64);
        let end = |file: &Handle| {
            let mut bytes = Vec::new();
            file.read_at(size - length, EDGE, &mut bytes).map(|()| bytes)
        };
        let mut originals = self
            .files
            .iter()
            .map(|file| &file.position)
            .filter(|position| position.offset > size && copy.extends(position));
        originals.any(|original| {
            let expected = Handle::open(original.path.as_ref()).and_then(|original| end(&original));
            expected.is_ok_and(|expected| end(file).is_ok_and(|bytes| expected.starts_with(&bytes)))
        })
    }

    /// Returns whether `copy` has the start of a file that was read further and then truncated. A file that was written
    /// later is not a copy.
    fn is_start_of_former(&self, copy: &FilePosition, file: &Handle, stamp: Stamp) -> bool {
        let mut head = Vec::new();
        let is_longer = |position: &FilePosition| position.offset > stamp.size && stamp.seconds() <= position.modified;
        let mut former = self.closed.iter().filter(|position| is_longer(position) && copy.extends(position));
        former.any(|former| {
            former.head == EDGE && file.read_at(0, EDGE, &mut head).is_ok() && digest(&head) == former.digest
        })
    }
}

/// Returns whether the file existed at `time`. If its creation time is unknown, it must be unchanged since.
fn existed_at(metadata: &Metadata, time: DateTime<Utc>) -> bool {
    let created = metadata.created().or_else(|_| metadata.modified());
    created.is_ok_and(|created| DateTime::<Utc>::from(created) < time)
}
