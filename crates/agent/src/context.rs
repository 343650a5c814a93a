//! The environment of the commands: the registry, the output, the configuration file and the user.

use std::sync::Arc;

use tidegate::config::Registry;
use tidegate::sinks::console::{Screen, registration_with_overrides};

use crate::args::PrintArgs;
use crate::location::Location;

/// The environment of a command.
#[derive(Clone)]
pub(crate) struct Context {
    /// All components that a configuration can use.
    pub(crate) registry: Arc<Registry>,
    /// The output of the command, and of the sink `console`.
    pub(crate) screen: Screen,
    pub(crate) file: Location,
}

impl Context {
    /// Creates the environment. The flags in `print` apply to each console integration.
    pub(crate) fn new(registry: Registry, screen: Screen, file: Location, print: PrintArgs) -> Self {
        let console = registration_with_overrides(screen.clone(), move |config| print.apply_to(config));
        Self { registry: Arc::new(registry.with_registration(console)), screen, file }
    }
}

/// Returns the login name of the user, also of one who uses `sudo`.
pub(crate) fn login_name() -> String {
    let names = ["SUDO_USER", "LOGNAME", "USER", "USERNAME"].into_iter().filter_map(|name| std::env::var(name).ok());
    names.into_iter().find(|name| !name.is_empty()).unwrap_or_else(user_id)
}

/// Returns a name such as `user 1000`. A container often sets none of the variables.
fn user_id() -> String {
    #[cfg(unix)]
    return format!("user {}", rustix::process::getuid().as_raw());
    #[cfg(not(unix))]
    String::new()
}
