//! Recognises files by their content.

use std::io;
use std::path::Path;

use memchr::memchr;

use super::cursor::FilePosition;
use super::file_id::{Stamp, digest};
use super::handle::Handle;

/// The number of identifying bytes at the start of a file and before a position.
pub(super) const EDGE: usize = 1024;

/// The start of a UTF-8 file of some programs. It is not part of the first line.
pub(super) const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

const UTF_16: &str = "is not read: it is in UTF-16; set the encoding of the program that writes it to UTF-8";

/// Returns why the file with this start is not read.
pub(super) fn not_text(start: &[u8]) -> Option<&'static str> {
    let is_utf_16 = |nulls| start.first_chunk::<4>().is_some_and(|start| start.map(|byte| byte == 0) == nulls);
    if is_utf_16([true, false, true, false]) || is_utf_16([false, true, false, true]) {
        return Some(UTF_16);
    }
    match start {
        [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] => Some(UTF_16),
        [0x1F, 0x8B, 8, ..]
        | [0x28, 0xB5, 0x2F, 0xFD, ..]
        | [0xFD, b'7', b'z', b'X', b'Z', 0, ..]
        | [b'B', b'Z', b'h', b'1'..=b'9', 0x31, 0x41, ..]
        | [b'P', b'K', 3, 4, ..] => Some("is not read: it is compressed"),
        _ => None,
    }
}

/// Returns whether the lines in `bytes` end with a carriage return alone. In other files, it is part of a line.
pub(super) fn has_only_carriage_returns(bytes: &[u8]) -> bool {
    memchr(b'\n', bytes).is_none() && memchr(b'\r', bytes).is_some()
}

/// Returns `bytes` without the null bytes at the end.
pub(super) fn without_nulls(bytes: &[u8]) -> &[u8] {
    let last = bytes.iter().rposition(|byte| *byte != 0);
    bytes.get(..last.map_or(0, |last| last + 1)).unwrap_or_default()
}

impl FilePosition {
    /// Returns how many of the bytes before the offset identify the position.
    pub(super) fn edge(&self) -> usize {
        usize::try_from(self.offset).map_or(EDGE, |offset| offset.min(EDGE))
    }

    /// Returns whether the content up to the offset is still the same. `bytes` start [`edge`](Self::edge) bytes before
    /// the offset.
    pub(super) fn is_valid(&self, file: &Handle, bytes: &[u8]) -> io::Result<bool> {
        let Some(before) = bytes.get(..self.edge()) else { return Ok(false) };
        if self.before.as_ref().is_some_and(|expected| digest(before) != *expected) {
            return Ok(false);
        }
        // Otherwise `before` begins at the start of the file.
        if self.offset > EDGE as u64 || self.before.is_none() { self.has_same_head(file) } else { Ok(true) }
    }

    /// Returns whether the identifying bytes at the start of the file are still the same.
    pub(super) fn has_same_head(&self, file: &Handle) -> io::Result<bool> {
        if self.head == 0 {
            return Ok(true);
        }
        let mut head = Vec::new();
        file.read_at(0, self.head, &mut head)?;
        Ok(head.len() == self.head && digest(&head) == self.digest)
    }

    /// Returns whether `file` has the same content up to the offset.
    pub(super) fn is_in(&self, file: &Handle) -> io::Result<bool> {
        let mut bytes = Vec::new();
        file.read_at(self.offset - self.edge() as u64, self.edge(), &mut bytes)?;
        self.is_valid(file, &bytes)
    }

    /// Returns whether the file at `path` has the same content up to the offset.
    pub(super) fn is_at(&self, path: &Path) -> bool {
        Handle::open(path).and_then(|file| self.is_in(&file)).unwrap_or(false)
    }

    /// Moves the position forward. `bytes` start [`edge`](Self::edge) bytes before the offset.
    pub(super) fn advance(&mut self, count: usize, bytes: &[u8]) {
        if count == 0 {
            return;
        }
        let read = bytes.get(..self.edge() + count).unwrap_or(bytes);
        if self.offset <= EDGE as u64 {
            let head = read.get(..EDGE).unwrap_or(read);
            (self.head, self.digest) = (head.len(), digest(head));
        }
        self.offset += count as u64;
        self.before = Some(digest(&read[read.len().saturating_sub(EDGE)..]));
    }

    /// Moves over a hole, such as a program leaves if its file is truncated. The bytes before the offset must be null.
    pub(super) fn skip_hole(&mut self, file: &Handle) {
        self.offset = file.next_data(self.offset);
        self.before = Some(digest(&[0; EDGE]));
    }

    /// Moves to the end of the text in `file`. If the last line is incomplete, its rest will be skipped.
    pub(super) fn skip_to_end(&mut self, file: &Handle) -> io::Result<()> {
        let stamp = Stamp::new(&file.metadata()?);
        let mut bytes = Vec::new();
        file.read_at(0, EDGE, &mut bytes)?;
        if not_text(&bytes).is_some() {
            return Ok(());
        }
        self.modified = stamp.seconds();
        self.offset = stamp.size;
        // Programs that write null bytes first replace them later.
        let mut length = EDGE as u64;
        while self.offset > 0 {
            let start = self.offset.saturating_sub(length);
            file.read_at(start, usize::try_from(self.offset - start).unwrap_or(EDGE), &mut bytes)?;
            self.offset = start + without_nulls(&bytes).len() as u64;
            if self.offset > start {
                break;
            }
            length = 256 * 1024;
        }
        file.read_at(0, self.edge(), &mut bytes)?;
        (self.head, self.digest) = (bytes.len(), digest(&bytes));
        file.read_at(self.offset - self.edge() as u64, self.edge(), &mut bytes)?;
        self.before = Some(digest(&bytes));
        let line_end = if has_only_carriage_returns(&bytes) { b'\r' } else { b'\n' };
        self.skips_line = bytes.last().is_some_and(|byte| *byte != line_end);
        Ok(())
    }

    /// Moves to the start of the file.
    pub(super) fn restart(&mut self) {
        (self.head, self.digest, self.offset, self.before) = (0, String::new(), 0, None);
        (self.sent, self.sent_digest, self.skips_line) = (0, None, false);
    }
}

#[cfg(test)]
mod tests {
    use super::not_text;

    #[test]
    fn recognises_utf_16_and_compressed_files() {
        let utf_16 = [&b"\xFF\xFEa\0"[..], b"\xFE\xFF\0a", b"a\0b\0", b"\0a\0b"];
        assert!(utf_16.iter().all(|bytes| not_text(bytes).is_some_and(|reason| reason.contains("UTF-16"))));
        let compressed = [&b"\x1F\x8B\x08\0"[..], b"\x28\xB5\x2F\xFD", b"\xFD7zXZ\0", b"BZh91AY&SY", b"PK\x03\x04"];
        assert!(compressed.iter().all(|bytes| not_text(bytes).is_some_and(|reason| reason.contains("compressed"))));
        let text = [&b""[..], b"a", b"BZh", b"\xEF\xBB\xBFa", b"\0\0\0\0a", b"\xE4\xF6\xFC\n"];
        assert!(text.iter().all(|bytes| not_text(bytes).is_none()));
    }
}
