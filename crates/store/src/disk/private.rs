//! Files and folders that only the user of the process can open, whatever the umask. They contain log lines of private
//! files.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::path::Path;

use super::Directory;

/// Opens a file. Corrects the mode of an existing one, which an earlier version may have created.
pub(super) fn open(options: &mut OpenOptions, directory: &Directory, name: &str) -> io::Result<File> {
    let directory = directory.enter()?;
    #[cfg(unix)]
    {
        use std::fs::Permissions;
        use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
        let file = directory.open(name, options.mode(0o600))?;
        if file.metadata()?.permissions().mode() & 0o077 != 0 {
            // This fails for files of other users, which stay as they are.
            let _ = file.set_permissions(Permissions::from_mode(0o600));
        }
        Ok(file)
    }
    #[cfg(not(unix))]
    directory.open(name, options)
}

/// Creates a folder.
pub(super) fn create_folder(path: &Path) -> io::Result<()> {
    #[cfg_attr(not(unix), allow(unused_mut))]
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(path)
}
