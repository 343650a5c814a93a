use std::time::Duration;

use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError, SettingErrorKind};
use tidegate_event::EventKind;
use tidegate_http::{HttpSink, HttpTransport};
use tidegate_sink::{Profile, Rate};

use crate::channel::{Channel, as_channel_id};
use crate::dialect::Target;
use crate::{Paced, Slack, SlackSink};

pub(crate) const ENDPOINT: &str = "https://slack.com/api";
/// Slack notifies nobody of an edit, but counts it against the app's rate limit.
const UPDATE_INTERVAL: Duration = Duration::from_mins(5);
const TIMEOUT: Duration = Duration::from_secs(15);
/// The largest response accepted, in bytes. `conversations.history` returns the full text of up to 50 messages.
const RESPONSE_LIMIT: usize = 8 * 1024 * 1024;
/// Slack accepts about 50 edits a minute, and one post a second with short bursts. This rate allows 48 deliveries in any
/// minute, bursts included. [`Paced`] applies the same limit to further requests of a delivery.
const CALLS: (u32, Duration) = (3, Duration::from_secs(4));
const CONCURRENCY: usize = 4;

/// Settings of a Slack sink, as in a configuration file. Requires either `channel_id` and `token`, or `webhook_url`.
///
/// Only `tidegate::config` reads `mention`, a template in `channel`, and the integration's keys, such as `source` and
/// `min_severity`. Any other deserializer ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct SlackConfig {
    /// The ID of the channel, such as `C0123456789`, shown at the end of the channel's details, or its name, such as
    /// `#ops`. With a `webhook_url` it only names the destination.
    pub channel_id: Option<String>,
    /// The default of `channel_id` for a bot: a fixed name or ID. In a configuration file, it can also be a template that
    /// selects the channel of each issue.
    pub channel: Option<String>,
    /// The bot token of the app, `xoxb-…`.
    pub token: Option<Secret>,
    /// The URL of an incoming webhook, instead of a token.
    pub webhook_url: Option<Secret>,
    /// An app-level token of the same app, `xapp-…`, with the scope `connections:write`. It adds buttons to the messages
    /// of open issues. Default: none.
    pub app_token: Option<Secret>,
    /// The member IDs that may use the buttons, such as `U0123456789`. Default: everyone who sees a message.
    pub allowed_users: Option<Vec<String>>,
    /// The way to show updates of an issue. Default: `edit`.
    pub updates: Updates,
    /// The base URL of Slack's API. Default: `https://slack.com/api`.
    pub endpoint: Option<String>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
    /// The shortest time between two updates of one issue. Default: 5 min. In a configuration file this is a key of the
    /// integration, for every sink.
    #[serde(skip)]
    pub update_interval: Option<Duration>,
}

/// How updates of an issue are shown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Updates {
    /// The message is edited. Slack notifies nobody, unless the issue gets worse.
    #[default]
    Edit,
    /// The message is edited, and a reply in its thread notifies everyone who follows the thread.
    Thread,
}

impl SlackConfig {
    /// Returns the settings with the default of `channel_id`, if the required ones are set.
    pub(crate) fn checked(mut self) -> Result<Self, SettingError> {
        if let (None, Some(channel), Some(_)) = (&self.channel_id, &self.channel, &self.token) {
            let message = "`channel_id` is missing; unless `channel` is a fixed name or ID, set it to the default channel, such \
                           as \"#ops\"";
            let missing = || SettingError::new(SettingErrorKind::Missing, "channel_id", message);
            self.channel_id = Some(as_channel_id(channel).ok_or_else(missing)?);
        }
        self.check_required()?;
        Ok(self)
    }

