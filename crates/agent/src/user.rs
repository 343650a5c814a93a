//! Lets root work in a state directory with the rights of the directory's owner.
//!
//! The owner can put links there that lead root to any file. Files that root creates there would also stop the agent.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use self::system::{Account, Rights};
use crate::failure::Failure;
use crate::run::changes::{LAST_START, has_summary_of_unknown_user};
use crate::run::control::SOCKET;
use crate::run::state::DATABASE;

static HAS_LEFT_ROOT: AtomicBool = AtomicBool::new(false);

/// A user whose rights root can take.
pub(crate) struct Owner(Account);

impl Owner {
    /// Returns the owner of a state directory; `None` if this process keeps its rights there.
    pub(crate) fn of(dir: &Path) -> Option<Self> {
        let owner = Account::of_directory(dir)?;
        // Root can run an agent or keep a backup in the directory of another user, who then cannot open the files.
        let is_used_by_root =
            [LAST_START, SOCKET, DATABASE].iter().any(|name| system::is_file_of_root(&dir.join(name)));
        (!is_used_by_root).then_some(Self(owner))
    }

    /// Returns the user of the service with this state directory; `None` unless root runs this process, and the service is
    /// not root.
    pub(crate) fn of_service(dir: Option<&Path>) -> Option<Self> {
        match dir.filter(|dir| dir.exists()) {
            Some(dir) => Self::of(dir),
            None => Account::named(crate::service::USER).map(Self),
        }
    }

    pub(crate) fn name(&self) -> &str {
        &self.0.name
    }

    /// Returns whether this user has started the process with `sudo`.
    pub(crate) fn has_run_sudo(&self) -> bool {
        std::env::var_os("SUDO_USER").is_some_and(|user| user == self.name())
    }

    /// Returns whether the user can enter the parents of `dir`. A user's link counts too, so that root does not follow it.
    pub(crate) fn can_reach(&self, dir: &Path) -> Result<bool, Failure> {
        self.borrow_rights().map(|_rights| dir.exists() || system::is_link_of_user(dir))
    }

    /// Returns whether root may have run an earlier version in `dir`, which has left no sign of that.
    pub(crate) fn may_share_with_root(&self, dir: &Path) -> Result<bool, Failure> {
        self.borrow_rights().map(|_rights| has_summary_of_unknown_user(dir))
    }

    /// Takes the user's rights until the result is dropped.
    pub(crate) fn borrow_rights(&self) -> Result<Rights, Failure> {
        self.0.borrow_rights().map_err(|error| self.failure(&error))
    }

    /// Becomes the user for the rest of the process. Returns false if root may not change its user.
    pub(crate) fn switch(&self) -> Result<bool, Failure> {
        let has_switched = self.0.switch().map_err(|error| self.failure(&error))?;
        HAS_LEFT_ROOT.fetch_or(has_switched, Ordering::Relaxed);
        Ok(has_switched)
    }

    fn failure(&self, error: &std::io::Error) -> Failure {
        Failure::Failed(format!("cannot switch to the user {}, who owns the state directory: {error}", self.name()))
    }
}

/// Access to a state directory with the rights of its owner, until it is dropped.
pub(crate) struct Access {
    /// A path by which that user reaches the directory.
    pub(crate) path: PathBuf,
    _held: (Option<File>, Option<Rights>),
}

/// Takes the rights of the owner of `dir` until the result is dropped.
pub(crate) fn access(dir: &Path) -> Result<Access, Failure> {
    let Some(owner) = Owner::of(dir) else { return Ok(Access { path: dir.to_owned(), _held: (None, None) }) };
    // Only root may enter a parent, as with systemd's `DynamicUser` or a Docker volume.
    let (opened, path) = if owner.can_reach(dir)? { None } else { system::open(dir) }.unzip();
    Ok(Access { path: path.unwrap_or_else(|| dir.to_owned()), _held: (opened, Some(owner.borrow_rights()?)) })
}

/// Becomes the owner of `dir` for the rest of the process. Returns a path by which that user reaches `dir`.
pub(crate) fn enter(dir: &Path) -> Result<PathBuf, Failure> {
    let Some(owner) = Owner::of(dir) else { return Ok(dir.to_owned()) };
    // A backup in root's home directory, for example.
    let is_entered = !owner.can_reach(dir)? && std::env::set_current_dir(dir).is_ok();
    owner.switch()?;
    Ok(if is_entered { ".".into() } else { dir.to_owned() })
}

/// Returns whether `sudo` would give this command more rights.
pub(crate) fn lacks_root() -> bool {
    cfg!(unix) && !system::is_root() && !HAS_LEFT_ROOT.load(Ordering::Relaxed)
}

