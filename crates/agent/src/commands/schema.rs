//! `tidegate schema`: prints the JSON Schema of the configuration file.

use tidegate::config::Registry;

pub(crate) fn run(registry: &Registry) -> String {
    format!("{:#}", registry.schema())
}
