//! The systemd service that the package installs.

use std::env::var_os;
use std::io::{ErrorKind, IsTerminal as _, stderr};
use std::path::Path;

/// The configuration directory. Only root and the service can enter it.
pub(crate) const DIRECTORY: &str = "/etc/tidegate";
/// The configuration file.
pub(crate) const FILE: &str = "/etc/tidegate/tidegate.toml";
/// The user and the group.
pub(crate) const USER: &str = "tidegate";

/// Returns whether this machine has the configuration file, or a directory that hides it from this user.
pub(crate) fn is_installed() -> bool {
    Path::new(FILE).metadata().map_or_else(|error| error.kind() == ErrorKind::PermissionDenied, |_| true)
}

/// Returns whether `path` leads to the configuration file.
pub(crate) fn is_file(path: &Path) -> bool {
    let real = |path: &Path| path.canonicalize().ok();
    path == Path::new(FILE) || real(path).is_some_and(|path| Some(path) == real(FILE.as_ref()))
}

/// The program that has started this process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Starter {
    /// systemd, as a service of the machine.
    System,
    /// systemd, as a service of one user.
    UserSession,
    /// A container runtime.
    Container,
    /// A shell, or any other program.
    Other,
}

impl Starter {
    pub(crate) fn of_process() -> Self {
        let own_id = std::process::id();
        // The children of a service inherit its variables, such as the shells of a terminal program or a CI runner.
        let is_inherited =
            stderr().is_terminal() || var_os("SYSTEMD_EXEC_PID").is_some_and(|id| id != *own_id.to_string());
        let is_unit = var_os("INVOCATION_ID").is_some() && !is_inherited;
        match (is_unit, var_os("MANAGERPID")) {
            (true, None) => Self::System,
            (true, Some(_)) => Self::UserSession,
            (false, _) if own_id == 1 || is_child_of_container_init() => Self::Container,
            (false, _) => Self::Other,
        }
    }
}

/// Returns whether the parent is the first process and is not systemd, as with `docker run --init`.
fn is_child_of_container_init() -> bool {
    #[cfg(unix)]
    return std::os::unix::process::parent_id() == 1 && !Path::new("/run/systemd/system").exists();
    #[cfg(not(unix))]
    false
}
