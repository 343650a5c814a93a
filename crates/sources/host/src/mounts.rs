//! The mounts in `/proc/self/mountinfo`.

use std::collections::HashMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::kernel_files::{KernelFiles, Measured, malformed, read_bytes};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Mount {
    pub(crate) id: u64,
    /// The ID of the mount on which this one is mounted.
    pub(crate) parent: u64,
    /// `major:minor`, the same for all mounts of a filesystem.
    pub(crate) device: String,
    pub(crate) point: PathBuf,
    /// The filesystem type, such as `ext4`.
    pub(crate) kind: String,
    /// The mounted device, such as `/dev/sda1`.
    pub(crate) source: String,
    /// Nobody can write to the filesystem, not even through another mount.
    pub(crate) read_only: bool,
    /// The kernel has marked the filesystem as read-only after an error. Its options still include `rw`.
    pub(crate) has_failed: bool,
}

/// Returns all mounts that are reachable by a path.
pub(crate) fn mounts(files: &KernelFiles) -> Measured<Vec<Mount>> {
    let path = files.proc("self/mountinfo");
    let bytes = read_bytes(&path)?;
    let mounts: Vec<Mount> = bytes.split(|byte| *byte == b'\n').filter_map(parse).collect();
    if mounts.is_empty() {
        return Err(malformed(&path, &String::from_utf8_lossy(&bytes), "a list of mounts"));
    }
    Ok(visible(mounts))
}

/// Parses a line such as `36 35 98:0 /root /point rw,noatime master:1 - ext4 /dev/sda1 rw`. The number of fields before
/// the hyphen varies.
fn parse(line: &[u8]) -> Option<Mount> {
    let mut fields = line.split(|byte| *byte == b' ');
    let number = |field: &[u8]| std::str::from_utf8(field).ok()?.parse().ok();
    let (id, parent) = (number(fields.next()?)?, number(fields.next()?)?);
    let device = text(fields.next()?);
    let point = path(unescape(fields.nth(1)?));
    fields.find(|field| *field == b"-")?;
    let kind = text(fields.next()?);
    // Empty or missing if the mount has no device.
    let source = text(fields.next().unwrap_or_default());
    let options = text(fields.next().unwrap_or_default());
    let has_option = |name: &str| options.split(',').any(|option| option == name);
    let has_failed = has_option("emergency_ro");
    let read_only = has_failed || has_option("ro");
    point.is_absolute().then_some(Mount { id, parent, device, point, kind, source, read_only, has_failed })
}

fn text(field: &[u8]) -> String {
    String::from_utf8_lossy(&unescape(field)).into_owned()
}

/// Decodes the octal escapes of space, tab, line feed, backslash and hash, such as `\040`.
fn unescape(mut field: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(field.len());
    while let Some((&byte, rest)) = field.split_first() {
        let octal =
            rest.get(..3).filter(|digits| byte == b'\\' && digits.iter().all(|digit| (b'0'..=b'7').contains(digit)));
        let escaped = octal.and_then(|digits| u8::from_str_radix(std::str::from_utf8(digits).ok()?, 8).ok());
        out.push(escaped.unwrap_or(byte));
        field = if escaped.is_some() { &rest[3..] } else { rest };
    }
    out
}

/// Unix paths need not be UTF-8.
#[cfg(unix)]
fn path(bytes: Vec<u8>) -> PathBuf {
    use std::os::unix::ffi::OsStringExt;
    OsString::from_vec(bytes).into()
}

#[cfg(not(unix))]
fn path(bytes: Vec<u8>) -> PathBuf {
    OsString::from(String::from_utf8_lossy(&bytes).into_owned()).into()
}

