use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError, SettingErrorKind};
use tidegate_sink::{Registration, Setup, SinkRole};

use crate::button_settings::ButtonSettings;
use crate::{SlackConfig, SlackSink, Updates, channel, mention};

/// Returns the registration of `sink = "slack"`. Its settings are those of [`SlackConfig`], `updates`, `channel`, `mention`,
/// `app_token` and `allowed_users`.
pub fn registration() -> Registration<impl DeserializeOwned> {
    let setup = Setup::new("channel_id = {destination}\ntoken = {secret}")
        .with_role(SinkRole::Chat)
        .with_destination("ID of the Slack channel, such as C0123456789")
        .with_secret("Bot token of the Slack app", "token", "xoxb-1")
        .with_shared_secret();
    Registration::new("slack", build)
        .with_credential("token", "the bot token of a Slack app, which starts with xoxb-", |text| {
            text.starts_with("xox")
        })
        .with_credential("webhook_url", "the URL of a Slack webhook", |url| url.starts_with("https://hooks.slack.com/"))
        .with_credential("app_token", "an app-level token of Slack", |text| text.starts_with("xapp-"))
        .with_field(channel::field())
        .with_field(mention::field())
        .with_setup(setup)
}

/// The keys of [`SlackConfig`], and newer ones. A new public field would break programs that create a `SlackConfig`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Keys {
    channel_id: Option<String>,
    channel: Option<String>,
    token: Option<Secret>,
    webhook_url: Option<Secret>,
    app_token: Option<Secret>,
    allowed_users: Option<Vec<String>>,
    updates: Updates,
    endpoint: Option<String>,
    #[serde(deserialize_with = "setting::duration")]
    timeout: Option<Duration>,
    allow_http: bool,
}

fn build(keys: Keys) -> Result<SlackSink, SettingError> {
    let Keys {
        mut channel_id,
        channel,
        token,
        webhook_url,
        app_token,
        allowed_users,
        updates,
        endpoint,
        timeout,
        allow_http,
    } = keys;
    if let (None, Some(channel), Some(_)) = (&channel_id, channel, &token) {
        let message = "`channel_id` is missing; unless `channel` is a fixed name or ID, set it to the default channel, such \
                       as \"#ops\"";
        let missing = || SettingError::new(SettingErrorKind::Missing, "channel_id", message);
        channel_id = Some(channel::as_channel_id(&channel).ok_or_else(missing)?);
    }
    let update_interval = None; // a key of every integration
    let config = SlackConfig { channel_id, token, webhook_url, endpoint, timeout, allow_http, update_interval };
    config.check()?;
    config.sink(updates, ButtonSettings { app_token, allowed_users })
}
