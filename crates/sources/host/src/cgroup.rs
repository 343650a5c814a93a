//! The memory limit of the control group in which this process runs, as in a container.
//!
//! With cgroup v1, a container can read the limit of its pod, but only its own usage. With cgroup v2, the limit is
//! hidden too, unless the container runs with `--cgroupns=host`.

use std::path::{Component, Path, PathBuf};

use crate::kernel_files::{KernelFiles, Measured, malformed, read, read_if_exists};

/// The names of files and fields in a version of control groups.
#[derive(Debug, Clone, Copy)]
struct Version {
    limit: &'static str,
    usage: &'static str,
    /// The fields of `memory.stat` with the caches that the kernel can drop, as in `MemAvailable` of a machine.
    caches: &'static [&'static str],
    /// The field of `memory.stat` with the smallest limit of the group and all its ancestors.
    inherited_limit: Option<&'static str>,
}

const V1: Version = Version {
    limit: "memory.limit_in_bytes",
    usage: "memory.usage_in_bytes",
    caches: &["total_inactive_file", "total_active_file"],
    inherited_limit: Some("hierarchical_memory_limit"),
};
const V2: Version = Version {
    limit: "memory.max",
    usage: "memory.current",
    caches: &["inactive_file", "active_file", "slab_reclaimable"],
    inherited_limit: None,
};

/// A control group with a memory limit in bytes.
#[derive(Debug)]
pub(crate) struct Group {
    folder: PathBuf,
    version: Version,
    pub(crate) limit: u64,
    /// Whether the limit is that of a hidden ancestor, whose other groups count towards it too.
    pub(crate) is_limit_shared: bool,
}

impl Group {
    /// Returns the bytes in use, without the caches that the kernel can drop.
    pub(crate) fn used(&self) -> Measured<u64> {
        let path = self.folder.join(self.version.usage);
        let text = read(&path)?;
        let usage: u64 = text.trim().parse().map_err(|_| malformed(&path, &text, "a number of bytes"))?;
        let path = self.folder.join("memory.stat");
        let stat = read(&path)?;
        let bytes = |name: &&str| -> Measured<u64> {
            stat_field(&stat, name).ok_or_else(|| format!("{} has no valid {name}", path.display()))
        };
        let caches: Vec<u64> = self.version.caches.iter().map(bytes).collect::<Measured<_>>()?;
        Ok(caches.into_iter().fold(usage, u64::saturating_sub))
    }
}

/// Returns the control group with the smallest memory limit below `total`, among that of this process and its
/// ancestors. Prefers the inner one of two equal limits.
pub(crate) fn smallest_limit(files: &KernelFiles, total: u64) -> Measured<Option<Group>> {
    let Some(text) = read_if_exists(&files.proc("self/cgroup"))? else { return Ok(None) };
    let Some((version, root, path)) = memory_controller(files, &text) else { return Ok(None) };
    let mut smallest: Option<Group> = None;
    for folder in group_and_ancestors(&root, path) {
        let Some(limit) = read_limit(&folder.join(version.limit))? else { continue };
        if limit < smallest.as_ref().map_or(total, |group| group.limit) {
            smallest = Some(Group { folder, version, limit, is_limit_shared: false });
        }
    }
    // The limit of a pod or task is on an ancestor that a container cannot see. Its usage is hidden too, so that of the
    // outermost visible group counts.
    if let Some(limit) = read_inherited_limit(&root, version)?
        && limit < smallest.as_ref().map_or(total, |group| group.limit)
    {
        smallest = Some(Group { folder: root, version, limit, is_limit_shared: true });
    }
    Ok(smallest)
}

/// Returns the smallest limit of the group in `folder` and its ancestors, if the version reports it.
fn read_inherited_limit(folder: &Path, version: Version) -> Measured<Option<u64>> {
    let Some(name) = version.inherited_limit else { return Ok(None) };
    let stat = read_if_exists(&folder.join("memory.stat"))?;
    Ok(stat.and_then(|stat| stat_field(&stat, name)).filter(|limit| *limit > 0))
}

/// Returns a field from the text of `memory.stat`.
fn stat_field(stat: &str, name: &str) -> Option<u64> {
    stat.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok())
}

/// Finds the memory controller in the text of `/proc/self/cgroup`: its version, its root folder and the path of the
/// group. If both versions are active, only one of them has the memory controller.
fn memory_controller<'a>(files: &KernelFiles, text: &'a str) -> Option<(Version, PathBuf, &'a str)> {
    let mut unified = None;
    for line in text.lines() {
        let mut fields = line.splitn(3, ':');
        let (Some(_), Some(controllers), Some(path)) = (fields.next(), fields.next(), fields.next()) else { continue };
        if controllers.split(',').any(|controller| controller == "memory") {
            return Some((V1, files.sys("fs/cgroup/memory"), path));
        }
        if controllers.is_empty() {
            unified = Some((V2, files.sys("fs/cgroup"), path));
        }
    }
    unified
}

/// Returns the folders of the group at `path` and its ancestors up to `root`, innermost first. Some may not exist: in a
/// container the path can be that of the machine, while the container's own group is mounted as the root.
fn group_and_ancestors(root: &Path, path: &str) -> Vec<PathBuf> {
    let mut names: Vec<_> = Vec::new();
    for component in Path::new(path).components() {
        match component {
            Component::Normal(name) => names.push(name),
            // The group is outside the namespace; only the root is visible.
            Component::ParentDir => return vec![root.to_owned()],
            _ => {}
        }
    }
    (0..=names.len()).rev().map(|depth| root.join(names[..depth].iter().collect::<PathBuf>())).collect()
}

/// Returns the limit in bytes, or `None` if there is no limit or no such group.
fn read_limit(path: &Path) -> Measured<Option<u64>> {
    match read_if_exists(path)? {
        Some(text) if text.trim() == "max" => Ok(None),
        Some(text) => match text.trim().parse() {
            Ok(limit) if limit > 0 => Ok(Some(limit)),
            _ => Err(malformed(path, &text, "a number of bytes or `max`")),
        },
        None => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_limit_of_a_hidden_ancestor_is_shared() {
        let root = tempfile::tempdir().expect("a folder");
        let files = KernelFiles { proc: root.path().to_owned(), sys: root.path().to_owned() };
        let write = |name: &str, text: &str| {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
            std::fs::write(path, text).expect("written");
        };
        write("self/cgroup", "11:memory:/pod/container\n");
        write("fs/cgroup/memory/memory.stat", "hierarchical_memory_limit 40\n");
        for (own, is_shared) in [("40", false), ("80", true)] {
            write("fs/cgroup/memory/memory.limit_in_bytes", own);
            let group = smallest_limit(&files, 100).expect("readable").expect("a limit");
            assert_eq!((group.limit, group.is_limit_shared), (40, is_shared), "{own}");
        }
    }

    #[test]
    fn lists_groups_from_inner_to_outer() {
        let folders = |path| group_and_ancestors(Path::new("/c"), path);
        assert_eq!(folders("/a/b"), [Path::new("/c/a/b"), Path::new("/c/a"), Path::new("/c")]);
        assert_eq!(folders("/"), [Path::new("/c")]);
        assert_eq!(folders("/../../other"), [Path::new("/c")], "nothing outside the root");
    }
}
