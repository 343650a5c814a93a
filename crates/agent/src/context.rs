//! The registry and the output that all commands share.

use std::sync::Arc;

use tidegate::config::Registry;
use tidegate::sinks::console::Screen;

/// The environment of a command.
#[derive(Clone)]
pub(crate) struct Context {
    /// All components that a configuration can use.
    pub(crate) registry: Arc<Registry>,
    /// The output of the command, and of the sink `console`.
    pub(crate) screen: Screen,
}

impl Context {
    pub(crate) fn new(registry: Registry, screen: Screen) -> Self {
        Self { registry: Arc::new(registry.with_console(screen.clone())), screen }
    }
}
