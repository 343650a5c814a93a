//! The stores in the state folder.

use std::path::Path;

use tidegate::router::StateDir;
use tidegate::store::disk::Directory;
use tidegate::store::{Change, Space, StoreError, StoreErrorKind};

use crate::failure::{Failure, chain};
use crate::program::command;

/// The folders of all logs.
pub(crate) const LOGS: [&str; 2] = [StateDir::JOURNAL, StateDir::BULK];

/// The stores of a state directory. Each caller decides what a full disk means.
pub(crate) enum Opened {
    WithSpace(StateDir),
    /// They can be read, but saves fail with this error until there is space.
    Full(StateDir, StoreError),
}

/// Opens the stores in `dir` and creates missing folders.
pub(crate) async fn open(dir: &Directory, bulk_bytes: u64) -> Result<Opened, StoreError> {
    let folder = dir.clone();
    // If it fails, `StateDir` reports why.
    drop(tokio::task::spawn_blocking(move || make_private(&folder)).await);
    let state = StateDir::open_in(dir, bulk_bytes).await?;
    // Only a write shows whether the store has the space that it needs. No record has this key.
    Ok(match state.state().save(&[Change::delete(Space::Catalog, "space-check")]).await {
        Err(error) if error.kind() == StoreErrorKind::Full => Opened::Full(state, error),
        _ => Opened::WithSpace(state),
    })
}

/// Returns whether the volume of `dir` has room for another segment of the bulk log.
#[cfg(target_os = "linux")]
pub(crate) fn has_space(dir: &Path) -> bool {
    const SEGMENT_BYTES: u64 = 16 << 20;
    rustix::fs::statvfs(dir).is_ok_and(|volume| {
        // Some file systems have no fixed number of inodes.
        let has_inodes = volume.f_files == 0 || volume.f_favail > 0;
        let is_writable = !volume.f_flag.contains(rustix::fs::StatVfsMountFlags::RDONLY);
        has_inodes && is_writable && volume.f_bavail.saturating_mul(volume.f_frsize) >= SEGMENT_BYTES
    })
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn has_space(_: &Path) -> bool {
    true
}

/// Closes the folder of an earlier version to other users, as a new one is. A folder with other files stays as it is: it
/// may be `/tmp`.
#[cfg_attr(not(unix), expect(unused_variables))]
fn make_private(directory: &Directory) {
    #[cfg(unix)]
    {
        use crate::state_files::{ALL, DATABASE};
        use std::fs::{Permissions, metadata, read_dir, set_permissions};
        use std::os::unix::fs::PermissionsExt as _;
        let Ok(entered) = directory.enter() else { return };
        // Root would then trust the links that others have left there.
        if entered.is_shared() {
            return;
        }
        let dir = entered.path();
        let Ok(mut entries) = read_dir(dir) else { return };
        let is_ours = dir.join(DATABASE).exists()
            && entries.all(|entry| entry.is_ok_and(|entry| ALL.iter().any(|name| entry.file_name() == *name)));
        let mode = metadata(dir).map_or(0, |dir| dir.permissions().mode());
        // The stores protect their files too, so a failure is harmless.
        if is_ours && mode & 0o077 != 0 && set_permissions(dir, Permissions::from_mode(mode & 0o700)).is_ok() {
            tracing::info!(folder = %directory.path().display(), "other users cannot open the state folder any more");
        }
    }
}

/// Describes why the stores cannot be opened, with the next step.
pub(crate) fn failure(dir: &Path, error: &StoreError) -> Failure {
    let advice = match error.kind() {
        StoreErrorKind::Damaged => &format!("; run `{command}` to see the damage", command = command("repair")),
        StoreErrorKind::InUse => "; stop that process, or use another `state_dir`",
        StoreErrorKind::Full => "; free some space on that volume and try again",
        StoreErrorKind::Denied => "; allow this user to write there, or use another `state_dir`",
        _ => "",
    };
    Failure::Failed(format!("cannot use the state in {}: {}{advice}", dir.display(), chain(error)))
}

#[cfg(all(test, unix))]
mod tests {
    use std::fs::{Permissions, metadata, set_permissions, write};
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn closes_only_folders_of_tidegate_to_other_users() {
        for (files, expected) in [
            (&["state.redb", "last-start.txt"][..], 0o700),
            (&["state.redb", "notes.txt"], 0o755),
            (&["lock"], 0o755),
            (&[], 0o755),
        ] {
            let dir = tempfile::tempdir().expect("a folder");
            set_permissions(dir.path(), Permissions::from_mode(0o755)).expect("a folder of this user");
            for file in files {
                write(dir.path().join(file), "").expect("written");
            }
            make_private(&Directory::new(dir.path()));
            let mode = metadata(dir.path()).expect("a folder").permissions().mode();
            assert_eq!(mode & 0o777, expected, "{files:?}");
        }
    }
}
