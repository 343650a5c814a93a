//! The name and version of the program. They are global, because messages in all modules contain them.

use std::fmt;
use std::sync::OnceLock;

use tidegate::detect::internal::Invocation;

/// The running program. Displays as its name: `format!("{PROGRAM} check")`.
pub(crate) static PROGRAM: Program = Program(OnceLock::new());

static INVOCATION: OnceLock<Invocation> = OnceLock::new();

pub(crate) struct Program(OnceLock<Settings>);

/// The settings that `main` chooses.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    pub(crate) name: &'static str,
    pub(crate) version: &'static str,
    pub(crate) commit: Option<&'static str>,
    pub(crate) has_steady_issues: bool,
}

impl Program {
    /// Stores the settings. Only the first call has an effect.
    pub(crate) fn set(&self, settings: Settings) {
        self.0.get_or_init(|| settings);
    }

    pub(crate) fn name(&self) -> &'static str {
        self.0.get().map_or("tidegate", |settings| settings.name)
    }

    pub(crate) fn version(&self) -> &'static str {
        self.0.get().map_or(env!("CARGO_PKG_VERSION"), |settings| settings.version)
    }

    pub(crate) fn commit(&self) -> Option<&'static str> {
        self.0.get().and_then(|settings| settings.commit)
    }

    /// Returns a text such as `0.1.1 (85464003)`. It is only for display: agents compare the plain version.
    pub(crate) fn version_with_commit(&self) -> &'static str {
        static TEXT: OnceLock<String> = OnceLock::new();
        let version = self.version();
        let Some(commit) = self.commit() else { return version };
        TEXT.get_or_init(|| format!("{version} ({commit})")).as_str()
    }

    pub(crate) fn has_steady_issues(&self) -> bool {
        self.0.get().is_none_or(|settings| settings.has_steady_issues)
    }
}

/// Stores the form of the commands in all messages of this process. Only the first call has an effect.
pub(crate) fn set_invocation(invocation: Invocation) {
    INVOCATION.get_or_init(|| invocation);
}

pub(crate) fn invocation() -> Invocation {
    INVOCATION.get().cloned().unwrap_or_else(|| Invocation::new(PROGRAM.name(), false, None))
}

/// Returns a command that works as printed, for arguments such as `mute list`.
pub(crate) fn command(arguments: &str) -> String {
    invocation().command(arguments)
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
