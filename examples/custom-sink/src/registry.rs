//! Shortcuts for a program with a configuration file.

use tidegate::config::Registry;

/// Returns the standard registry with `sink = "pager"` added.
pub fn registry() -> Registry {
    register(Registry::standard())
}

/// Adds `sink = "pager"` to a registry.
pub fn register(registry: Registry) -> Registry {
    registry.with_registration(crate::registration())
}
