use std::fmt::Debug;
use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

#[cfg(unix)]
use super::error::Replaced;
use super::error::io_error;
use super::lock::{self, LockId};
use super::{DirLock, Directory, File, Files, private};
use crate::{StoreError, StoreErrorKind};

/// A folder in the local file system. On Unix, only the user of the process can read its files.
#[derive(Debug, Clone)]
pub struct Folder {
    directory: Directory,
    /// The path of `directory`, for the check after each write.
    path: PathBuf,
    lock: Arc<Mutex<LastLock>>,
}

#[derive(Debug, Clone)]
enum LastLock {
    /// It has this id. There is none before the first lock.
    Acquired(Option<LockId>),
    /// The disk had no space for the folder or its lock file. The lock is acquired before the first change, and is then kept
    /// here for its owner. If another process acquires it first, all changes fail.
    Postponed(Weak<OnceLock<DirLock>>),
}

impl Folder {
    /// Opens the folder at `path`. Creates it and its parents if they do not exist. Only the user of the process can
    /// open a new one.
    ///
    /// # Errors
    /// When the folder cannot be created.
    pub fn at(path: impl Into<PathBuf>) -> io::Result<Self> {
        let directory = Directory::new(path);
        create_directory(&directory)?;
        Ok(Self::created_by_lock(directory))
    }

    /// Like [`at`](Self::at), but [`lock`](Files::lock) creates the folder. On a full disk, it is empty until that is possible.
    #[doc(hidden)]
    pub fn created_by_lock(directory: Directory) -> Self {
        Self { path: directory.path(), directory, lock: Arc::new(Mutex::new(LastLock::Acquired(None))) }
    }

    fn last_lock(&self) -> MutexGuard<'_, LastLock> {
        self.lock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_postponed(&self) -> bool {
        matches!(*self.last_lock(), LastLock::Postponed(_))
    }

    /// Creates the folder if it is missing, and locks it.
    fn acquire(&self) -> Result<DirLock, StoreError> {
        let created = create_directory(&self.directory);
        created.map_err(|error| io_error(format!("creating the folder {}", self.path.display()), error))?;
        DirLock::acquire_in(&self.directory)
    }

    /// Acquires a postponed lock. Returns the id of the lock.
    fn complete_lock(&self) -> io::Result<Option<LockId>> {
        let mut last = self.last_lock();
        let owner = match &*last {
            LastLock::Acquired(id) => return Ok(*id),
            LastLock::Postponed(owner) => owner.upgrade().unwrap_or_default(),
        };
        let lock = self.acquire().map_err(|error| match error.kind() {
            StoreErrorKind::Full => io::Error::new(io::ErrorKind::StorageFull, error),
            _ => io::Error::other(error),
        })?;
        let id = owner.get_or_init(|| lock).id();
        *last = LastLock::Acquired(id);
        Ok(id)
    }
}

fn create_directory(directory: &Directory) -> io::Result<()> {
    let Some((parent, name)) = directory.split() else { return create(&directory.path(), private::create_folder) };
    create_directory(&parent)?;
    create(&parent.enter()?.path().join(name), private::create_folder)
}

/// Creates a folder with `create_last`, and before that its parents. Syncs each parent.
fn create(path: &Path, create_last: fn(&Path) -> io::Result<()>) -> io::Result<()> {
    if path.as_os_str().is_empty() || path.is_dir() {
        return Ok(());
    }
    let Some(parent) = path.parent() else { return create_last(path) };
    create(parent, |parent| fs::create_dir(parent))?;
    create_last(path)?;
    sync_folder(parent)
}

