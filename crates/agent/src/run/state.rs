//! The stores in the state folder.

use std::path::Path;

use tidegate::config::Storage;
use tidegate::router::StateDir;
use tidegate::store::{StoreError, StoreErrorKind};

use crate::failure::{Failure, chain};
use crate::program::command;

/// The name of the database in the state folder.
pub(crate) const DATABASE: &str = "state.redb";

/// The folders of all logs.
pub(crate) const LOGS: [&str; 2] = [StateDir::JOURNAL, StateDir::BULK];

/// All files and folders in the state folder.
#[cfg(unix)]
const FILES: [&str; 18] = [
    "bulk",
    "control.sock",
    "database-id",
    "database-id.new",
    "integrations.new",
    "integrations.toml",
    "journal",
    "last-start.new",
    "last-start.txt",
    "last-tests.json",
    "last-tests.new",
    "lock",
    "outage",
    "peers.json",
    "peers.new",
    "state.log",
    "state.new",
    DATABASE,
];

/// Opens the stores in `dir` and creates missing folders.
pub(crate) async fn open(dir: &Path, storage: &Storage) -> Result<StateDir, StoreError> {
    let folder = dir.to_path_buf();
    // If it fails, `StateDir` reports why.
    drop(tokio::task::spawn_blocking(move || make_private(&folder)).await);
    StateDir::open(dir, storage.bulk_bytes()).await
}

/// Closes the folder of an earlier version to other users, as a new one is. A folder with other files stays as it is: it
/// may be `/tmp`.
#[cfg_attr(not(unix), expect(unused_variables))]
fn make_private(dir: &Path) {
    #[cfg(unix)]
    {
        use std::fs::{Permissions, metadata, read_dir, set_permissions};
        use std::os::unix::fs::PermissionsExt as _;
        let Ok(mut entries) = read_dir(dir) else { return };
        let is_ours = dir.join(DATABASE).exists()
            && entries.all(|entry| entry.is_ok_and(|entry| FILES.iter().any(|name| entry.file_name() == *name)));
        let mode = metadata(dir).map_or(0, |dir| dir.permissions().mode());
        // The stores protect their files too, so a failure is harmless.
        if is_ours && mode & 0o077 != 0 && set_permissions(dir, Permissions::from_mode(mode & 0o700)).is_ok() {
            tracing::info!(folder = %dir.display(), "other users cannot open the state folder any more");
        }
    }
}

/// Describes why the stores cannot be opened, with the next step.
pub(crate) fn failure(dir: &Path, error: &StoreError) -> Failure {
    let advice = match error.kind() {
        StoreErrorKind::Damaged => &format!("; run `{command}` to see the damage", command = command("repair")),
        StoreErrorKind::InUse => "; stop that process, or use another `state_dir`",
        StoreErrorKind::Full => "; free some space on that volume and start again",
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
            make_private(dir.path());
            let mode = metadata(dir.path()).expect("a folder").permissions().mode();
            assert_eq!(mode & 0o777, expected, "{files:?}");
        }
    }
}
