//! Changes to files that are undone if the command fails.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use super::owner::Owner;
use crate::failure::Failure;

/// The changes so far. They are undone when it is dropped.
#[derive(Default)]
pub(super) struct Changes(Vec<Change>);

enum Change {
    CreatedDirectory(PathBuf),
    CreatedFile(PathBuf),
    MovedAside { path: PathBuf, backup: PathBuf },
    Appended { file: File, former_length: u64 },
}

impl Changes {
    /// Creates a private directory, or takes over an existing one of the same user.
    pub(super) fn create_directory(&mut self, path: &Path, owner: Owner) -> Result<(), Failure> {
        writing(path, || {
            match path.symlink_metadata() {
                Ok(found) if found.is_dir() && owner.trusts(found.uid()) => {}
                Ok(_) => return Err(io::Error::other("it is a file or a link, or belongs to another user; remove it")),
                Err(_) => {
                    DirBuilder::new().mode(0o700).create(path)?;
                    self.0.push(Change::CreatedDirectory(path.into()));
                }
            }
            owner.take(&File::open(path)?)
        })
    }

    /// Writes or replaces a private file. It never follows a link.
    pub(super) fn write(&mut self, path: &Path, contents: impl AsRef<[u8]>, owner: Owner) -> Result<(), Failure> {
        writing(path, || {
            let mut backup = path.to_owned();
            backup.as_mut_os_string().push(format!(".{}.old", std::process::id()));
            match fs::rename(path, &backup) {
                Ok(()) => self.0.push(Change::MovedAside { path: path.into(), backup }),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
            let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
            self.0.push(Change::CreatedFile(path.into()));
            owner.take(&file)?;
            file.write_all(contents.as_ref())
        })
    }

    /// Appends lines to a UTF-8 file, which keeps its owner, its mode and its kind of line break.
    pub(super) fn append(&mut self, path: &Path, lines: &str) -> Result<(), Failure> {
        writing(path, || {
            let text = String::from_utf8(fs::read(path)?)
                .map_err(|_| io::Error::other("it is not UTF-8; save it as UTF-8 and repeat the command"))?;
            let lines = lines.replace('\n', if text.contains("\r\n") { "\r\n" } else { "\n" });
            let mut file = File::options().append(true).open(path)?;
            self.0.push(Change::Appended { file: file.try_clone()?, former_length: file.metadata()?.len() });
            file.write_all(lines.as_bytes())
        })
    }

    /// Makes the changes final.
    pub(super) fn keep(mut self) {
        for change in self.0.drain(..) {
            if let Change::MovedAside { backup, .. } = change {
                let _ = fs::remove_file(backup); // a leftover does no harm
            }
        }
    }
}

impl Drop for Changes {
    fn drop(&mut self) {
        for change in self.0.drain(..).rev() {
            let undone = match change {
                Change::CreatedDirectory(path) => fs::remove_dir(path),
                Change::CreatedFile(path) => fs::remove_file(path),
                Change::MovedAside { path, backup } => fs::rename(backup, path),
                Change::Appended { file, former_length } => file.set_len(former_length),
            };
            if let Err(error) = undone {
                tracing::warn!(%error, "cannot undo a change to a file");
            }
        }
    }
}

fn writing(path: &Path, change: impl FnOnce() -> io::Result<()>) -> Result<(), Failure> {
    change().map_err(|error| {
        let advice = if error.kind() == ErrorKind::PermissionDenied { "; run the command with sudo" } else { "" };
        Failure::Failed(format!("cannot write {}: {error}{advice}", path.display()))
    })
}
