use std::time::Duration;

use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError};
use tidegate_chat::{ChatBuilder, ChatSink};
use tidegate_sink::{Registration, Setup, SinkRole};

use crate::GoogleChat;

/// Settings of a Google Chat sink, as in a configuration file. Requires `webhook_url`.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct GoogleChatConfig {
    /// The URL of the space's webhook.
    pub webhook_url: Option<Secret>,
    /// Whether later messages of an issue are replies to its first one. Default: yes.
    pub threads: Option<bool>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
}

impl GoogleChatConfig {
    /// Builds the sink.
    ///
    /// # Errors
    /// If `webhook_url` is missing or invalid, or the time limit is zero.
    pub fn build_sink(self) -> Result<ChatSink<GoogleChat>, SettingError> {
        ChatBuilder::new(GoogleChat { has_threads: self.threads.unwrap_or(true) }, "webhook_url", self.webhook_url)
            .with_timeout(self.timeout)
            .with_http_allowed(self.allow_http)
            .build()
    }
}

/// Returns the registration of `sink = "google-chat"`.
pub fn registration() -> Registration<GoogleChatConfig> {
    let sample = "https://chat.googleapis.com/v1/spaces/{number}/messages?key=key&token=token";
    let setup = Setup::new("webhook_url = {secret}").with_role(SinkRole::Chat).with_secret(
        "URL of the Google Chat webhook",
        "url",
        sample,
    );
    let is_webhook = |url: &str| url.starts_with("https://chat.googleapis.com/");
    Registration::new("google-chat", GoogleChatConfig::build_sink)
        .with_credential("webhook_url", "the URL of a Google Chat webhook", is_webhook)
        .with_setup(setup)
}
