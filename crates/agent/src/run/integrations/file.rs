//! The file `integrations.toml`. It names files with secrets, so root uses it only with the rights of its owner.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::Path;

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
            let (mut file, owner) = open(dir)?;
            let mut text = String::new();
            file.read_to_string(&mut text)?;
            Ok::<_, io::Error>(Self { text, owner })
        };
        match read() {
            // Also if this user cannot open the state directory, but checks the configuration.
            Err(_) if !path.exists() => Ok(Self::default()),
            read => read.map_err(|error| format!("cannot read {}: {error}", path.display())),
        }
    }

    /// Runs `work`, which builds the integrations of the file, with the rights of the owner.
    pub(super) fn as_owner<T: Send>(&self, work: impl FnOnce() -> T + Send) -> Result<T, String> {
        match &self.owner {
            Some(owner) => owner.run(work).map_err(|error| format!("cannot use {INTEGRATIONS}: {error}")),
            None => Ok(work()),
        }
    }

    /// Replaces the file. It keeps its owner, whose integrations would otherwise get the rights of root.
    pub(super) fn replace(&self, dir: &Path, text: &str) -> io::Result<()> {
        state_files::replace_with(dir, INTEGRATIONS, |file| {
            self.owner.iter().try_for_each(|owner| owner.take(file))?;
            file.write_all(text.as_bytes())
        })
    }
}

/// Opens the file, and returns its owner. Root leaves a link to the link's owner, or else to the directory's.
fn open(dir: &Path) -> io::Result<(File, Option<User>)> {
    let entered = Directory::new(dir).enter()?;
    let path = entered.path().join(INTEGRATIONS);
    let name = path.symlink_metadata()?;
    if name.is_symlink()
        && let Some(owner) = User::owner(&name).or_else(|| User::owner(&entered.path().metadata().ok()?))
    {
        return Ok((owner.run(|| File::open(path))??, Some(owner)));
    }
    let file = state_files::open(dir, INTEGRATIONS)?;
    let owner = User::owner(&file.metadata()?);
    Ok((file, owner))
}
