//! Finds the lines that a program has written over others.
//!
//! KurrentDB writes its log at its own position. If a second process appends to the file, as with `--what-if`, the server
//! later overwrites those lines. Its new lines then lie before the position of the source.

use std::collections::VecDeque;
use std::io;

use super::content::EDGE;
use super::cursor::FilePosition;
use super::file_id::digest;
use super::handle::Handle;

/// The bytes that are compared. `--what-if` writes a quarter of this.
const WINDOW: usize = 64 * 1024;
/// The longest text that a program is expected to repeat at each start.
const BANNER: usize = 8 * 1024;
/// The form of a time in a line of KurrentDB.
const TIME: &[u8] = b"00:00:00.000";

/// The last bytes before a position, as they were read.
#[derive(Debug, Default)]
pub(super) struct Recent {
    bytes: VecDeque<u8>,
    /// The offset after them. They are invalid if the position has jumped.
    end: u64,
    /// The offset from which they were passed on. Earlier ones may have been overwritten while the source was stopped.
    certain_from: u64,
}

impl Recent {
    /// Reads the bytes before a valid position, unless they are known.
    pub(super) fn fill(&mut self, file: &Handle, position: &FilePosition) -> io::Result<()> {
        let end = position.offset;
        if self.end != end && matches!(file, Handle::Plain(_)) {
            // A new position has no time. It skips the earlier lines on purpose.
            let is_new = position.modified == 0;
            let bytes = read_before(file, end, WINDOW)?.into();
            *self = Self { bytes, end, certain_from: if is_new { 0 } else { end } };
        }
        Ok(())
    }

    /// Adds the `bytes` that were read at `offset`.
    pub(super) fn add(&mut self, offset: u64, bytes: &[u8]) {
        if self.end == offset {
            let last = &bytes[bytes.len().saturating_sub(WINDOW)..];
            self.bytes.drain(..(self.bytes.len() + last.len()).saturating_sub(WINDOW));
            self.bytes.extend(last);
            self.end += bytes.len() as u64;
        }
    }

    /// Compares the bytes with the file. Returns the runs of complete lines that have changed, and makes the position valid again.
    ///
    /// Returns `None` if nothing has changed, if the file has begun again, or if earlier changes may have been missed. After
    /// such a change, the position is invalid, so that the whole file is read again.
    pub(super) fn overwritten(
        &mut self,
        file: &Handle,
        position: &mut FilePosition,
    ) -> io::Result<Option<Vec<Vec<u8>>>> {
        if self.end != position.offset || !matches!(file, Handle::Plain(_)) {
            return Ok(None);
        }
        let mut new = read_before(file, self.end, self.bytes.len())?;
        let old = &*self.bytes.make_contiguous();
        if new == old || new.len() < old.len() {
            return Ok(None);
        }
        let start = self.end - old.len() as u64;
        let same = new.iter().zip(old).take_while(|(new, old)| new == old).count();
        let is_certain = start + same as u64 >= self.certain_from;
        if !is_certain || may_begin_earlier(&old[..same], start == 0) || !position.has_same_head(file)? {
            // An invalid position keeps its digest, which identifies a rotated copy.
            if position.is_in(file)? {
                position.before = Some(digest(&[]));
            }
            return Ok(None);
        }
        let Some(last_line) = memchr::memrchr(b'\n', &new).map(|end| end + 1) else { return Ok(None) };
        let runs = changed_runs(&new[..last_line], old);
        if new.get(last_line..) != old.get(last_line..new.len()) {
            // This line ends after the position, so it is read as usual.
            position.offset -= (new.len() - last_line) as u64;
            (position.sent, position.sent_digest, position.skips_line) = (0, None, false);
            new.truncate(last_line);
        }
        position.before = new.len().checked_sub(position.edge()).map(|start| digest(&new[start..]));
        (self.bytes, self.end) = (new.into(), position.offset);
        Ok(Some(runs))
    }
}

/// Returns whether a change may begin before the `same` bytes that precede it, as after a truncation.
fn may_begin_earlier(same: &[u8], is_start_of_file: bool) -> bool {
    if !is_start_of_file {
        return same.len() < EDGE;
    }
    // A program repeats its banner at each start, but no time with milliseconds.
    let is_time = |text: &[u8]| {
        text.iter().zip(TIME).all(|(byte, form)| if *form == b'0' { byte.is_ascii_digit() } else { byte == form })
    };
    same.len() < BANNER && !same.windows(TIME.len()).any(is_time)
}

fn read_before(file: &Handle, offset: u64, most: usize) -> io::Result<Vec<u8>> {
    let length = usize::try_from(offset).map_or(most, |offset| offset.min(most));
    let mut bytes = Vec::with_capacity(length);
    file.read_at(offset - length as u64, length, &mut bytes)?;
    Ok(bytes)
}

/// Returns the lines of `new` that differ from the bytes of `old`. Neighbours stay together, because a record can have several.
fn changed_runs(new: &[u8], old: &[u8]) -> Vec<Vec<u8>> {
    let mut start = 0;
    let compare = |line| -> (&[u8], bool) {
        let line: &[u8] = line;
        start += line.len();
        (line, old.get(start - line.len()..start) != Some(line))
    };
    let lines: Vec<_> = new.split_inclusive(|byte| *byte == b'\n').map(compare).collect();
    let runs = lines.chunk_by(|one, next| one.1 == next.1).filter(|run| run.iter().all(|(_, differs)| *differs));
    runs.map(|run| run.iter().flat_map(|(line, _)| *line).copied().filter(|byte| *byte != 0).collect()).collect()
}
