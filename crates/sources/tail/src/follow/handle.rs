use std::cell::RefCell;
use std::fs::{File, Metadata};
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::Path;

use flate2::read::MultiGzDecoder;

use super::content::EDGE;
use super::file_id::next_data;

/// An open log file, which may be compressed.
#[derive(Debug)]
pub(super) enum Handle {
    Plain(File),
    Compressed(Box<RefCell<Archive>>),
}

impl Handle {
    /// Opens the file at `path`, and decompresses it if its name ends with `.gz`.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        if !is_compressed(path) {
            return Ok(Self::Plain(file));
        }
        Ok(Self::Compressed(Box::new(RefCell::new(Archive::new(file)?))))
    }

    /// Reads up to `length` bytes at `offset` into `buffer`.
    pub(super) fn read_at(&self, offset: u64, length: usize, buffer: &mut Vec<u8>) -> io::Result<()> {
        buffer.clear();
        match self {
            Self::Plain(file) => {
                let mut file = file;
                file.seek(SeekFrom::Start(offset))?;
                file.take(length as u64).read_to_end(buffer)?;
                // Each source keeps its buffer, and most reads find only a few lines.
                buffer.shrink_to(4 * buffer.len().max(4_096));
                Ok(())
            }
            Self::Compressed(archive) => archive.borrow_mut().read_at(offset, length, buffer),
        }
    }

    pub(super) fn metadata(&self) -> io::Result<Metadata> {
        match self {
            Self::Plain(file) => file.metadata(),
            Self::Compressed(archive) => archive.borrow().decoder.get_ref().get_ref().metadata(),
        }
    }

    /// Returns the offset of the first byte at or after `offset` that was ever written.
    pub(super) fn next_data(&self, offset: u64) -> u64 {
        match self {
            Self::Plain(file) => next_data(file, offset),
            Self::Compressed(_) => offset,
        }
    }

    /// Returns whether the file ends with many null bytes. Some programs write them first and replace them later.
    pub(super) fn ends_with_nulls(&self) -> io::Result<bool> {
        let Self::Plain(file) = self else { return Ok(false) };
        let mut end = Vec::new();
        self.read_at(file.metadata()?.len().saturating_sub(EDGE as u64), EDGE, &mut end)?;
        Ok(end.iter().all(|byte| *byte == 0))
    }
}

pub(super) fn is_compressed(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "gz")
}

/// Decompresses a file while it is read from its start to its end.
#[derive(Debug)]
pub(super) struct Archive {
    decoder: MultiGzDecoder<BufReader<File>>,
    /// The first bytes, which identify the file.
    head: Vec<u8>,
    /// The last bytes read, from `offset`.
    bytes: Vec<u8>,
    offset: u64,
}

impl Archive {
    fn new(file: File) -> io::Result<Self> {
        let mut decoder = MultiGzDecoder::new(BufReader::new(file));
        let mut head = Vec::new();
        (&mut decoder).take(EDGE as u64).read_to_end(&mut head)?;
        Ok(Self { decoder, bytes: head.clone(), head, offset: 0 })
    }

    /// Reads as [`Handle::read_at`]. `offset` must not decrease, except to read the head.
    fn read_at(&mut self, offset: u64, length: usize, buffer: &mut Vec<u8>) -> io::Result<()> {
        let Some(skipped) = offset.checked_sub(self.offset) else {
            let head = usize::try_from(offset).ok().and_then(|offset| self.head.get(offset..));
            buffer.extend(head.unwrap_or_default().iter().take(length));
            return Ok(());
        };
        let known = usize::try_from(skipped).map_or(self.bytes.len(), |skipped| skipped.min(self.bytes.len()));
        self.bytes.drain(..known);
        self.offset += known as u64;
        self.offset += io::copy(&mut (&mut self.decoder).take(skipped - known as u64), &mut io::sink())?;
        let missing = length.saturating_sub(self.bytes.len());
        (&mut self.decoder).take(missing as u64).read_to_end(&mut self.bytes)?;
        if self.offset == offset {
            buffer.extend(self.bytes.iter().take(length));
        }
        Ok(())
    }
}
