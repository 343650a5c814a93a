//! The integrations of a first configuration file.

use tidegate::config::Registry;
use tidegate::sink::Setup;

/// Jira Service Management uses the Opsgenie sink with other keys.
const JIRA_NAMES: [&str; 3] = ["jsm", "jira", "jira-service-management"];
const JIRA_SINK: &str = "opsgenie";
const JIRA_KEYS: &str = "flavor = \"jsm\"                      # Jira Service Management\napi_key = {secret}\n";

/// A sink and its destination, such as a channel.
#[derive(Clone)]
pub(super) struct Integration {
    /// The start of its name in the configuration.
    pub(super) service: String,
    pub(super) sink: String,
    pub(super) setup: Setup,
    pub(super) destination: String,
    pub(super) has_reminders: bool,
}

impl Integration {
    /// Returns the integration of a file that has no other.
    pub(super) fn console() -> Self {
        Self {
            service: "console".to_owned(),
            sink: "console".to_owned(),
            setup: Setup::new(""),
            destination: String::new(),
            has_reminders: false,
        }
    }

    /// Returns an integration without a destination; `None` if the registry offers no such sink.
    pub(super) fn find(name: &str, registry: &Registry) -> Option<Self> {
        let Some((sink, setup)) = registry.setups().find(|(sink, _)| sink.eq_ignore_ascii_case(name)) else {
            return JIRA_NAMES.iter().any(|jira| jira.eq_ignore_ascii_case(name)).then(|| Self::jira(registry))?;
        };
        let has_reminders = registry.notifies_people(sink);
        Some(Self {
            service: sink.to_owned(),
            sink: sink.to_owned(),
            setup: setup.clone(),
            destination: String::new(),
            has_reminders,
        })
    }

    fn jira(registry: &Registry) -> Option<Self> {
        let question = "API key of the Jira Service Management integration";
        let setup = Setup::new(JIRA_KEYS).with_secret(question, "key", "00000000-0000-0000-0000-{number}");
        let opsgenie = Self::find(JIRA_SINK, registry)?;
        Some(Self { service: JIRA_NAMES[0].to_owned(), setup: setup.with_role(opsgenie.setup.role), ..opsgenie })
    }

    pub(super) fn is_slack(&self) -> bool {
        self.sink == "slack"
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
    let mut names: Vec<_> = registry.setups().map(|(sink, _)| sink).collect();
    // Jira Service Management comes first, because Opsgenie shuts down.
    if let Some(index) = names.iter().position(|name| *name == JIRA_SINK) {
        names.insert(index, "jsm (Jira Service Management)");
    }
    names.join(", ")
}
