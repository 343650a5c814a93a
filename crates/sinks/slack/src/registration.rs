use tidegate_sink::{Registration, Setup, SinkRole};

use crate::{SlackConfig, channel, mention};

/// Returns the registration of `sink = "slack"`.
pub fn registration() -> Registration<SlackConfig> {
    let setup = Setup::new("channel_id = {destination}\ntoken = {secret}")
        .with_role(SinkRole::Chat)
        .with_destination("ID of the Slack channel, such as C0123456789")
        .with_secret("Bot token of the Slack app", "token", "xoxb-1")
        .with_shared_secret();
    Registration::new("slack", SlackConfig::build_sink)
        .with_credential("token", "the bot token of a Slack app, which starts with xoxb-", |text| {
            text.starts_with("xox")
        })
        .with_credential("webhook_url", "the URL of a Slack webhook", |url| url.starts_with("https://hooks.slack.com/"))
        .with_credential("app_token", "an app-level token of Slack", |text| text.starts_with("xapp-"))
        .with_field(channel::field())
        .with_field(mention::field())
        .with_setup(setup)
}
