use std::time::Duration;

use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError, SettingErrorKind};
use tidegate_chat::{ChatBuilder, ChatSink};
use tidegate_sink::{Registration, Setup, SinkRole};

use crate::Ntfy;

const PUBLIC_SERVER: &str = "https://ntfy.sh";
const TOPIC: &str = "1 to 64 letters, digits, `-` and `_`";

/// Settings of an ntfy sink, as in a configuration file. Requires `topic`.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct NtfyConfig {
    /// The address of the server, without the topic. Default: `https://ntfy.sh`.
    pub url: Option<String>,
    /// The topic: 1 to 64 letters, digits, `-` and `_`.
    pub topic: Option<String>,
    /// An access token, if the topic is protected.
    pub token: Option<Secret>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
}

impl NtfyConfig {
    /// Builds the sink.
    ///
    /// # Errors
    /// If `topic` is missing, `topic` or `url` is invalid, or the time limit is zero.
    pub fn build_sink(self) -> Result<ChatSink<Ntfy>, SettingError> {
        let topic = check_topic(self.topic)?;
        let url = Secret::literal(self.url.as_deref().unwrap_or(PUBLIC_SERVER));
        ChatBuilder::new(Ntfy { topic: topic.clone() }, "url", Some(url))
            .with_token("token", self.token)
            .with_channel(topic)
            .with_timeout(self.timeout)
            .with_http_allowed(self.allow_http)
            .build()
    }
}

/// Returns the registration of `sink = "ntfy"`.
pub fn registration() -> Registration<NtfyConfig> {
    let setup = Setup::new("topic = {destination}")
        .with_role(SinkRole::Chat)
        .with_destination("Topic on ntfy.sh; anyone who guesses it can read the alerts")
        .with_private_destination();
    Registration::new("ntfy", NtfyConfig::build_sink)
        .with_credential("token", "an access token of ntfy, which starts with tk_", |text| text.starts_with("tk_"))
        .with_setup(setup)
}

/// The errors do not quote the topic, because it is the only protection on a public server.
fn check_topic(topic: Option<String>) -> Result<String, SettingError> {
    let Some(topic) = topic.filter(|topic| !topic.is_empty()) else {
        let message = format!("`topic` is missing; set it to a name of {TOPIC}");
        return Err(SettingError::new(SettingErrorKind::Missing, "topic", message));
    };
    let found = match topic.chars().find(|letter| !letter.is_ascii_alphanumeric() && !matches!(letter, '-' | '_')) {
        Some(letter) => format!("contains {letter:?}"),
        None if topic.len() > 64 => format!("has {} characters", topic.len()),
        None => return Ok(topic),
    };
    Err(SettingError::new(SettingErrorKind::Invalid, "topic", format!("`topic` {found}; it must have {TOPIC}")))
}
