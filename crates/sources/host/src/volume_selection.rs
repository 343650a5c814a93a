//! Selects the mounts that are volumes to monitor.

use std::collections::HashMap;
use std::path::Path;

use tidegate_event::Name;

use crate::Space;
use crate::kernel_files::Measured;
use crate::mounts::Mount;
use crate::volumes::VolumeReading;

/// Filesystems that store data on this machine.
const LOCAL: [&str; 22] = [
    "apfs", "bcachefs", "btrfs", "exfat", "ext2", "ext3", "ext4", "f2fs", "fuseblk", "hfsplus", "jffs2", "jfs",
    "msdos", "nilfs2", "ntfs", "ntfs3", "reiserfs", "ubifs", "ufs", "vfat", "xfs", "zfs",
];
const MEMORY: [&str; 4] = ["devtmpfs", "ramfs", "rootfs", "tmpfs"];
/// Images, which are always full.
const IMAGE: [&str; 6] = ["cramfs", "erofs", "iso9660", "romfs", "squashfs", "udf"];
const NETWORK: [&str; 15] = [
    "afs",
    "beegfs",
    "ceph",
    "cifs",
    "coda",
    "fuse.glusterfs",
    "fuse.sshfs",
    "glusterfs",
    "gpfs",
    "lustre",
    "nfs",
    "nfs4",
    "pvfs2",
    "smb3",
    "smbfs",
];

/// A volume to monitor, by its mount point.
#[derive(Debug, Clone)]
pub(crate) struct MonitoredVolume {
    pub(crate) name: Name,
    pub(crate) mount: Measured<Mount>,
    /// Whether a configured volume is mounted; `None` if unknown, and for others.
    pub(crate) is_mounted: Option<bool>,
}

pub(crate) fn mounted_at<'a>(mounts: &'a [Mount], point: &Path) -> Option<&'a Mount> {
    mounts.iter().find(|mount| mount.point == point)
}

/// Explains why nothing is mounted at `path`. `target`: the target of `path`, if it is a symbolic link.
pub(crate) fn reason_not_mounted(mounts: &[Mount], path: &Path, target: Option<&Path>) -> String {
    let Some(target) = target else { return not_mounted(mounts, path) };
    let link = format!("{} is a symbolic link to {}", path.display(), target.display());
    match mounted_at(mounts, target) {
        Some(_) => format!("{link}; configure {} instead", target.display()),
        None => format!("{link}, and {}", not_mounted(mounts, target)),
    }
}

fn not_mounted(mounts: &[Mount], path: &Path) -> String {
    let reason = format!("no filesystem is mounted at {}", path.display());
    let parents = mounts.iter().filter(|mount| path.starts_with(&mount.point));
    match parents.max_by_key(|mount| mount.point.as_os_str().len()) {
        Some(mount) => format!("{reason}; the path belongs to the filesystem at {}", mount.point.display()),
        None => reason,
    }
}

/// Returns the mounts of local filesystems that store data, grouped by device, the shortest mount point first.
pub(crate) fn local_devices(mounts: &[Mount]) -> Vec<Vec<&Mount>> {
    let mut local: Vec<&Mount> = mounts.iter().filter(|mount| is_local(mount)).collect();
    local.sort_by_key(|mount| (mount.point.as_os_str().len(), &mount.point));
    let mut devices: HashMap<&str, Vec<&Mount>> = HashMap::new();
    for mount in local {
        devices.entry(&mount.device).or_default().push(mount);
    }
    devices.into_values().collect()
}

/// Removes the volumes on the same disk as the root of a container. The root has a device number of its own, but reports
/// the space of the disk below it.
pub(crate) fn remove_volumes_on_root_disk(volumes: &mut Vec<(MonitoredVolume, VolumeReading)>) {
    let is_root = |(volume, _): &&(MonitoredVolume, _)| {
        volume.mount.as_ref().is_ok_and(|mount| mount.point == Path::new("/") && !LOCAL.contains(&&*mount.kind))
    };
    let Some((_, Ok(root))) = volumes.iter().find(is_root) else { return };
    let root = root.space;
    // Other programs write between the two queries.
    let is_same = |space: &Space| {
        let has_same_size = (space.block_bytes, space.blocks) == (root.block_bytes, root.blocks);
        has_same_size && space.free.abs_diff(root.free) <= root.blocks / 1_000
    };
    volumes
        .retain(|(volume, reading)| &*volume.name == "/" || !reading.as_ref().is_ok_and(|usage| is_same(&usage.space)));
}

/// Returns the mount points that would be monitored if they were not read-only.
pub(crate) fn read_only_points(mounts: &[Mount]) -> Vec<Name> {
    let is_excluded = |mount: &&Mount| mount.read_only && is_local(&Mount { read_only: false, ..(*mount).clone() });
    mounts.iter().filter(is_excluded).map(|mount| mount.point.to_string_lossy().into()).collect()
}

fn is_local(mount: &Mount) -> bool {
    let kind = mount.kind.as_str();
    // The kernel's mark for a mount whose folder was removed: it cannot be reached.
    let is_deleted = mount.point.as_os_str().to_string_lossy().ends_with("//deleted");
    if is_deleted || mount.read_only || [MEMORY.as_slice(), &IMAGE, &NETWORK].iter().any(|kinds| kinds.contains(&kind))
    {
        return false;
    }
    // Unknown types count if they are on a device, which `/dev/fuse` is not.
    let on_device = mount.source.starts_with("/dev/") && mount.source != "/dev/fuse";
    // The root of a container can be of another type (overlay, virtiofs) and fill up all the same.
    mount.point == Path::new("/") || LOCAL.contains(&kind) || on_device
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_monitored(point: &str, kind: &str, source: &str) -> bool {
        let (device, point, kind, source) = ("0:1".to_owned(), point.into(), kind.to_owned(), source.to_owned());
        is_local(&Mount { id: 1, parent: 0, device, point, kind, source, read_only: false, has_failed: false })
    }

    #[test]
    fn monitors_local_filesystems_that_store_data() {
        assert!(is_monitored("/data", "ext4", "/dev/nvme1n1"));
        assert!(is_monitored("/tank", "zfs", "tank"));
        assert!(is_monitored("/flash", "ubifs", "ubi0:data"));
        assert!(is_monitored("/usb", "fuseblk", "/dev/sdb1"));
        assert!(is_monitored("/new", "yetanotherfs", "/dev/mapper/data"));
    }

    #[test]
    fn ignores_memory_images_and_other_machines() {
        assert!(!is_monitored("/run", "tmpfs", "tmpfs"));
        assert!(!is_monitored("/sys", "sysfs", "sysfs"));
        assert!(!is_monitored("/home", "nfs4", "files:/home"));
        assert!(!is_monitored("/snap/core", "squashfs", "/dev/loop0"));
        assert!(!is_monitored("/run/user/1000/doc", "fuse.portal", "portal"));
        assert!(!is_monitored("/mnt/remote", "fuse.something", "/dev/fuse"));
        assert!(!is_monitored("/var/lib/docker/overlay2/3f/merged", "overlay", "overlay"));
        assert!(!is_monitored("/mnt/gone//deleted", "ext4", "/dev/sda1"));
    }

    #[test]
    fn monitors_the_root_of_a_container_of_any_type() {
        for kind in ["overlay", "virtiofs", "9p", "aufs", "fuse.fuse-overlayfs"] {
            assert!(is_monitored("/", kind, "none"), "{kind}");
        }
        for kind in ["tmpfs", "rootfs", "squashfs", "nfs"] {
            assert!(!is_monitored("/", kind, "none"), "{kind}");
        }
    }
}