    fn check_required(&self) -> Result<(), SettingError> {
        let error = |kind, key, message: &str| Err(SettingError::new(kind, key, message));
        match (&self.channel_id, &self.token, &self.webhook_url) {
            (_, Some(_), Some(_)) => error(
                SettingErrorKind::Conflict,
                "webhook_url",
                "`token` and `webhook_url` are both set; keep one of them",
            ),
            (None, None, None) => error(
                SettingErrorKind::Missing,
                "channel_id",
                "`channel_id` and `token` are missing; set both, or `webhook_url` instead",
            ),
            (None, Some(_), None) => error(
                SettingErrorKind::Missing,
                "channel_id",
                "`channel_id` is missing; set it, such as \"C0123456789\"",
            ),
            (Some(_), None, None) => error(
                SettingErrorKind::Missing,
                "token",
                "`token` is missing; set it, such as { env = \"SLACK_TOKEN\" }, or a `webhook_url`",
            ),
            (_, None, Some(_)) if self.endpoint.is_some() => error(
                SettingErrorKind::Conflict,
                "endpoint",
                "`endpoint` cannot be combined with `webhook_url`, which is the full address",
            ),
            _ => Ok(()),
        }
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`SlackBuilder::build`](crate::SlackBuilder::build).
    pub fn build_sink(self) -> Result<SlackSink, SettingError> {
        let config = self.checked()?;
        let transport = config.transport()?;
        config.check_address(&transport)?;
        Ok(HttpSink::new(config.dialect()?, Paced::new(transport)))
    }

    pub(crate) fn endpoint(&self) -> &str {
        self.endpoint.as_deref().unwrap_or(ENDPOINT)
    }

    pub(crate) fn dialect(self) -> Result<Slack, SettingError> {
        self.check_buttons()?;
        let listener = self.listener()?;
        let channel = self.channel_id.clone().map(Channel::new).transpose()?;
        let destination = match (&self.channel_id, &self.webhook_url) {
            (Some(channel), Some(_)) => format!("slack-webhook:{channel}"),
            (Some(channel), None) => format!("slack:{channel}"),
            (None, _) => "slack-webhook".to_owned(),
        };
        let profile = Profile::new(destination)
            .with_kinds([EventKind::Issue, EventKind::Notification].into())
            .with_concurrency(CONCURRENCY)
            .with_rate(Rate::new(CALLS.0, CALLS.1))
            .with_update_interval(self.update_interval.unwrap_or(UPDATE_INTERVAL));
        let profile = match &self.webhook_url {
            Some(url) => profile.with_secret_address(&webhook_path(url)).without_edits(),
            None => profile.with_credentials(&self.token).with_mute_notes().with_portable_receipts(),
        };
        let endpoint = self.endpoint().to_owned();
        let target = match (channel, self.token, self.webhook_url) {
            (_, _, Some(_)) if self.updates == Updates::Thread => {
                let message = "`updates` is \"thread\", but a webhook cannot reply in threads; set `channel_id` and `token` \
                               instead of `webhook_url`";
                return Err(SettingError::new(SettingErrorKind::Conflict, "updates", message));
            }
            (_, _, Some(url)) => Target::Webhook { url },
            (Some(channel), Some(token), None) => Target::Bot { channel, token, endpoint, updates: self.updates },
            _ => return Err(SettingError::new(SettingErrorKind::Missing, "token", "`token` is missing")),
        };
        Ok(Slack::new(profile, target, listener))
    }

    pub(crate) fn transport(&self) -> Result<HttpTransport, SettingError> {
        let builder = HttpTransport::builder().with_answer_limit(RESPONSE_LIMIT);
        builder.build_for_sink(self.timeout.unwrap_or(TIMEOUT), self.allow_http)
    }

    /// Checks the address. A webhook URL that cannot be read yet is reported at its first use.
    fn check_address(&self, transport: &HttpTransport) -> Result<(), SettingError> {
        let (key, checked) = match &self.webhook_url {
            None => ("endpoint", transport.check_endpoint(self.endpoint(), "/chat.postMessage")),
            Some(url) => match url.reveal() {
                Ok(url) => ("webhook_url", transport.check(&url)),
                Err(_) => return Ok(()),
            },
        };
        checked.map_err(|source| source.for_address(key))
    }
}

/// Returns the part of its URL that identifies a webhook. It is empty if the URL is unreadable.
fn webhook_path(url: &Secret) -> Secret {
    let url = url.reveal().ok().and_then(|url| url.parse::<http::Uri>().ok());
    Secret::literal(url.as_ref().and_then(http::Uri::path_and_query).map_or("", |path| path.as_str()))
}

#[cfg(test)]
mod tests {
    use tidegate_sink::Sink as _;

    use super::*;

