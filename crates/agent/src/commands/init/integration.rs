//! The integrations of a first configuration file.

use tidegate::config::Registry;
use tidegate::sink::Setup;

/// A sink and its destination, such as a channel.
#[derive(Clone)]
pub(super) struct Integration {
    pub(super) sink: String,
    pub(super) setup: Setup,
    pub(super) destination: String,
    pub(super) has_reminders: bool,
}

impl Integration {
    /// Returns the integration of a file that has no other.
    pub(super) fn console() -> Self {
        Self { sink: "console".to_owned(), setup: Setup::new(""), destination: String::new(), has_reminders: false }
    }

    /// Returns an integration without a destination; `None` if the registry offers no such sink.
    pub(super) fn find(name: &str, registry: &Registry) -> Option<Self> {
        let (sink, setup) = registry.setups().find(|(sink, _)| sink.eq_ignore_ascii_case(name))?;
        let has_reminders = registry.notifies_people(sink);
        Some(Self { sink: sink.to_owned(), setup: setup.clone(), destination: String::new(), has_reminders })
    }

    pub(super) fn is_pager(&self) -> bool {
        matches!(self.sink.as_str(), "pagerduty" | "opsgenie")
    }

    /// Returns whether people read its messages. A custom sink may only archive them.
    pub(super) fn is_chat(&self) -> bool {
        matches!(self.sink.as_str(), "slack" | "discord" | "teams" | "google-chat" | "telegram" | "ntfy" | "email")
    }

    /// Parses a value of `--integration`.
    pub(super) fn parse(text: &str, registry: &Registry) -> Result<Self, String> {
        let (name, destination) = text.split_once('=').unwrap_or((text, ""));
        let Some(integration) = Self::find(name, registry) else {
            return Err(format!("unknown sink {name:?} in --integration; the sinks are {}", sink_names(registry)));
        };
        if integration.setup.destination.is_none() && !destination.is_empty() {
            eprintln!(
                "warning: {} has no destination in --integration; the value after = is ignored",
                integration.sink
            );
        }
        Ok(Self { destination: destination.to_owned(), ..integration })
    }
}

/// Returns the names of the sinks that `init` offers, separated by commas.
pub(super) fn sink_names(registry: &Registry) -> String {
    registry.setups().map(|(sink, _)| sink).collect::<Vec<_>>().join(", ")
}
