use std::fmt::Debug;
use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

#[cfg(unix)]
use super::error::Replaced;
use super::lock::{self, LockId};
use super::{DirLock, File, Files, private};
use crate::StoreError;

/// A folder in the local file system. On Unix, only the user of the process can read its files.
#[derive(Debug, Clone)]
pub struct Folder {
    path: PathBuf,
    /// The id of the last lock.
    locked: Arc<Mutex<Option<LockId>>>,
}

impl Folder {
    /// Opens the folder at `path`. Creates it and its parents if they do not exist. Only the user of the process can
    /// open a new one.
    ///
    /// # Errors
    /// When the folder cannot be created.
    pub fn at(path: impl Into<PathBuf>) -> io::Result<Self> {
        let path = path.into();
        create(&path, private::create_folder)?;
        Ok(Self { path, locked: Arc::default() })
    }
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
        for entry in fs::read_dir(&self.path)? {
            // Names that are not UTF-8 are not ours.
            names.extend(entry?.file_name().into_string());
        }
        Ok(names)
    }

    fn open(&self, name: &str, create: bool) -> io::Result<Box<dyn File>> {
        self.verify()?;
        let path = self.path.join(name);
        let file = private::open(OpenOptions::new().read(true).write(true).create(create).truncate(create), &path)?;
        Ok(Box::new(LocalFile { file }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.verify()?;
        fs::rename(self.path.join(from), self.path.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.verify()?;
        fs::remove_file(self.path.join(name))
    }

    fn sync(&self) -> io::Result<()> {
        sync_folder(&self.path)
    }

    fn lock(&self) -> Result<Box<dyn Debug + Send + Sync>, StoreError> {
        let lock = DirLock::acquire(&self.path)?;
        *self.locked.lock().unwrap_or_else(PoisonError::into_inner) = lock.id();
        Ok(Box::new(lock))
    }

    fn verify(&self) -> io::Result<()> {
        let locked = *self.locked.lock().unwrap_or_else(PoisonError::into_inner);
        locked.map_or(Ok(()), |id| lock::verify(&self.path, id))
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