    fn bot() -> SlackConfig {
        SlackConfig {
            channel_id: Some("C0123456789".to_owned()),
            token: Some(Secret::literal("xoxb-1")),
            ..SlackConfig::default()
        }
    }

    fn webhook(url: &str) -> SlackConfig {
        SlackConfig { webhook_url: Some(Secret::literal(url)), ..SlackConfig::default() }
    }

    fn error(config: SlackConfig) -> (SettingErrorKind, &'static str) {
        let error = config.build_sink().expect_err("an invalid setting");
        assert!(!format!("{error} {error:?}").contains("s3cret"), "{error:?}");
        (error.kind(), error.key())
    }

    #[test]
    fn requires_either_a_bot_or_a_webhook() {
        let hook = "https://hooks.slack.com/services/T/B/s3cret";
        assert!(bot().build_sink().is_ok() && webhook(hook).build_sink().is_ok());
        assert!(SlackConfig { channel_id: Some("C1".to_owned()), ..webhook(hook) }.build_sink().is_ok());
        assert_eq!(error(SlackConfig::default()), (SettingErrorKind::Missing, "channel_id"));
        assert_eq!(error(SlackConfig { channel_id: None, ..bot() }), (SettingErrorKind::Missing, "channel_id"));
        assert_eq!(error(SlackConfig { token: None, ..bot() }), (SettingErrorKind::Missing, "token"));
        let both = SlackConfig { webhook_url: Some(Secret::literal(hook)), ..bot() };
        assert_eq!(error(both), (SettingErrorKind::Conflict, "webhook_url"));
        let endpoint = Some("https://slack-gov.com/api".to_owned());
        assert_eq!(error(SlackConfig { endpoint, ..webhook(hook) }), (SettingErrorKind::Conflict, "endpoint"));
    }

    #[test]
    fn any_deserializer_reads_the_channel_and_the_buttons() {
        let json =
            r##"{ "channel": "#ops", "token": "xoxb-1", "app_token": "xapp-1", "allowed_users": ["U0123456789"] }"##;
        let sink = serde_json::from_str::<SlackConfig>(json).expect("settings").build_sink().expect("a sink");
        assert_eq!(&**sink.profile().destination(), "slack:#ops");
        assert!(sink.listener().is_some());
    }

    #[test]
    fn rejects_invalid_values() {
        for channel in ["", "#", "#a b", "#a,#b", "ops", "C01 23", "0123", "C0é"] {
            let config = SlackConfig { channel_id: Some(channel.to_owned()), ..bot() };
            assert_eq!(error(config), (SettingErrorKind::Invalid, "channel_id"), "{channel}");
        }
        for endpoint in ["", "slack.com/api", "ftp://slack.com", "https://", "/api", "http://slack.com/api"] {
            let config = SlackConfig { endpoint: Some(endpoint.to_owned()), ..bot() };
            assert_eq!(error(config), (SettingErrorKind::Invalid, "endpoint"), "{endpoint}");
        }
        assert_eq!(error(webhook("s3cret")), (SettingErrorKind::Invalid, "webhook_url"));
        let config = SlackConfig { timeout: Some(Duration::ZERO), ..bot() };
        assert_eq!(error(config), (SettingErrorKind::Invalid, "timeout"));
        let allowed = SlackSink::builder().with_config(bot()).with_endpoint("http://slack.com/api").with_http_allowed();
        assert!(allowed.build().is_ok());
    }

    #[test]
    fn profile_has_the_documented_limits() {
        let sink = bot().build_sink().expect("a sink");
        let profile = sink.profile();
        assert_eq!((profile.update_interval(), profile.concurrency(), profile.batch()), (UPDATE_INTERVAL, 4, 1));
        assert_eq!(profile.kinds().iter().collect::<Vec<_>>(), [EventKind::Issue, EventKind::Notification]);
        let update_interval = Some(Duration::from_secs(7));
        let sink = SlackConfig { update_interval, ..bot() }.build_sink().expect("a sink");
        assert_eq!(sink.profile().update_interval(), Duration::from_secs(7));
        let hook = SlackConfig { channel_id: Some("C7".to_owned()), ..webhook("https://a.example/s3cret") };
        assert_eq!(&**hook.build_sink().expect("a sink").profile().destination(), "slack-webhook:C7");
    }
}
