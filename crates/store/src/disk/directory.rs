//! Access to a directory, in which root does not trust other users.
//!
//! A user who can write a directory can put links there, and so lead root to any file. In such a *shared* directory and below it,
//! root therefore follows no link and opens no file with a second name. Other users get the usual behaviour of the system.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

/// The location of a directory. Each [`enter`](Self::enter) looks it up again.
#[derive(Debug, Clone)]
pub struct Directory {
    base: PathBuf,
    /// The subdirectories that lead from `base` to it.
    names: Vec<String>,
}

/// A directory that was looked up.
#[derive(Debug)]
pub struct Entered {
    directory: Pinned,
    is_shared: bool,
    /// The path for messages.
    name: PathBuf,
}

/// A path that no other user can redirect while this value exists. It is not suitable for messages.
#[derive(Debug)]
pub struct Pinned {
    path: PathBuf,
    _file: Option<File>,
}

impl Directory {
    /// Creates the location of the directory at `path`.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self { base: path.into(), names: Vec::new() }
    }

    /// Returns the location of a subdirectory.
    pub fn join(&self, name: &str) -> Self {
        let mut child = self.clone();
        child.names.push(name.to_owned());
        child
    }

    /// Returns its path, for messages and for metadata. Do not open files with it.
    pub fn path(&self) -> PathBuf {
        self.names.iter().fold(self.base.clone(), |path, name| path.join(name))
    }

    /// Returns the directory of which this is a [subdirectory](Self::join), with its name there.
    pub(super) fn split(&self) -> Option<(Self, &str)> {
        let (name, names) = self.names.split_last()?;
        Some((Self { base: self.base.clone(), names: names.to_vec() }, name))
    }

    /// Looks up the directory.
    ///
    /// # Errors
    /// Only for root: if the directory is missing, or is a link that root does not follow.
    pub fn enter(&self) -> io::Result<Entered> {
        #[cfg(target_os = "linux")]
        if let Some(entered) = root::enter(self)? {
            return Ok(entered);
        }
        Ok(Entered { directory: Pinned::plain(self.path()), is_shared: false, name: self.path() })
    }
}

impl Entered {
    /// Returns a path for the calls that follow no link at their last name: list, create a directory, rename and remove.
    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Returns whether this process is root, and another user can write the directory.
    pub fn is_shared(&self) -> bool {
        self.is_shared
    }

    /// Opens a file. `options` must not truncate it, because that would happen before the check.
    ///
    /// # Errors
    /// If the file cannot be opened, or is one that root does not open.
    pub fn open(&self, name: &str, options: &OpenOptions) -> io::Result<File> {
        #[cfg(target_os = "linux")]
        if self.is_shared {
            return root::open(self, name, options);
        }
        options.open(self.path().join(name))
    }

    /// Returns a path to an existing file, for the calls that follow links. A socket is opened in this way.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn pin(&self, name: &str) -> io::Result<Pinned> {
        #[cfg(target_os = "linux")]
        if self.is_shared {
            return root::pin(self, name);
        }
        Ok(Pinned::plain(self.path().join(name)))
    }
}

impl Pinned {
    fn plain(path: PathBuf) -> Self {
        Self { path, _file: None }
    }

    /// Returns the path.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

#[cfg(target_os = "linux")]
mod root;
