//! The files of the installed manual.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use axum::body::Bytes;
use tokio::sync::OnceCell;

/// A static site, which is read into memory at the first request. The path of a request never reaches the file system.
pub(crate) struct Manual {
    directory: PathBuf,
    files: OnceCell<HashMap<String, Bytes>>,
}

impl Manual {
    pub(crate) fn new(directory: PathBuf) -> Self {
        Self { directory, files: OnceCell::new() }
    }

    /// Returns the content of a file such as `sinks/slack.html`.
    pub(crate) async fn file(&self, path: &str) -> io::Result<Option<Bytes>> {
        let load = async || {
            let directory = self.directory.clone();
            tokio::task::spawn_blocking(move || read_all(&directory, "")).await?
        };
        Ok(self.files.get_or_try_init(load).await?.get(path).cloned())
    }
}

/// Reads the files below a directory. It ignores symbolic links.
fn read_all(directory: &Path, prefix: &str) -> io::Result<HashMap<String, Bytes>> {
    let mut files = HashMap::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let path = format!("{prefix}{}", entry.file_name().display());
        if entry.file_type()?.is_dir() {
            files.extend(read_all(&entry.path(), &format!("{path}/"))?);
        } else if entry.file_type()?.is_file() {
            files.insert(path, fs::read(entry.path())?.into());
        }
    }
    Ok(files)
}
