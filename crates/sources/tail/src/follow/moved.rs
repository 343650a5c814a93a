//! Detects whether the server has moved its log to the other default directory, as the upgrade from 24.10 can.

use std::fs::{self, Metadata};
use std::path::Path;
use std::time::{Duration, SystemTime};

use tidegate_event::internal::Supply;

use crate::Series;
use crate::search::SearchPath;

const DEFAULT_DIRECTORIES: [&str; 2] = ["/var/log/eventstore", "/var/log/kurrentdb"];
/// The time after which a log has stopped changing. By default, a server logs its statistics every 30 s.
const STOPPED_AFTER: Duration = Duration::from_secs(40);
/// The time without a change after which a log may be out of use.
pub(super) const QUIET_AFTER: Duration = Duration::from_hours(24);

/// The last change in a log directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Change {
    at: SystemTime,
    /// Whether it is the time of a directory that cannot be read, and not that of a log file.
    is_unreadable: bool,
}

/// Returns the supply of the log at `path` if that has moved.
pub(super) fn check(path: &Path, now: SystemTime) -> Option<Supply> {
    let own = DEFAULT_DIRECTORIES.iter().position(|directory| Path::new(directory) == path)?;
    compare(path, Path::new(DEFAULT_DIRECTORIES[1 - own]), now)
}

fn compare(own: &Path, other: &Path, now: SystemTime) -> Option<Supply> {
    let age = |change: Change| now.duration_since(change.at).unwrap_or_default();
    let last = last_change(own);
    if last.is_some_and(|last| age(last) < STOPPED_AFTER) {
        return None;
    }
    // A server that has not started yet has no log, and the other directory can be that of a former one.
    let is_newer = |change: &Change| last.map_or(age(*change) < QUIET_AFTER, |last| change.at > last.at);
    let newer = last_change(other).filter(is_newer)?;
    let (own, other) = (own.display(), other.display());
    let finding = if newer.is_unreadable { "is newer and cannot be read" } else { "has newer logs" };
    let fix = format!(
        "if the server now logs to {other}, run `sudo sh install.sh {other}` for this node, or set `path = \"{other}\"` and allow \
         tidegate to read it. If another source reads that directory, remove this one"
    );
    Some(Supply::ended(&format!("nothing is written to {own} any more, and {other} {finding}"), &fix))
}

/// Returns the last change of the logs that a source with this directory would find.
fn last_change(directory: &Path) -> Option<Change> {
    let change = |metadata: &Metadata, is_unreadable| Some(Change { at: metadata.modified().ok()?, is_unreadable });
    let found = SearchPath::new(directory, Some(vec![Series::Log, Series::Errors, Series::Statistics])).search();
    let logs = found.files.iter().filter_map(|(_, metadata)| change(metadata, false));
    let unreadable = found.errors.iter().filter_map(|error| change(&fs::metadata(&error.path).ok()?, true));
    logs.chain(unreadable).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_has_moved_only_if_it_has_stopped_and_the_other_is_newer() {
        let now = SystemTime::UNIX_EPOCH + 9 * QUIET_AFTER;
        let (log, stats) = ("node/log20260725.json", "node/log-stats20260725.json");
        let deep = "1/2/3/4/5/6/7/node/log20260725.json";
        // Each file has its age in seconds.
        for (own, other, has_moved) in [
            (&[(log, 60)][..], &[(log, 50)][..], true),
            (&[(log, 60)], &[(log, 70)], false),
            (&[(log, 30)], &[(log, 0)], false),
            (&[(log, 600), (stats, 30)], &[(log, 0)], false),
            (&[(log, 600)], &[("node/notes.txt", 0)], false),
            (&[(log, 600)], &[], false),
            (&[], &[("log20260725.json", 50)], true),
            (&[], &[(log, 100_000)], false),
            (&[(deep, 0)], &[(log, 3_600)], false),
            (&[(log, 600)], &[(deep, 0)], true),
        ] {
            let folder = tempfile::tempdir().expect("a folder");
            let [own_path, other_path] = [("own", own), ("other", other)].map(|(name, files)| {
                let directory = folder.path().join(name);
                for (file, age) in files {
                    fs::create_dir_all(directory.join(file).parent().expect("a parent")).expect("created");
                    let file = fs::File::create(directory.join(file)).expect("created");
                    file.set_modified(now - Duration::from_secs(*age)).expect("set");
                }
                directory
            });
            assert_eq!(compare(&own_path, &other_path, now).is_some(), has_moved, "{own:?} {other:?}");
        }
    }
}
