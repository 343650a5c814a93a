//! The name and version of the program. They are global, because messages in all modules contain them.

use std::fmt;
use std::sync::OnceLock;

/// The running program. Displays as its name: `format!("{PROGRAM} check")`.
pub(crate) static PROGRAM: Program = Program(OnceLock::new());

pub(crate) struct Program(OnceLock<Settings>);

/// The settings that `main` chooses.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    pub(crate) name: &'static str,
    pub(crate) version: &'static str,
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

    pub(crate) fn has_steady_issues(&self) -> bool {
        self.0.get().is_none_or(|settings| settings.has_steady_issues)
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
