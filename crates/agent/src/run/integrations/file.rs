//! The file `integrations.toml`. It names files with secrets, so root uses it only with the rights of its owner.

use std::fs::{File, Metadata};
use std::io::{self, Write as _};
use std::path::Path;

use tidegate::base::author::Author;
use tidegate::base::text;
use tidegate::store::disk::Directory;

use crate::state_files::{self, INTEGRATIONS};
use crate::user::User;

/// The contents of the file. They are empty if there is none.
#[derive(Default)]
pub(crate) struct IntegrationsFile {
    pub(crate) text: String,
    /// `None` unless this process is root, and the file belongs to another user.
    owner: Option<User>,
}

impl IntegrationsFile {
    /// Reads the file in the state directory `dir`.
    pub(crate) fn read(dir: &Path) -> Result<Self, String> {
        let path = dir.join(INTEGRATIONS);
        let read = || {
            let (file, owner) = open(dir)?;
            Ok::<_, io::Error>(Self { text: text::read(file)?, owner })
        };
        match read() {
            // Also if this user cannot open the state directory, but checks the configuration.
            Err(_) if !path.exists() => Ok(Self::default()),
            read => read.map_err(|error| format!("cannot read {}: {error}", path.display())),
        }
    }

    /// Runs `work`, which builds the integrations of the file, with the rights of the owner.
    pub(super) fn as_owner<T: Send>(&self, work: impl Fn() -> T + Sync) -> T {
        let Some(owner) = &self.owner else { return work() };
        // In a container, root may be unable to change its user.
        owner.run(|| Author::UserOfThread.read(&work)).unwrap_or_else(|_| Author::Stranger.read(&work))
    }

    /// Like [`as_owner`](Self::as_owner), for a text from the shard. Any user who runs one of its agents may have written it.
    pub(super) fn as_copy<T>(&self, dir: &Path, work: impl FnOnce() -> T) -> T {
        let is_of_user = self.owner.is_some() || dir.metadata().is_ok_and(|found| User::owner(&found).is_some());
        if is_of_user { Author::Stranger.read(work) } else { Author::OtherAgent.read(work) }
    }

    /// Replaces the file. It keeps its owner, whose integrations would otherwise get the rights of root.
    pub(super) fn replace(&self, dir: &Path, text: &str) -> io::Result<()> {
        state_files::replace_with(dir, INTEGRATIONS, |file| {
            self.owner.iter().try_for_each(|owner| owner.chown(file))?;
            file.write_all(text.as_bytes())
        })
    }
}

/// Opens the file, and returns its owner. A link is opened with the rights of its owner, or else of the directory's.
fn open(dir: &Path) -> io::Result<(File, Option<User>)> {
    let entered = Directory::new(dir).enter()?;
    let path = entered.path().join(INTEGRATIONS);
    let name = path.symlink_metadata()?;
    let of_directory = || if name.is_symlink() { User::owner(&entered.path().metadata().ok()?) } else { None };
    if is_link(&name)
        && let Some(owner) = User::owner(&name).or_else(of_directory)
    {
        return Ok((owner.run(|| File::open(path))??, Some(owner)));
    }
    let file = state_files::open(dir, INTEGRATIONS)?;
    let owner = User::owner(&file.metadata()?);
    Ok((file, owner))
}

/// A backup with hard links gives the file a second name.
fn is_link(name: &Metadata) -> bool {
    #[cfg(unix)]
    if name.is_file() && std::os::unix::fs::MetadataExt::nlink(name) > 1 {
        return true;
    }
    name.is_symlink()
}
