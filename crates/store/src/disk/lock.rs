use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::Path;

use super::error::{Replaced, io_error};
use super::{Directory, private};
use crate::{StoreError, StoreErrorKind};

/// The name of the lock file.
const NAME: &str = "lock";

/// Identifies a lock file as long as it is open: device and inode.
pub(super) type LockId = (u64, u64);

/// An exclusive lock on a folder. It ends when it is dropped or the process ends, even by `kill -9`.
///
/// The operating system locks the file `lock` in the folder. The file holds the id of the locking process, for messages
/// only. It stays after the lock has ended.
#[derive(Debug)]
pub struct DirLock {
    file: File,
}

impl DirLock {
    /// Locks an existing folder.
    ///
    /// # Errors
    /// [`StoreErrorKind::InUse`] when the folder is locked; the message names the process. Others when locking fails.
    pub fn acquire(dir: impl AsRef<Path>) -> Result<Self, StoreError> {
        Self::acquire_in(&Directory::new(dir.as_ref()))
    }

    pub(super) fn acquire_in(directory: &Directory) -> Result<Self, StoreError> {
        let dir = &directory.path();
        let failed = |error| io_error(format!("locking {}", dir.display()), error);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let mut file = private::open(&mut options, directory, NAME).map_err(failed)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(in_use(dir, file)),
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
        let written = file
            .set_len(0)
            .and_then(|()| file.seek(SeekFrom::Start(0)))
            .and_then(|_| writeln!(file, "{}", std::process::id()));
        // The id is informative; a full disk is reported by the store itself.
        drop(written);
        Ok(Self { file })
    }

    /// Returns `None` on systems where an open file cannot be deleted.
    pub(super) fn id(&self) -> Option<LockId> {
        self.file.metadata().ok().as_ref().and_then(id)
    }
}

/// Checks that the lock file in `dir` is the one with this id.
pub(super) fn verify(dir: &Path, expected: LockId) -> io::Result<()> {
    let found = match fs::metadata(dir.join(NAME)) {
        Ok(found) => id(&found),
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => return Err(error),
    };
    if found == Some(expected) {
        return Ok(());
    }
    Err(io::Error::other(Replaced("the folder has no lock file of this process")))
}

#[cfg(unix)]
#[allow(clippy::unnecessary_wraps, reason = "other systems return `None`")]
fn id(file: &fs::Metadata) -> Option<LockId> {
    use std::os::unix::fs::MetadataExt as _;
    Some((file.dev(), file.ino()))
}

#[cfg(not(unix))]
fn id(_: &fs::Metadata) -> Option<LockId> {
    None
}

impl Drop for DirLock {
    fn drop(&mut self) {
        // Closing the file is not enough: a child process that is being spawned may have inherited it.
        let _ = self.file.unlock();
    }
}

fn in_use(dir: &Path, mut file: File) -> StoreError {
    let mut owner = String::new();
    // Some systems do not allow reading a locked file.
    let _ = file.read_to_string(&mut owner);
    let owner = match owner.trim().parse::<u32>() {
        Ok(process) if process == std::process::id() => "this process".to_owned(),
        Ok(process) => format!("process {process}"),
        Err(_) => "another process".to_owned(),
    };
    StoreError::new(StoreErrorKind::InUse, format!("the folder {} is already open in {owner}", dir.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_lock_fails_and_names_the_first_process() {
        let dir = tempfile::tempdir().unwrap();
        let first = DirLock::acquire(dir.path()).unwrap();
        let refused = DirLock::acquire(dir.path()).unwrap_err();
        assert_eq!(refused.kind(), StoreErrorKind::InUse);
        let expected = format!("the folder {} is already open in this process: in use", dir.path().display());
        assert_eq!(refused.to_string(), expected);

        fs::write(dir.path().join(NAME), "1\n").unwrap();
        let refused = DirLock::acquire(dir.path()).unwrap_err().to_string();
        assert!(refused.ends_with("is already open in process 1: in use"), "{refused}");

        drop(first);
        DirLock::acquire(dir.path()).expect("the lock has ended");
        let id = fs::read_to_string(dir.path().join(NAME)).unwrap();
        assert_eq!(id, format!("{}\n", std::process::id()));
    }

    #[test]
    fn an_inherited_copy_of_the_file_does_not_extend_the_lock() {
        let dir = tempfile::tempdir().unwrap();
        let first = DirLock::acquire(dir.path()).unwrap();
        let _copy = first.file.try_clone().unwrap();
        drop(first);
        DirLock::acquire(dir.path()).expect("the lock has ended");
    }

    #[test]
    fn a_missing_folder_is_named() {
        let error = DirLock::acquire("/nowhere/at/all").unwrap_err();
        assert_eq!(error.to_string(), "locking /nowhere/at/all: I/O error");
    }
}
