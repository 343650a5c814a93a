//! The lookups of root. Each check is made on an open file, so that nobody can replace that afterwards.

use std::ffi::OsStr;
use std::fs::{File, Metadata, OpenOptions};
use std::io;
use std::os::fd::{AsFd, AsRawFd as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, Mode, OFlags, openat, readlinkat};
use rustix::io::Errno;
use rustix::process::{geteuid, getuid};

use super::{Directory, Entered, Pinned};

/// The most links in a row, as in the kernel.
const MAX_LINKS: usize = 40;

/// Returns `None` if this process is not root, or if only root can change the directory.
pub(super) fn enter(directory: &Directory) -> io::Result<Option<Entered>> {
    // Root can have taken the rights of a user for a while.
    if !getuid().is_root() && !geteuid().is_root() {
        return Ok(None);
    }
    let (mut file, is_replaceable) = find_base(&directory.base)?;
    let (mut name, mut is_shared) = (directory.base.clone(), is_writable_by_others(&file.metadata()?));
    for child in &directory.names {
        name.push(child);
        file = find(&file, child.as_ref(), if is_shared { OFlags::NOFOLLOW } else { OFlags::empty() })?;
        let found = file.metadata()?;
        if found.is_symlink() {
            return Err(refusal(&name, "is a link"));
        }
        is_shared |= is_writable_by_others(&found);
    }
    Ok((is_shared || is_replaceable).then(|| Entered { directory: pinned(file), is_shared, name }))
}

/// Finds the first directory. It can be a link, but one that a user controls must lead to a directory of that user.
///
/// Also returns whether another user can replace it.
fn find_base(base: &Path) -> io::Result<(File, bool)> {
    let (mut path, mut is_replaceable, mut link_owners) = (Path::new(".").join(base), false, Vec::new());
    for _ in 0..MAX_LINKS {
        // With a final slash, the system would follow the link.
        path = path.components().collect::<PathBuf>();
        let parent = path.parent().filter(|parent| *parent != "").unwrap_or(&path);
        let has_shared_parent = is_writable_by_others(&parent.metadata()?);
        is_replaceable |= has_shared_parent;
        let file = find(CWD, &path, OFlags::NOFOLLOW)?;
        let found = file.metadata()?;
        if !found.is_symlink() {
            if link_owners.iter().any(|owner| *owner != found.uid()) {
                let base = base.display();
                return Err(io::Error::other(format!(
                    "{base} is a user's link to the directory of someone else, which root does not follow; use the path of \
                     that directory"
                )));
            }
            return Ok((file, is_replaceable));
        }
        if has_shared_parent && found.uid() != 0 {
            link_owners.push(found.uid());
        }
        path = parent.join(OsStr::from_bytes(readlinkat(&file, "", Vec::new())?.as_bytes()));
    }
    Err(Errno::LOOP.into())
}

pub(super) fn open(directory: &Entered, name: &str, options: &OpenOptions) -> io::Result<File> {
    // Opening a named pipe would block.
    let flags = OFlags::NOFOLLOW | OFlags::NONBLOCK;
    let file = match options.clone().custom_flags(flags.bits().cast_signed()).open(directory.path().join(name)) {
        Err(error) if Errno::from_io_error(&error) == Some(Errno::LOOP) => {
            return Err(refusal(&directory.name.join(name), "is a link"));
        }
        file => file?,
    };
    if !check(directory, name, &file)?.is_file() {
        return Err(refusal(&directory.name.join(name), "is not a regular file"));
    }
    Ok(file)
}

pub(super) fn pin(directory: &Entered, name: &str) -> io::Result<Pinned> {
    let file = find(CWD, &directory.path().join(name), OFlags::NOFOLLOW)?;
    check(directory, name, &file)?;
    Ok(pinned(file))
}

/// Checks that `name` is the only name of an open file.
fn check(directory: &Entered, name: &str, file: &File) -> io::Result<Metadata> {
    // The count of the open file alone would be 1 if the user has deleted this name again.
    let (opened, named) = (file.metadata()?, directory.path().join(name).symlink_metadata()?);
    let problem = if opened.is_symlink() {
        "is a link"
    } else if (opened.dev(), opened.ino()) != (named.dev(), named.ino()) {
        "was replaced just now"
    } else if !opened.is_dir() && named.nlink() > 1 {
        "has a second name (a hard link)"
    } else {
        return Ok(opened);
    };
    Err(refusal(&directory.name.join(name), problem))
}

/// Opens a file only to refer to it.
fn find(directory: impl AsFd, path: &Path, flags: OFlags) -> io::Result<File> {
    Ok(openat(directory, path, flags | OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?.into())
}

fn pinned(file: File) -> Pinned {
    Pinned { path: format!("/proc/self/fd/{}", file.as_raw_fd()).into(), _file: Some(file) }
}

fn is_writable_by_others(directory: &Metadata) -> bool {
    directory.uid() != 0 || directory.mode() & 0o022 != 0
}

fn refusal(path: &Path, problem: &str) -> io::Error {
    io::Error::other(format!(
        "{} {problem}, and another user can write its directory, so root does not open it; remove it, or replace it by a copy",
        path.display()
    ))
}
