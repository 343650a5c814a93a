use serde::Deserialize;

use crate::{Colour, Console, Screen};

/// Settings of a console sink, as in a configuration file.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct ConsoleConfig {
    /// The format of events. Default: text.
    pub format: Format,
    /// When to colour text. Default: on a terminal.
    #[serde(alias = "colour")]
    pub color: Colour,
}

/// The format of events.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Format {
    /// Text for people.
    #[default]
    Text,
    /// JSON lines for programs.
    Json,
}

impl ConsoleConfig {
    /// Builds a sink that prints to `screen`.
    pub fn build_sink(self, screen: Screen) -> Console {
        let console = Console::new(screen).with_colour(self.color);
        match self.format {
            Format::Text => console,
            Format::Json => console.with_json(),
        }
    }
}
