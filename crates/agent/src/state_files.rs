//! The files in the state directory, and the access to the small ones. Root follows no links there; see [`Directory`].

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use tidegate::store::disk::Directory;

pub(crate) const DATABASE: &str = "state.redb";
pub(crate) const INTEGRATIONS: &str = "integrations.toml";
/// The summary of the configuration at the last start.
pub(crate) const LAST_START: &str = "last-start.txt";
pub(crate) const SOCKET: &str = "control.sock";
/// The token with which the other accounts of the machine use the status page.
pub(crate) const STATUS_TOKEN: &str = "status-token";

/// All files and subdirectories.
#[cfg(unix)]
pub(crate) const ALL: [&str; 20] = [
    "bulk",
    "database-id",
    "database-id.new",
    "integrations.new",
    "journal",
    "last-start.new",
    "last-tests.json",
    "last-tests.new",
    "lock",
    "outage",
    "peers.json",
    "peers.new",
    "state.log",
    "state.new",
    "status-token.new",
    DATABASE,
    INTEGRATIONS,
    LAST_START,
    SOCKET,
    STATUS_TOKEN,
];

/// Opens a file for reading.
pub(crate) fn open(dir: &Path, name: &str) -> io::Result<File> {
    Directory::new(dir).enter()?.open(name, OpenOptions::new().read(true))
}

pub(crate) fn read(dir: &Path, name: &str) -> io::Result<String> {
    let mut text = String::new();
    open(dir, name)?.read_to_string(&mut text)?;
    Ok(text)
}

/// Replaces a file, which only this user can read. The new contents are durable, and a crash leaves the old or the new ones.
pub(crate) fn replace(dir: &Path, name: &str, text: &[u8]) -> io::Result<()> {
    replace_with(dir, name, |file| file.write_all(text))
}

/// Like [`replace`], with a function that fills the new file.
pub(crate) fn replace_with(dir: &Path, name: &str, write: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
    let dir = Directory::new(dir).enter()?;
    let file = dir.path().join(name);
    let new = file.with_extension("new");
    // A leftover may belong to another user, or be a link.
    let _ = std::fs::remove_file(&new);
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut written = options.open(&new)?;
    write(&mut written)?;
    written.sync_all()?;
    std::fs::rename(new, file)?;
    // Only Unix makes the new name durable with the directory.
    if cfg!(unix) { File::open(dir.path())?.sync_all() } else { Ok(()) }
}

pub(crate) fn remove(dir: &Path, name: &str) -> io::Result<()> {
    std::fs::remove_file(Directory::new(dir).enter()?.path().join(name))
}
