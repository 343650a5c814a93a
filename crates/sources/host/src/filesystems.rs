use std::io;
use std::path::{Path, PathBuf};

/// The usage of a filesystem in blocks, as reported by `statvfs`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Space {
    /// The size of a block in bytes.
    pub block_bytes: u64,
    /// The total number of blocks.
    pub blocks: u64,
    /// The number of free blocks, including those reserved for root.
    pub free: u64,
    /// The number of free blocks that every user can fill.
    pub available: u64,
}

impl Space {
    /// Returns the used bytes: the column `Used` of `df -B1`.
    pub fn used(&self) -> u64 {
        self.blocks.saturating_sub(self.free).saturating_mul(self.block_bytes)
    }

    /// Returns the bytes that users can fill, including the used ones: `Used` + `Available` of `df -B1`. 0 for a
    /// filesystem that stores nothing.
    pub fn size(&self) -> u64 {
        // If users have filled part of the reserve, some filesystems report a negative number, which is huge unsigned.
        let available = if self.available > self.blocks { 0 } else { self.available };
        self.used().saturating_add(available.saturating_mul(self.block_bytes))
    }
}

/// Queries about filesystems. The default implementation calls the operating system; tests replace it.
///
/// The methods may block: they are called on threads for blocking work.
pub trait Filesystems: Send + Sync {
    /// Returns the space of the filesystem mounted at `mount_point`.
    ///
    /// # Errors
    /// Those of the operating system.
    fn space(&self, mount_point: &Path) -> io::Result<Space>;

    /// Returns the used share of the inodes, from 0 to 1; `None` if the filesystem does not count them. Default: `None`.
    fn inode_usage(&self, _mount_point: &Path) -> Option<f64> {
        None
    }

    /// Returns whether `path` is a folder. Containers have single files mounted, which are not volumes.
    fn is_folder(&self, path: &Path) -> bool;

    /// Returns the target of `path` if it is a symbolic link or below one.
    fn target(&self, path: &Path) -> Option<PathBuf>;
}

/// The filesystems of this machine.
#[derive(Debug)]
pub(crate) struct LocalFilesystems;

impl Filesystems for LocalFilesystems {
    #[cfg(target_os = "linux")]
    fn space(&self, mount_point: &Path) -> io::Result<Space> {
        let stat = rustix::fs::statvfs(mount_point)?;
        Ok(Space { block_bytes: stat.f_frsize, blocks: stat.f_blocks, free: stat.f_bfree, available: stat.f_bavail })
    }

    #[cfg(not(target_os = "linux"))]
    fn space(&self, _mount_point: &Path) -> io::Result<Space> {
        Err(io::ErrorKind::Unsupported.into())
    }

    #[cfg(target_os = "linux")]
    fn inode_usage(&self, mount_point: &Path) -> Option<f64> {
        let stat = rustix::fs::statvfs(mount_point).ok()?;
        used_share(stat.f_files, stat.f_ffree)
    }

    fn is_folder(&self, path: &Path) -> bool {
        path.is_dir()
    }

    fn target(&self, path: &Path) -> Option<PathBuf> {
        path.canonicalize().ok().filter(|target| target != path)
    }
}

/// Returns the used share of the inodes. Filesystems without a count report a total of 0, or more free inodes than that.
#[cfg(any(target_os = "linux", test))]
fn used_share(total: u64, free: u64) -> Option<f64> {
    let used = total.checked_sub(free)?;
    (total > 0).then_some(used as f64 / total as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn used_and_size_match_df() {
        // An ext4 with 5 % reserved for root: 1B-blocks 103080787968, Used 43079761920, Available 54730207232.
        let space = Space { block_bytes: 4096, blocks: 25_166_208, free: 14_648_688, available: 13_361_867 };
        assert_eq!(space.used(), 43_079_761_920);
        assert_eq!(space.size(), 43_079_761_920 + 54_730_207_232);
    }

    #[test]
    fn filesystem_filled_into_the_reserve_is_exactly_full() {
        for available in [0, u64::MAX - 99] {
            let space = Space { block_bytes: 4096, blocks: 1_000, free: 20, available };
            assert_eq!((space.used(), space.size()), (980 * 4096, 980 * 4096));
        }
    }

    #[test]
    fn inode_usage_requires_a_valid_count() {
        assert_eq!(used_share(256, 64), Some(0.75));
        assert_eq!(used_share(256, 0), Some(1.0));
        assert_eq!(used_share(0, 0), None);
        assert_eq!(used_share(1_000, u64::MAX), None);
    }

    #[test]
    fn invalid_numbers_do_not_overflow() {
        let space = Space { block_bytes: u64::MAX, blocks: u64::MAX, free: 0, available: u64::MAX };
        assert_eq!((space.used(), space.size()), (u64::MAX, u64::MAX));
        assert_eq!(Space { block_bytes: 512, blocks: 1, free: 2, available: 0 }.used(), 0);
    }
}
