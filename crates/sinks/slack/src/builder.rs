use std::time::Duration;

use tidegate_base::Secret;
use tidegate_base::setting::SettingError;
use tidegate_http::{HasBuilder, HttpSink, HttpTransport};

use crate::{Paced, Slack, SlackConfig, Updates};

/// A Slack sink with a network connection.
pub type SlackSink = HttpSink<Slack, Paced<HttpTransport>>;

/// Builds a Slack sink in code, from a [`SlackConfig`]. Defaults are listed there.
#[derive(Debug, Clone)]
pub struct SlackBuilder {
    config: SlackConfig,
}

impl HasBuilder for Slack {
    type Builder = SlackBuilder;

    fn sink_builder() -> SlackBuilder {
        SlackBuilder { config: SlackConfig::default() }
    }
}

impl SlackBuilder {
    /// Replaces the settings. Those of the buttons and of the updates stay, unless `config` sets them.
    pub fn with_config(self, config: SlackConfig) -> Self {
        let app_token = config.app_token.or(self.config.app_token);
        let allowed_users = config.allowed_users.or(self.config.allowed_users);
        let updates = if config.updates == Updates::default() { self.config.updates } else { config.updates };
        Self { config: SlackConfig { app_token, allowed_users, updates, ..config } }
    }

    /// Sets the bot token, to post and edit messages. It needs a [channel](Self::with_channel).
    pub fn with_token(mut self, token: Secret) -> Self {
        self.config.token = Some(token);
        self
    }

    /// Adds buttons to the messages of open issues. `token` is an app-level token with the scope `connections:write`, of
    /// the same app as the [bot token](Self::with_token).
    pub fn with_app_token(mut self, token: Secret) -> Self {
        self.config.app_token = Some(token);
        self
    }

    /// Limits the buttons to these member IDs, such as `U0123456789`. By default, everyone who sees a message may click.
    pub fn with_allowed_users(mut self, users: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.config.allowed_users = Some(users.into_iter().map(Into::into).collect());
        self
    }

    /// Sets the URL of an incoming webhook, instead of a token. Each change is then a new message.
    pub fn with_webhook_url(mut self, url: Secret) -> Self {
        (self.config.webhook_url, self.config.endpoint) = (Some(url), None);
        self
    }

    /// Sets the channel's ID, or its name with `#`.
    ///
    /// For a webhook it only names the destination; without it, tidegate cannot distinguish two webhooks and does not
    /// notice a change from one to the other.
    pub fn with_channel(mut self, id: impl Into<String>) -> Self {
        self.config.channel_id = Some(id.into());
        self
    }

    /// Sets the base URL of Slack's API, such as `https://slack-gov.com/api`, a proxy or a mock. Webhooks ignore
    /// it.
    pub fn with_endpoint(mut self, endpoint: impl Into<String>) -> Self {
        self.config.endpoint = self.config.webhook_url.is_none().then(|| endpoint.into());
        self
    }

    /// Sets the time limit of a request.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.config.timeout = Some(timeout);
        self
    }

    /// Sets how updates of an issue are shown. A webhook cannot show them in a thread.
    pub fn with_updates(mut self, updates: Updates) -> Self {
        self.config.updates = updates;
        self
    }

    /// Sets the shortest time between two updates of one issue.
    pub fn with_update_interval(mut self, interval: Duration) -> Self {
        self.config.update_interval = Some(interval);
        self
    }

    /// Allows plain HTTP to other machines. Anyone on the network path can then read the token.
    pub fn with_http_allowed(mut self) -> Self {
        self.config.allow_http = true;
        self
    }

    /// Builds the dialect only, for a custom transport. The transport must accept responses of several MiB, and keep
    /// Slack's rate limits with [`Paced`]. The listener for the buttons does not use it.
    ///
    /// # Errors
    /// If the channel is neither an ID nor a name with `#`, a webhook should reply in threads or have buttons, or the
    /// allowed users are not member IDs.
    pub fn build_dialect(self) -> Result<Slack, SettingError> {
        self.config.checked()?.dialect()
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`build_dialect`](Self::build_dialect), if a required setting is missing,
    /// and if the address is invalid or the time limit is zero.
    pub fn build(self) -> Result<SlackSink, SettingError> {
        self.config.build_sink()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_configuration_keeps_the_buttons_and_their_users() {
        let builder = SlackSink::builder()
            .with_app_token(Secret::literal("a"))
            .with_allowed_users(["U1"])
            .with_updates(Updates::Thread);
        let config = SlackConfig { token: Some(Secret::literal("b")), ..SlackConfig::default() };
        assert_eq!(builder.clone().with_config(config).config, builder.with_token(Secret::literal("b")).config);
    }
}
