//! The system calls that change the user.

use std::ffi::CString;
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::unistd::{self, Gid, Uid, getegid, getgrouplist, getgroups, setegid, seteuid, setgid, setgroups, setuid};
use rustix::thread;

static HAS_LEFT_ROOT: AtomicBool = AtomicBool::new(false);

/// A user other than root. It exists only in a process of root.
pub(crate) struct User {
    name: String,
    id: Uid,
    group: Gid,
    groups: Vec<Gid>,
}

/// Restores the rights of root when it is dropped.
pub(crate) struct Rights(Option<(Gid, Vec<Gid>)>);

/// Returns whether `sudo` would give this command more rights.
pub(crate) fn lacks_root() -> bool {
    !Uid::effective().is_root() && !HAS_LEFT_ROOT.load(Ordering::Relaxed)
}

pub(super) fn is_file_of_root(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|file| !file.is_dir() && !file.is_symlink() && file.uid() == 0)
}

/// Returns the primary group and the other groups of a process.
fn groups_of(process: i32) -> Option<(Gid, Vec<Gid>)> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let groups = |name| {
        let line = status.lines().find_map(|line| line.strip_prefix(name))?;
        line.split_whitespace().map(|id| id.parse().ok().map(Gid::from_raw)).collect::<Option<Vec<_>>>()
    };
    Some((*groups("Gid:")?.first()?, groups("Groups:")?))
}

impl User {
    /// Returns the user with this ID, who need not have an account.
    fn with_id(id: u32) -> Option<Self> {
        let id = Uid::from_raw(id);
        if id.is_root() || !Uid::effective().is_root() {
            return None;
        }
        let Ok(Some(unistd::User { name, gid, .. })) = unistd::User::from_uid(id) else {
            let group = Gid::from_raw(id.as_raw());
            return Some(Self { name: id.to_string(), id, group, groups: vec![group] });
        };
        let groups = CString::new(name.clone()).ok().and_then(|name| getgrouplist(&name, gid).ok());
        Some(Self { name, id, group: gid, groups: groups.unwrap_or_else(|| vec![gid]) })
    }

    /// Returns the user with this ID, with the groups of one of its processes if those are visible.
    pub(crate) fn of_process(id: u32, process: Option<i32>) -> Option<Self> {
        let mut user = Self::with_id(id)?;
        if let Some(groups) = process.and_then(groups_of) {
            (user.group, user.groups) = groups;
        }
        Some(user)
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::with_id(unistd::User::from_name(name).ok()??.uid.as_raw())
    }

    pub(crate) fn owner(file: &Metadata) -> Option<Self> {
        Self::with_id(file.uid())
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Makes the user the owner of a file.
    pub(crate) fn chown(&self, file: &File) -> io::Result<()> {
        fchown(file, Some(self.id.as_raw()), Some(self.group.as_raw()))
    }

    /// Becomes the user for the rest of the process. Returns false if root may not, as in a container without capabilities.
    pub(crate) fn switch(&self) -> io::Result<bool> {
        if setgroups(&self.groups).is_err() {
            return Ok(false);
        }
        setgid(self.group).and_then(|()| setuid(self.id)).map_err(|error| self.failure(error))?;
        HAS_LEFT_ROOT.store(true, Ordering::Relaxed);
        Ok(true)
    }

    /// Runs `work` on a thread with the user's rights, while the other threads stay root.
    pub(crate) fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        let (id, group) = (thread::Uid::from_raw(self.id.as_raw()), thread::Gid::from_raw(self.group.as_raw()));
        let groups: Vec<_> = self.groups.iter().map(|group| thread::Gid::from_raw(group.as_raw())).collect();
        let runtime = tokio::runtime::Handle::try_current().ok();
        let as_user = || {
            thread::set_thread_groups(&groups)
                .and_then(|()| thread::set_thread_res_gid(group, group, group))
                .and_then(|()| thread::set_thread_res_uid(id, id, id))
                .map_err(|error| self.failure(error))?;
            let _runtime = runtime.as_ref().map(tokio::runtime::Handle::enter);
            Ok(work())
        };
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().spawn_scoped(scope, as_user)?;
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// Gives all threads the user's rights until the result is dropped. It has no effect if root may not change its user.
    pub(crate) fn borrow_rights(&self) -> io::Result<Rights> {
        let before = (getegid(), getgroups()?);
        if setgroups(&self.groups).is_err() {
            return Ok(Rights(None));
        }
        let rights = Rights(Some(before));
        setegid(self.group).and_then(|()| seteuid(self.id)).map_err(|error| self.failure(error))?;
        Ok(rights)
    }

    fn failure(&self, error: impl Into<io::Error>) -> io::Error {
        io::Error::other(format!("cannot take the rights of the user {}: {}", self.name, error.into()))
    }
}

impl Drop for Rights {
    fn drop(&mut self) {
        let Some((group, groups)) = &self.0 else { return };
        if let Err(error) = seteuid(Uid::from_raw(0)).and_then(|()| setegid(*group)).and_then(|()| setgroups(groups)) {
            tracing::warn!(%error, "cannot take the rights of root again");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_known_only_for_a_visible_process() {
        let own = (unistd::getgid(), getgroups().expect("readable"));
        assert_eq!(groups_of(std::process::id().cast_signed()), Some(own));
        // A socket reports this ID for a peer in another PID namespace.
        assert_eq!(groups_of(0), None);
    }
}
