//! The state directory and the size of the bulk log.

use std::path::{Path, PathBuf};

use tidegate_base::expand_home;

use crate::report::{Problem, Report};
use crate::tree::Table;
use crate::{ConfigErrorKind, Section, SizeConfig, Storage};

/// The default folder, next to the configuration file.
const FOLDER: &str = "tidegate-state";
/// The default maximum size of the bulk log: 1 GiB.
const SIZE: u64 = 1 << 30;
/// The smallest size accepted: 1 MiB, enough for the events of a minute in which a sink is unavailable.
const MIN_SIZE: u64 = 1 << 20;

pub(super) fn read(report: &Report<'_>, root: &Table) -> Storage {
    Storage {
        dir: folder(report, root).map(|folder| report.document.folder().join(folder)),
        bulk_bytes: size(report, root, "bulk_size"),
    }
}

/// Returns `state_dir`; `None` if it is empty.
fn folder(report: &Report<'_>, root: &Table) -> Option<PathBuf> {
    let Some(node) = root.get("state_dir") else {
        return Some(default_folder(&report.document.folder(), Path::new("/")));
    };
    let text = Section::new(report, node, &[], "the file").value::<String>("state_dir")?;
    match expand_home(&text) {
        Ok(folder) => Some(folder).filter(|_| !text.is_empty()),
        Err(problem) => {
            let message = format!("`state_dir` of the file: {problem}");
            report.record(Problem::new(ConfigErrorKind::InvalidValue, &node.span, message));
            None
        }
    }
}

/// Returns the state directory of the package for a file in its configuration directory, where the service cannot write.
fn default_folder(config_dir: &Path, root: &Path) -> PathBuf {
    let real = |path: &Path| path.join(".").canonicalize().ok();
    let is_packaged = real(&root.join("etc/tidegate")).is_some_and(|packaged| real(config_dir) == Some(packaged));
    let of_package = root.join("var/lib/tidegate");
    if is_packaged && !config_dir.join(FOLDER).exists() && of_package.is_dir() { of_package } else { FOLDER.into() }
}

fn size(report: &Report<'_>, root: &Table, key: &str) -> u64 {
    let Some(node) = root.get(key) else { return SIZE };
    let size = Section::new(report, node, &[], "the file").value::<SizeConfig>(key);
    let bytes = size.map_or(SIZE, SizeConfig::bytes);
    if bytes < MIN_SIZE {
        let message = format!("`{key}` is too small; it must be at least \"1MiB\"");
        report.record(Problem::new(ConfigErrorKind::InvalidValue, &node.span, message));
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packaged_file_uses_the_service_directory_unless_it_has_a_state() {
        let root = tempfile::tempdir().expect("a directory");
        let root = root.path();
        let after_creating = |path: &str| {
            std::fs::create_dir_all(root.join(path)).expect("created");
            default_folder(&root.join("etc/tidegate"), root)
        };
        assert_eq!(after_creating("etc/tidegate"), Path::new(FOLDER));
        assert_eq!(after_creating("var/lib/tidegate"), root.join("var/lib/tidegate"));
        assert_eq!(default_folder(root, root), Path::new(FOLDER));
        assert_eq!(after_creating("etc/tidegate/tidegate-state"), Path::new(FOLDER));
    }
}