#[cfg(target_os = "linux")]
mod system {
    use std::ffi::CString;
    use std::fs::File;
    use std::io;
    use std::os::fd::AsRawFd as _;
    use std::os::unix::fs::MetadataExt as _;
    use std::path::{Path, PathBuf};

    use nix::unistd::{Gid, Uid, User, getegid, getgrouplist, getgroups, setegid, seteuid, setgid, setgroups, setuid};

    /// A user other than root. It exists only in a process of root.
    pub(super) struct Account {
        pub(super) name: String,
        user: Uid,
        group: Gid,
        groups: Vec<Gid>,
    }

    /// Restores the rights of root when it is dropped.
    pub(crate) struct Rights(Option<(Gid, Vec<Gid>)>);

    pub(super) fn is_root() -> bool {
        Uid::effective().is_root()
    }

    pub(super) fn is_file_of_root(path: &Path) -> bool {
        path.symlink_metadata().is_ok_and(|file| !file.is_dir() && !file.is_symlink() && file.uid() == 0)
    }

    pub(super) fn is_link_of_user(path: &Path) -> bool {
        path.symlink_metadata().is_ok_and(|file| file.is_symlink() && file.uid() != 0)
    }

    /// Opens a directory. Also returns a path to it that works without its parents, while it is open.
    pub(super) fn open(dir: &Path) -> Option<(File, PathBuf)> {
        // With the dot, a named pipe fails instead of blocking.
        let opened = File::open(dir.join(".")).ok()?;
        let path = format!("/proc/self/fd/{}", opened.as_raw_fd()).into();
        Some((opened, path))
    }

    impl Account {
        pub(super) fn of_directory(dir: &Path) -> Option<Self> {
            // A link to a directory of root counts as that of the link's owner.
            let found = [dir.metadata(), dir.symlink_metadata()].into_iter().flatten().find(|found| found.uid() != 0);
            let user = Uid::from_raw(found.filter(|_| is_root())?.uid());
            let group = Gid::from_raw(user.as_raw());
            let unnamed = || Self { name: user.to_string(), user, group, groups: vec![group] };
            Some(User::from_uid(user).ok().flatten().map_or_else(unnamed, Self::new))
        }

        pub(super) fn named(name: &str) -> Option<Self> {
            User::from_name(name).ok()?.filter(|user| is_root() && !user.uid.is_root()).map(Self::new)
        }

        fn new(User { name, uid, gid, .. }: User) -> Self {
            let groups = CString::new(name.clone()).ok().and_then(|name| getgrouplist(&name, gid).ok());
            Self { name, user: uid, group: gid, groups: groups.unwrap_or_else(|| vec![gid]) }
        }

        pub(super) fn borrow_rights(&self) -> io::Result<Rights> {
            let before = (getegid(), getgroups()?);
            if !self.take_groups() {
                return Ok(Rights(None));
            }
            let rights = Rights(Some(before));
            setegid(self.group)?;
            seteuid(self.user)?;
            Ok(rights)
        }

        pub(super) fn switch(&self) -> io::Result<bool> {
            if !self.take_groups() {
                return Ok(false);
            }
            setgid(self.group)?;
            setuid(self.user)?;
            Ok(true)
        }

        /// Returns false if root may not change its user, as in a container without capabilities.
        fn take_groups(&self) -> bool {
            setgroups(&self.groups).is_ok()
        }
    }

    impl Drop for Rights {
        fn drop(&mut self) {
            let Some((group, groups)) = &self.0 else { return };
            if let Err(error) =
                seteuid(Uid::from_raw(0)).and_then(|()| setegid(*group)).and_then(|()| setgroups(groups))
            {
                tracing::warn!(%error, "cannot take the rights of root again");
            }
        }
    }
}

/// The service exists only on Linux.
#[cfg(not(target_os = "linux"))]
#[allow(clippy::unnecessary_wraps, clippy::unused_self, reason = "the signatures are those for Linux")]
mod system {
    use std::fs::File;
    use std::io;
    use std::path::{Path, PathBuf};

    pub(super) struct Account {
        pub(super) name: String,
    }

    pub(crate) struct Rights;

    pub(super) fn is_root() -> bool {
        false
    }

    pub(super) fn is_file_of_root(_: &Path) -> bool {
        false
    }

    pub(super) fn is_link_of_user(_: &Path) -> bool {
        false
    }

    pub(super) fn open(_: &Path) -> Option<(File, PathBuf)> {
        None
    }

    impl Account {
        pub(super) fn of_directory(_: &Path) -> Option<Self> {
            None
        }

        pub(super) fn named(_: &str) -> Option<Self> {
            None
        }

        pub(super) fn borrow_rights(&self) -> io::Result<Rights> {
            Ok(Rights)
        }

        pub(super) fn switch(&self) -> io::Result<bool> {
            Ok(false)
        }
    }
}