impl Files for Folder {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        if self.is_postponed() && !self.path.exists() {
            return Ok(names);
        }
        for entry in fs::read_dir(self.directory.enter()?.path())? {
            // Names that are not UTF-8 are not ours.
            names.extend(entry?.file_name().into_string());
        }
        Ok(names)
    }

    fn open(&self, name: &str, create: bool) -> io::Result<Box<dyn File>> {
        if create || !self.is_postponed() {
            self.verify()?;
        }
        let file = private::open(OpenOptions::new().read(true).write(true).create(create), &self.directory, name)?;
        if create {
            file.set_len(0)?;
        }
        Ok(Box::new(LocalFile { file }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.verify()?;
        let directory = self.directory.enter()?;
        fs::rename(directory.path().join(from), directory.path().join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.verify()?;
        fs::remove_file(self.directory.enter()?.path().join(name))
    }

    fn sync(&self) -> io::Result<()> {
        self.complete_lock()?;
        sync_folder(self.directory.enter()?.path())
    }

    fn lock(&self) -> Result<Box<dyn Debug + Send + Sync>, StoreError> {
        match self.acquire() {
            Ok(lock) => {
                *self.last_lock() = LastLock::Acquired(lock.id());
                Ok(Box::new(lock))
            }
            Err(error) if error.kind() == StoreErrorKind::Full => {
                let owner = Arc::new(OnceLock::new());
                *self.last_lock() = LastLock::Postponed(Arc::downgrade(&owner));
                Ok(Box::new(owner))
            }
            Err(error) => Err(error),
        }
    }

    fn verify(&self) -> io::Result<()> {
        self.complete_lock()?.map_or(Ok(()), |id| lock::verify(&self.path, id))
    }

    fn path(&self, name: &str) -> String {
        self.path.join(name).display().to_string()
    }
}

#[cfg(unix)]
fn sync_folder(path: &Path) -> io::Result<()> {
    // The parent of a relative path such as `state` is the current folder.
    let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
    fs::File::open(path)?.sync_all()
}

/// Other systems cannot sync a folder; the file system's journal keeps the names.
#[cfg(not(unix))]
fn sync_folder(_: &Path) -> io::Result<()> {
    Ok(())
}

#[derive(Debug)]
struct LocalFile {
    file: fs::File,
}

impl File for LocalFile {
    fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut read = 0;
        while read < into.len() {
            match read_some(&self.file, &mut into[read..], offset + read as u64) {
                Ok(0) => break,
                Ok(more) => read += more,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(read)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut written = 0;
        while written < bytes.len() {
            match write_some(&self.file, &bytes[written..], offset + written as u64) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(more) => written += more,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    #[cfg(target_os = "linux")]
    fn allocate(&self, length: u64) -> io::Result<()> {
        use rustix::fs::{FallocateFlags, fallocate};
        use rustix::io::Errno;
        match fallocate(&self.file, FallocateFlags::empty(), 0, length) {
            Ok(()) => Ok(()),
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => self.file.set_len(length.max(self.length()?)),
            Err(error) => Err(error.into()),
        }
    }

    #[cfg(not(target_os = "linux"))]
    fn allocate(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length.max(self.length()?))
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    #[cfg(unix)]
    fn verify(&self) -> io::Result<()> {
        use std::os::unix::fs::MetadataExt as _;
        if self.file.metadata()?.nlink() > 0 { Ok(()) } else { Err(io::Error::other(Replaced("the file was deleted"))) }
    }
}

#[cfg(unix)]
fn read_some(file: &fs::File, into: &mut [u8], offset: u64) -> io::Result<usize> {
    std::os::unix::fs::FileExt::read_at(file, into, offset)
}

#[cfg(unix)]
fn write_some(file: &fs::File, bytes: &[u8], offset: u64) -> io::Result<usize> {
    std::os::unix::fs::FileExt::write_at(file, bytes, offset)
}

#[cfg(windows)]
fn read_some(file: &fs::File, into: &mut [u8], offset: u64) -> io::Result<usize> {
    std::os::windows::fs::FileExt::seek_read(file, into, offset)
}

#[cfg(windows)]
fn write_some(file: &fs::File, bytes: &[u8], offset: u64) -> io::Result<usize> {
    std::os::windows::fs::FileExt::seek_write(file, bytes, offset)
}
