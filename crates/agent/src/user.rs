//! Lets root take the rights of another user.
//!
//! Root switches to the user who owns a state directory, because the agent could not open the files that root creates there. Safety does
//! not depend on that: a process that stays root follows no links there.

#[cfg_attr(target_os = "linux", path = "user/linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "user/unsupported.rs")]
mod system;

use std::io;
use std::path::{Path, PathBuf};

use tidegate::router::StateDir;
use tidegate::store::disk::Directory;

pub(crate) use self::system::{User, lacks_root};
use crate::state_files::{DATABASE, LAST_START, SOCKET};

/// Returns the user whose rights root takes in a state directory; `None` if this process keeps its rights there.
pub(crate) fn of_state(dir: &Path) -> Option<User> {
    let entered = Directory::new(dir).enter().ok()?;
    let owner = User::owner(&entered.path().metadata().ok()?)?;
    (!has_state_of_root(entered.path())).then_some(owner)
}

/// Returns whether root runs an agent or keeps a backup in `dir`. Another user cannot open those files.
fn has_state_of_root(dir: &Path) -> bool {
    let bulk = std::fs::read_dir(dir.join(StateDir::BULK)).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut files = [DATABASE, LAST_START, SOCKET].map(|name| dir.join(name)).into_iter().chain(bulk);
    files.any(|file| system::is_file_of_root(&file))
}

/// Becomes the [user of a state directory](of_state) for the rest of the process. Returns a path by which that user reaches it.
pub(crate) fn enter(dir: &Path) -> io::Result<PathBuf> {
    let Some(user) = of_state(dir) else { return Ok(dir.to_owned()) };
    let entered = Directory::new(dir).enter()?;
    user.switch()?;
    if dir.exists() {
        return Ok(dir.to_owned());
    }
    // Only root may enter a parent, as with systemd's `DynamicUser` or a backup in root's home directory.
    std::env::set_current_dir(entered.path())?;
    Ok(".".into())
}

/// Returns the user ID and the group ID of the person who runs this process as root with `sudo`.
#[cfg(unix)]
pub(crate) fn sudo_caller() -> [Option<u32>; 2] {
    let is_root = rustix::process::geteuid().is_root();
    ["SUDO_UID", "SUDO_GID"].map(|name| std::env::var(name).ok().filter(|_| is_root)?.parse().ok())
}
