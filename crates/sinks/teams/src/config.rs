use std::time::Duration;

use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError};
use tidegate_chat::{ChatBuilder, ChatSink};
use tidegate_sink::{Registration, Setup, SinkRole};

use crate::Teams;

/// The sink sends only three cards a minute. With more new issues, its queue would grow.
const STORM_LIMIT: u16 = 3;

/// Settings of a Microsoft Teams sink, as in a configuration file. Requires `webhook_url`.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct TeamsConfig {
    /// The URL of the workflow's webhook.
    pub webhook_url: Option<Secret>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
}

impl TeamsConfig {
    /// Builds the sink.
    ///
    /// # Errors
    /// If `webhook_url` is missing or invalid, or the time limit is zero.
    pub fn build_sink(self) -> Result<ChatSink<Teams>, SettingError> {
        ChatBuilder::new(Teams, "webhook_url", self.webhook_url)
            .with_timeout(self.timeout)
            .with_http_allowed(self.allow_http)
            .build()
    }
}

/// Returns the registration of `sink = "teams"`.
pub fn registration() -> Registration<TeamsConfig> {
    let sample = "https://teams.example/workflows/{number}/triggers/manual/paths/invoke?sig=signature";
    let setup = Setup::new("webhook_url = {secret}").with_role(SinkRole::Chat).with_secret(
        "URL of the Teams workflow",
        "url",
        sample,
    );
    // Microsoft has changed the host before.
    let is_workflow = |url: &str| url.starts_with("https://") && url.contains("/triggers/manual/paths/invoke");
    Registration::new("teams", TeamsConfig::build_sink)
        .with_storm_limit(STORM_LIMIT)
        .with_credential("webhook_url", "the URL of a Teams workflow", is_workflow)
        .with_setup(setup)
}
