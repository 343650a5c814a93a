//! The entry point.

use std::process::ExitCode;

use tidegate::config::Registry;
use tokio::runtime::{Builder, Handle};

use crate::args::Args;
use crate::program::{PROGRAM, Settings};
use crate::{commands, limits};

/// The tidegate agent with the sinks, sources and detectors of a registry.
#[derive(Debug)]
pub struct Agent {
    settings: Settings,
    registry: Registry,
}

impl Agent {
    /// Creates an agent. `name` is the command that users type; help and hints show it, and `--version` adds `version`.
    ///
    /// The agent registers the sink `console` itself, because that shares the terminal with the agent's messages.
    pub fn new(name: &'static str, version: &'static str, registry: Registry) -> Self {
        Self { settings: Settings { name, version, commit: None, has_steady_issues: true }, registry }
    }

    /// Sets the commit that `--version` and `status` show after the version. An empty text shows none.
    pub fn with_commit(mut self, commit: &'static str) -> Self {
        self.settings.commit = (!commit.is_empty()).then_some(commit);
        self
    }

    /// Turns off the damping of issues, for tests that open many in a short time.
    #[doc(hidden)]
    pub fn without_steady_issues(mut self) -> Self {
        self.settings.has_steady_issues = false;
        self
    }

    /// Runs the command in the arguments of the process, and returns its exit code.
    ///
    /// Call it once, from a `main` that is not async: it starts its own Tokio runtime. It also handles signals, raises
    /// the limit of open files, and installs a `tracing` subscriber unless the program has one. After invalid
    /// arguments, `--help` and `--version`, it exits the process.
    #[must_use = "return the exit code from `main`"]
    pub fn run(self) -> ExitCode {
        PROGRAM.set(self.settings);
        if Handle::try_current().is_ok() {
            eprintln!("{PROGRAM}: `Agent::run` was called in a Tokio runtime; call it from a `main` that is not async");
            return ExitCode::FAILURE;
        }
        let args = Args::from_process();
        limits::raise_open_files();
        let runtime = match Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime,
            Err(error) => {
                eprintln!("{PROGRAM}: cannot start: {error}");
                return ExitCode::FAILURE;
            }
        };
        let code = runtime.block_on(commands::run(args.command, self.registry));
        // Does not wait for threads that are blocked by an unresponsive volume.
        runtime.shutdown_background();
        code
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn fails_without_a_panic_in_a_runtime() {
        assert_eq!(Agent::new("tidegate", "1.0.0", Registry::new()).run(), ExitCode::FAILURE);
    }
}