/// Removes the mounts that are hidden by another one, at the same path or at a parent folder.
fn visible(mounts: Vec<Mount>) -> Vec<Mount> {
    let parents: HashMap<u64, u64> = mounts.iter().map(|mount| (mount.id, mount.parent)).collect();
    // The mount itself and its parents. The parent of the topmost one is itself or outside the namespace.
    let with_parents = |id: u64| {
        let mut ids = vec![id];
        while let Some(parent) = parents.get(&ids[ids.len() - 1]) {
            if ids.contains(parent) {
                break;
            }
            ids.push(*parent);
        }
        ids
    };
    let mut by_point: HashMap<&Path, Vec<&Mount>> = HashMap::new();
    for mount in &mounts {
        by_point.entry(&mount.point).or_default().push(mount);
    }
    let is_visible = |mount: &Mount| {
        let own = with_parents(mount.id);
        let mut on_path = mount.point.ancestors().filter_map(|point| by_point.get(point)).flatten();
        // Another mount on the path, on top of one of the mount's own parents, hides it.
        !on_path.any(|other| !own.contains(&other.id) && own.contains(&other.parent))
    };
    let visible: Vec<bool> = mounts.iter().map(is_visible).collect();
    mounts.into_iter().zip(visible).filter_map(|(mount, visible)| visible.then_some(mount)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn points(lines: &[&str]) -> Vec<String> {
        let mounts = lines.iter().map(|line| parse(line.as_bytes()).expect("a mount")).collect();
        visible(mounts).iter().map(|mount| format!("{} {}", mount.point.display(), mount.source)).collect()
    }

    #[test]
    fn parses_lines_with_any_optional_fields() {
        let expected = Mount {
            id: 36,
            parent: 35,
            device: "98:0".to_owned(),
            point: "/mnt/my data\\#\u{e4}".into(),
            kind: "ext3".to_owned(),
            source: "/dev/my root".to_owned(),
            read_only: false,
            has_failed: false,
        };
        for optional in ["", "master:1 ", "shared:2 master:1 propagate_from:3 "] {
            let line =
                format!("36 35 98:0 /mnt1 /mnt/my\\040data\\134\\043ä rw,noatime {optional}- ext3 /dev/my\\040root rw");
            assert_eq!(parse(line.as_bytes()), Some(expected.clone()), "{line}");
        }
        assert_eq!(parse(b"36 35 0:9 / /mnt rw - tmpfs  rw").map(|mount| mount.source), Some(String::new()));
        let is_read_only = |line: &str| parse(line.as_bytes()).expect("a mount").read_only;
        assert!(is_read_only("36 35 98:0 / /mnt ro - ext4 /dev/sda ro,errors=remount-ro"));
        assert!(!is_read_only("36 35 98:0 / /mnt ro - ext4 /dev/sda rw,errors=remount-ro"), "only this mount");
    }

    #[test]
    fn ignores_invalid_lines_and_escapes() {
        for line in ["", "36", "a 35 98:0 / /mnt rw - ext4 /dev/sda rw", "36 35 98:0 / /mnt rw ext4 /dev/sda rw"] {
            assert_eq!(parse(line.as_bytes()), None, "{line:?}");
        }
        assert_eq!(unescape(br"a\04"), br"a\04", "too short");
        assert_eq!(unescape(br"a\999\777\+40"), br"a\999\777\+40", "not a byte");
    }

    #[test]
    fn accepts_paths_that_are_not_utf_8() {
        let mount = parse(b"36 35 98:0 / /mnt/\xff rw - ext4 /dev/sda rw").expect("a mount");
        assert_eq!(mount.point.to_string_lossy(), "/mnt/\u{fffd}");
    }

    #[test]
    fn mounts_hide_those_below_them() {
        let root = "27 1 254:0 / / rw - ext4 root rw";
        let data = "30 27 254:1 / /data rw - ext4 data rw";
        let log = "31 30 254:2 / /data/log rw - ext4 log rw";
        assert_eq!(points(&[root, data, log]), ["/ root", "/data data", "/data/log log"]);
        let over_data = "32 30 254:3 / /data rw - ext4 over rw";
        assert_eq!(points(&[root, data, log, over_data]), ["/ root", "/data over"]);
        let over_log = "33 31 254:3 / /data/log rw - ext4 over rw";
        assert_eq!(points(&[root, data, log, over_log]), ["/ root", "/data data", "/data/log over"]);
        let beside = "34 27 254:3 / /dat rw - ext4 beside rw";
        assert_eq!(points(&[root, data, beside]), ["/ root", "/data data", "/dat beside"]);
        let under = "1 1 0:2 / / rw - rootfs rootfs rw";
        assert_eq!(points(&[under, root, data]), ["/ root", "/data data"]);
    }

    #[test]
    fn cyclic_parents_do_not_loop() {
        let ring = ["1 2 254:0 / / rw - ext4 a rw", "2 1 254:1 / /b rw - ext4 b rw"];
        assert_eq!(points(&ring), ["/ a", "/b b"]);
    }
}
