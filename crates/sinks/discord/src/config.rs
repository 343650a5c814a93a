use std::time::Duration;

use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError};
use tidegate_chat::{ChatBuilder, ChatSink};
use tidegate_sink::{Registration, Setup, SinkRole};

use crate::Discord;

/// Settings of a Discord sink, as in a configuration file. Requires `webhook_url`.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct DiscordConfig {
    /// The URL of the channel's webhook. With `?thread_id=…`, the messages go to that thread.
    pub webhook_url: Option<Secret>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
}

impl DiscordConfig {
    /// Builds the sink.
    ///
    /// # Errors
    /// If `webhook_url` is missing or invalid, or the time limit is zero.
    pub fn build_sink(self) -> Result<ChatSink<Discord>, SettingError> {
        ChatBuilder::new(Discord, "webhook_url", self.webhook_url)
            .with_timeout(self.timeout)
            .with_http_allowed(self.allow_http)
            .build()
    }
}

/// Returns the registration of `sink = "discord"`.
pub fn registration() -> Registration<DiscordConfig> {
    let sample = "https://discord.com/api/webhooks/{number}/token";
    let setup = Setup::new("webhook_url = {secret}").with_role(SinkRole::Chat).with_secret(
        "URL of the Discord webhook",
        "url",
        sample,
    );
    let is_webhook = |url: &str| url.starts_with("https://discord.com/api/");
    Registration::new("discord", DiscordConfig::build_sink)
        .with_credential("webhook_url", "the URL of a Discord webhook", is_webhook)
        .with_setup(setup)
}
