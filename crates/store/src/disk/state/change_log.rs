//! The log of the latest changes.
//!
//! A save appends its changes to this log, which takes one write and one sync. The state file gets them later, many in
//! one transaction. A full log starts again.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use bytes::Bytes;
use crc32c::{crc32c, crc32c_append};

use crate::disk::copy::rewrite;
use crate::disk::error::{damaged, io_error, is_full, unless_full};
use crate::disk::{File, Files};
use crate::{Change, Space, StoreError};

const NAME: &str = "state.log";
/// The size of a frame's header: the length and a checksum of its contents. Zeros mark the end of the log.
const FRAME_HEADER: usize = 8;
/// Frames start at multiples of this.
const ALIGNMENT: usize = 8;
/// The size at which the log should start again.
const FULL: u64 = 8 * 1024 * 1024;
/// The space that is allocated after the end, so that changes can be saved on a full disk too. It is renewed when half is used.
const RESERVED: u64 = 512 * 1024;
/// The most memory that is kept for the next frame.
const MAX_BUFFER: usize = 512 * 1024;

#[derive(Debug)]
pub(super) struct ChangeLog {
    files: Arc<dyn Files>,
    /// `None` after a failure, because it is then unknown what is on the disk.
    file: Option<Box<dyn File>>,
    /// A random number in the state file. It is part of all checksums, so that frames of earlier runs are ignored.
    run: u64,
    end: u64,
    /// The allocated size of the file.
    length: u64,
    must_restart: bool,
    /// The memory of the last frame.
    buffer: Vec<u8>,
}

impl ChangeLog {
    /// Reads the changes, and makes them durable. `run`: the current run, from the state file.
    pub(super) fn open(files: Arc<dyn Files>, run: Option<u64>) -> Result<(Self, Vec<Change>), StoreError> {
        let path = files.path(NAME);
        let failed = |error| io_error(format!("reading {path}"), error);
        let mut log = Self {
            files,
            file: None,
            run: run.unwrap_or_default(),
            end: 0,
            length: 0,
            must_restart: false,
            buffer: Vec::new(),
        };
        if run.is_none() {
            return Ok((log, Vec::new()));
        }
        let file = match log.files.open(NAME, false) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok((log, Vec::new())),
            file => file.map_err(failed)?,
        };
        let bytes = read(&*file).map_err(failed)?;
        let mut changes = Vec::new();
        let mut at = 0;
        // A crash can leave an incomplete frame only at the end. A valid frame after it means damage.
        while let Some((found, contents)) = next_frame(&bytes, at, log.run) {
            if found > at {
                tracing::error!(path, from = at, to = found, "the log of the state is damaged; some changes are lost");
            }
            decode(contents, &mut changes).ok_or_else(|| damaged(&path, found as u64, "unknown contents"))?;
            at = (found + FRAME_HEADER + contents.len()).next_multiple_of(ALIGNMENT);
        }
        (log.end, log.length) = (at as u64, bytes.len() as u64);
        // A sync of the previous process may have failed.
        match rewrite(&*file, 0..log.end).and_then(|()| file.sync_data()) {
            Ok(()) => log.file = Some(file),
            Err(error) if is_full(&error) => {
                // A killed process may have left changes that were never synced.
                unless_full(file.sync_data()).map_err(failed)?;
                log.require_restart();
            }
            Err(error) => return Err(failed(error)),
        }
        Ok((log, changes))
    }

    /// Returns whether the log must [start again](Self::restart) before the next change.
    pub(super) fn is_full(&self) -> bool {
        self.file.is_none() || self.must_restart || self.end >= FULL.min(self.length)
    }

    /// Makes the log full until it starts again.
    pub(super) fn require_restart(&mut self) {
        self.must_restart = true;
    }

    /// Returns whether a failure has [required](Self::require_restart) a new start.
    pub(super) fn must_restart(&self) -> bool {
        self.must_restart
    }

    pub(super) fn is_empty(&self) -> bool {
        self.end == 0
    }

    /// Starts a new run. The state file must have its number, and all changes of the earlier runs.
    pub(super) fn restart(&mut self, run: u64) -> Result<(), StoreError> {
        let failed = |error| io_error(format!("writing {}", self.files.path(NAME)), error);
        // A very large change must not take the space for ever.
        let file = self.file.take().filter(|_| self.end <= 2 * FULL);
        let (file, length) = match file {
            Some(file) => (file, self.length),
            None => (self.create().map_err(failed)?, RESERVED),
        };
        (self.file, self.length, self.run, self.end, self.must_restart) = (Some(file), length, run, 0, false);
        Ok(())
    }

    fn create(&self) -> io::Result<Box<dyn File>> {
        let file = self.files.open(NAME, true)?;
        file.allocate(RESERVED)?;
        file.sync_data()?;
        self.files.sync()?;
        Ok(file)
    }

    /// Appends changes. They are durable afterwards.
    pub(super) fn append<'a>(&mut self, changes: impl Iterator<Item = &'a Change>) -> Result<(), StoreError> {
        let failed = |error| io_error(format!("writing {}", self.files.path(NAME)), error);
        let file = self.file.take().ok_or_else(|| failed(ErrorKind::NotFound.into()))?;
        let frame = frame(std::mem::take(&mut self.buffer), changes, self.run, self.end);
        let written = file.write_at(&frame, self.end).and_then(|()| file.sync_data()).and_then(|()| file.verify());
        written.map_err(failed)?;
        self.end += (frame.len() - FRAME_HEADER) as u64;
        // If the file cannot grow, the log starts again at its end.
        let wanted = self.end.min(FULL) + RESERVED;
        if self.length + RESERVED / 2 < wanted && file.allocate(wanted).is_ok() {
            self.length = wanted;
        }
        self.file = Some(file);
        if frame.capacity() <= MAX_BUFFER {
            self.buffer = frame;
        }
        Ok(())
    }
}

