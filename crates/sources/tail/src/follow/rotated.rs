//! Finds the files that were written and rotated between two searches, such as while the agent was stopped.

use std::cmp::Reverse;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tidegate_base::error::describe;

use super::content::EDGE;
use super::cursor::FilePosition;
use super::file_id::{Inode, Stamp, digest};
use super::follower::{Follower, OPEN_LIMIT};
use super::handle::Handle;
use super::log_file::LogFile;

/// The suffix of a rotated file. Later files are greater.
///
/// The modification time cannot order them: the kubelet compresses a file after the last write to the next one.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Generation {
    /// As in `app.log.2`, which is usually older than `app.log.1`.
    Number(Reverse<u16>),
    /// The digits of a date or of a counter with leading zeros, as in `0.log.20260725-100000` and `app.log.007`.
    Sequence(String),
}

impl Generation {
    fn parse(suffix: &str) -> Option<Self> {
        const SEPARATORS: [char; 3] = ['.', '-', '_'];
        let suffix = suffix.strip_suffix(".gz").unwrap_or(suffix).strip_prefix(SEPARATORS)?;
        let digits = suffix.replace(SEPARATORS, "");
        let is_sequence = digits.len() >= "20260725".len() || (digits.len() > 1 && digits.starts_with('0'));
        if is_sequence && digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Some(Self::Sequence(digits));
        }
        suffix.parse().ok().map(|number| Self::Number(Reverse(number)))
    }
}

impl Follower {
    /// Adds the files that had the path of `former` after it and before the present file.
    pub(super) fn add_rotated(&mut self, former: &FilePosition, now: Duration) {
        let positions = self.files.iter().map(|file| &file.position).chain(&self.closed);
        let in_group = positions.filter(|position| position.group() == former.group());
        let last_read = in_group.map(|position| position.modified).fold(former.modified, u64::max);
        let mut unread = Vec::new();
        let mut has_reached_former = false;
        for path in rotated_files(&former.real_path()).into_iter().take(OPEN_LIMIT) {
            let Ok(metadata) = path.metadata() else { continue };
            let inode = Inode::new(&metadata);
            if let Some(known) = self.files.iter().find(|file| file.position.inode.is_same(inode)) {
                has_reached_former = known.position.group() == former.group();
            } else if Stamp::new(&metadata).seconds() < last_read {
                break;
            } else {
                match open(&path, former, now) {
                    Ok(Some(file)) => unread.push(file),
                    Ok(None) => has_reached_former = true,
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    Err(error) => self.report_unreadable_rest(&path, &error),
                }
            }
            if has_reached_former {
                break;
            }
        }
        // Without the former file, only the time shows which files are later.
        unread.retain(|file| has_reached_former || (last_read > 0 && file.position.modified > last_read));
        self.files.extend(unread.into_iter().rev());
    }

    pub(super) fn report_unreadable_rest(&mut self, path: &Path, error: &io::Error) {
        self.report_problem(path, &format!("may have unread lines, but cannot be read: {}", describe(error)));
    }
}

/// Returns the rotated files of `path`, newest first. Of a file and its compressed copy, it returns the file.
fn rotated_files(path: &Path) -> Vec<PathBuf> {
    let name = path.file_name().and_then(|name| name.to_str());
    let entries = path.parent().and_then(|folder| folder.read_dir().ok());
    let Some((name, entries)) = name.zip(entries) else { return Vec::new() };
    let with_generation = |entry: std::fs::DirEntry| {
        let generation = Generation::parse(entry.file_name().to_str()?.strip_prefix(name)?)?;
        Some((Reverse(generation), entry.path())).filter(|(_, path)| path.is_file())
    };
    let mut files: Vec<_> = entries.filter_map(Result::ok).filter_map(with_generation).collect();
    files.sort();
    files.dedup_by(|(a, _), (b, _)| a == b);
    // Some programs, such as log4j, give the newest file the highest number.
    let modified = |path: &Path| path.metadata().and_then(|metadata| metadata.modified()).ok();
    if let [(Reverse(Generation::Number(_)), lowest), .., (_, highest)] = &*files
        && modified(highest) > modified(lowest)
    {
        files.reverse();
    }
    files.into_iter().map(|(_, path)| path).collect()
}

/// Opens a rotated file at its start. Returns `None` if it starts like `former`, and so is that file or a copy.
fn open(path: &Path, former: &FilePosition, now: Duration) -> io::Result<Option<LogFile>> {
    let handle = Handle::open(path)?;
    let mut head = Vec::new();
    handle.read_at(0, EDGE, &mut head)?;
    if former.head > 0 && head.get(..former.head).is_some_and(|head| digest(head) == former.digest) {
        return Ok(None);
    }
    let metadata = handle.metadata()?;
    let mut position = former.in_rotated_file(path, Inode::new(&metadata));
    position.restart();
    // These identify the file if it is compressed before its first line is read.
    position.head = head.len();
    position.digest = digest(&head);
    position.modified = Stamp::new(&metadata).seconds();
    Ok(Some(LogFile::rotated(position, handle, now)))
}

#[cfg(test)]
mod tests {
    use super::Generation;

    #[test]
    fn orders_the_suffixes_of_rotated_files() {
        let numbers = [".10.gz", ".9", ".1"];
        let dates = [".20260725-235959.gz", ".20260726-000000"];
        for suffixes in [&numbers[..], &dates, &[".009", ".010"], &["-2026-07-25", "-2026-07-26.gz"]] {
            let generations: Vec<_> = suffixes.iter().map(|suffix| Generation::parse(suffix).expect(suffix)).collect();
            assert!(generations.is_sorted_by(|a, b| a < b), "{suffixes:?}");
        }
        for other in ["", ".gz", "1", ".bak", ".20260725-235959.tmp", ".1.zst"] {
            assert_eq!(Generation::parse(other), None, "{other}");
        }
    }
}
