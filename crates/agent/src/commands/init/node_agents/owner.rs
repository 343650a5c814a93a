//! The owners of the files that a command writes under `sudo`.

use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::Path;

use nix::unistd::Group;
use rustix::process::geteuid;

use crate::service;
use crate::user::sudo_caller;

#[derive(Clone, Copy)]
pub(super) struct Owner {
    user: u32,
    group: Option<u32>,
    /// Whether the group may read the files.
    is_shared: bool,
}

impl Owner {
    /// Returns the user who has typed the command, and will copy the files to the nodes.
    pub(super) fn caller() -> Self {
        let [user, group] = sudo_caller();
        Self { user: user.unwrap_or(geteuid().as_raw()), group, is_shared: false }
    }

    /// Returns the owner of a configuration file. The service may read its secrets if it or its directory has that group.
    pub(super) fn of(file: &Path) -> io::Result<Self> {
        let (own, directory) = (file.metadata()?, file.with_file_name(".").metadata()?);
        let service =
            service_group().filter(|group| own.gid() == *group || (directory.gid() == *group && geteuid().is_root()));
        Ok(Self { user: own.uid(), group: service.or(Some(own.gid())), is_shared: service.is_some() })
    }

    /// Returns whether a directory with this owner is safe from other users.
    pub(super) fn trusts(self, user: u32) -> bool {
        user == self.user || user == geteuid().as_raw()
    }

    /// Gives an open file or directory to this owner.
    pub(super) fn take(self, file: &File) -> io::Result<()> {
        fchown(file, Some(self.user), self.group)?;
        let mode = if self.is_shared { 0o640 } else { 0o600 };
        file.set_permissions(Permissions::from_mode(if file.metadata()?.is_dir() { 0o700 } else { mode }))
    }
}

/// Returns the ID of the group `tidegate`, which may come from a directory service.
fn service_group() -> Option<u32> {
    Some(Group::from_name(service::USER).ok()??.gid.as_raw())
}