fn read(file: &dyn File) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(file.length()?).map_err(io::Error::other)?];
    let read = file.read_at(&mut bytes, 0)?;
    bytes.truncate(read);
    Ok(bytes)
}

/// The checksum covers the location, so that a copy of a frame elsewhere is not a frame.
fn checksum(contents: &[u8], run: u64, at: u64) -> u32 {
    crc32c_append(crc32c_append(crc32c(&run.to_le_bytes()), &at.to_le_bytes()), contents)
}

/// Returns a frame with the end of the log after it, in the memory of `frame`.
fn frame<'a>(mut frame: Vec<u8>, changes: impl Iterator<Item = &'a Change>, run: u64, at: u64) -> Vec<u8> {
    frame.clear();
    frame.resize(FRAME_HEADER, 0);
    changes.for_each(|change| encode(change, &mut frame));
    let contents = &frame[FRAME_HEADER..];
    // Saves are limited to a few megabytes, or are a single record, which has at most 3 GiB.
    let length = u32::try_from(contents.len()).unwrap_or(u32::MAX);
    let checksum = checksum(contents, run, at);
    frame[..4].copy_from_slice(&length.to_le_bytes());
    frame[4..8].copy_from_slice(&checksum.to_le_bytes());
    frame.resize(frame.len().next_multiple_of(ALIGNMENT) + FRAME_HEADER, 0);
    frame
}

/// Returns the offset and the contents of the first valid frame at or after `at`.
fn next_frame(bytes: &[u8], at: usize, run: u64) -> Option<(usize, &[u8])> {
    let expected = at;
    let contents = |at: usize| {
        let length = u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?) as usize;
        let sum = u32::from_le_bytes(*bytes.get(at + 4..)?.first_chunk()?);
        let contents = bytes.get(at + FRAME_HEADER..)?.get(..length).filter(|contents| !contents.is_empty())?;
        // Old frames have many bytes that look like a length. All their checksums would take seconds.
        let is_plausible = at == expected || split_change(contents).is_some();
        (is_plausible && checksum(contents, run, at as u64) == sum).then_some((at, contents))
    };
    if bytes.get(at..)?.starts_with(&[0; FRAME_HEADER]) {
        return None;
    }
    (at..bytes.len()).step_by(ALIGNMENT).find_map(contents)
}

/// The number of a space in the log. Never change one.
fn number(space: Space) -> u8 {
    match space {
        Space::Lane => 0,
        Space::Key => 1,
        Space::Snapshot => 2,
        Space::Catalog => 3,
        Space::DeadLetter => 4,
        Space::History => 5,
    }
}

/// Writes the space, whether there is a value, the lengths of key and value, the key and the value.
fn encode(Change { space, key, value }: &Change, bytes: &mut Vec<u8>) {
    let length = |bytes: &[u8]| u32::try_from(bytes.len()).unwrap_or(u32::MAX).to_le_bytes();
    bytes.extend([number(*space), u8::from(value.is_some())]);
    bytes.extend(length(key.as_bytes()));
    bytes.extend(length(value.as_deref().unwrap_or_default()));
    bytes.extend_from_slice(key.as_bytes());
    bytes.extend_from_slice(value.as_deref().unwrap_or_default());
}

/// Adds the changes of a frame; `None` if they are not in our format.
fn decode(mut bytes: &[u8], changes: &mut Vec<Change>) -> Option<()> {
    while !bytes.is_empty() {
        let ((space, key, value), rest) = split_change(bytes)?;
        changes.push(Change {
            space,
            key: String::from_utf8(key.to_vec()).ok()?,
            value: value.map(Bytes::copy_from_slice),
        });
        bytes = rest;
    }
    Some(())
}

/// The space, key and value of a change.
type Parts<'a> = (Space, &'a [u8], Option<&'a [u8]>);

/// Returns the first change, and the bytes after it.
fn split_change(bytes: &[u8]) -> Option<(Parts<'_>, &[u8])> {
    let ([space, has_value], rest) = bytes.split_first_chunk::<2>()?;
    let (key_length, rest) = rest.split_first_chunk::<4>()?;
    let (value_length, rest) = rest.split_first_chunk::<4>()?;
    let (key, rest) = rest.split_at_checked(u32::from_le_bytes(*key_length) as usize)?;
    let (value, rest) = rest.split_at_checked(u32::from_le_bytes(*value_length) as usize)?;
    let space = Space::ALL.into_iter().find(|known| number(*known) == *space)?;
    Some(((space, key, (*has_value == 1).then_some(value)), rest))
}

#[cfg(test)]
mod tests;
