//! Shortcuts for a program with a configuration file.

use tidegate::config::Registry;

/// Returns the standard registry with `sink = "board"` added.
pub fn registry() -> Registry {
    register(Registry::standard())
}

/// Adds `sink = "board"` to a registry.
pub fn register(registry: Registry) -> Registry {
    registry.with_registration(crate::programs::custom_sink::registration())
}
