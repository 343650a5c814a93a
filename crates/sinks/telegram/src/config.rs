use std::fmt;
use std::time::Duration;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError, SettingErrorKind};
use tidegate_chat::{ChatBuilder, ChatSink};
use tidegate_http::HttpTransport;
use tidegate_sink::{Registration, Setup, SinkRole};

use crate::Telegram;
use crate::listener::Poller;
use crate::protocol::channel;

const ENDPOINT: &str = "https://api.telegram.org";
const TIMEOUT: Duration = Duration::from_secs(15);
const CHAT_ID: &str = "the ID of a chat, such as -1001234567890, or the name of a public channel, such as \"@ops\"";

/// Settings of a Telegram sink, as in a configuration file. Requires `token` and `chat_id`.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct TelegramConfig {
    /// The token of the bot.
    pub token: Option<Secret>,
    /// The ID of the chat, or `@name` of a public channel. A file may have the ID as a number.
    #[serde(deserialize_with = "number_or_text")]
    pub chat_id: Option<String>,
    /// The ID of a topic in a group. Default, or 0: the main chat.
    pub thread_id: Option<u32>,
    /// Delivers the messages without a sound. Default: no.
    pub silent: bool,
    /// Adds buttons that acknowledge and mute an issue. No other program may poll the bot. Default: no.
    pub buttons: bool,
    /// The IDs of the users who may use the buttons. Default: everyone who sees the message.
    pub allowed_users: Option<Vec<u64>>,
    /// The address of the Bot API. Default: `https://api.telegram.org`.
    pub endpoint: Option<String>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
}

impl TelegramConfig {
    /// Builds the sink.
    ///
    /// # Errors
    /// If `token` or `chat_id` is missing, `chat_id` or `endpoint` is invalid, the time limit is zero, or the settings
    /// of the buttons conflict.
    pub fn build_sink(self) -> Result<ChatSink<Telegram>, SettingError> {
        let chat_id = parse_chat_id(self.chat_id.as_deref())?;
        self.check_buttons(&chat_id)?;
        let Some(token) = self.token else {
            let message = "`token` is missing; set it to the token from @BotFather, such as { file = \"token\" }";
            return Err(SettingError::new(SettingErrorKind::Missing, "token", message));
        };
        let thread_id = self.thread_id.filter(|id| *id != 0);
        let channel = channel(&chat_id, thread_id.map(u64::from));
        let endpoint = self.endpoint.as_deref().unwrap_or(ENDPOINT);
        let timeout = self.timeout.unwrap_or(TIMEOUT);
        let telegram = Telegram { chat_id, thread_id, is_silent: self.silent, has_buttons: self.buttons };
        let mut builder = ChatBuilder::new(telegram, "endpoint", Some(Secret::literal(endpoint)))
            .with_token("token", Some(token.clone()))
            .with_channel(channel)
            .with_timeout(Some(timeout))
            .with_http_allowed(self.allow_http);
        if self.buttons {
            let transport = HttpTransport::builder().build_for_sink(timeout, self.allow_http)?;
            builder = builder.with_listener(Poller::new(endpoint, token, self.allowed_users, transport, timeout));
        }
        builder.build()
    }

    fn check_buttons(&self, chat_id: &Value) -> Result<(), SettingError> {
        if self.buttons && !chat_id.is_number() {
            let message = format!(
                "`chat_id` is {chat_id}; with `buttons`, it must be the ID of the chat, such as -1001234567890"
            );
            return Err(SettingError::new(SettingErrorKind::Conflict, "chat_id", message));
        }
        if !self.buttons && self.allowed_users.is_some() {
            let message = "`allowed_users` needs `buttons = true`; set it, or remove `allowed_users`";
            return Err(SettingError::new(SettingErrorKind::Conflict, "allowed_users", message));
        }
        if self.allowed_users.as_ref().is_some_and(Vec::is_empty) {
            let message =
                "`allowed_users` is empty; add the ID of a user, such as 123456789, or remove it to allow everyone";
            return Err(SettingError::new(SettingErrorKind::Invalid, "allowed_users", message));
        }
        Ok(())
    }
}

/// Returns the registration of `sink = "telegram"`.
pub fn registration() -> Registration<TelegramConfig> {
    let setup = Setup::new("chat_id = {destination}\ntoken = {secret}")
        .with_role(SinkRole::Chat)
        .with_destination("ID of the Telegram chat, such as -1001234567890")
        .with_secret("Token of the Telegram bot", "token", "123456789:AAEabcdefghijklmnopqrstuvwxyz012345")
        .with_shared_secret();
    Registration::new("telegram", TelegramConfig::build_sink)
        .with_credential("token", "the token of a Telegram bot", is_token)
        .with_setup(setup)
}

fn is_token(text: &str) -> bool {
    text.split_once(':').is_some_and(|(bot, secret)| bot.parse::<u64>().is_ok() && secret.len() >= 30)
}

fn parse_chat_id(text: Option<&str>) -> Result<Value, SettingError> {
    let Some(text) = text else {
        let message = format!("`chat_id` is missing; set it to {CHAT_ID}");
        return Err(SettingError::new(SettingErrorKind::Missing, "chat_id", message));
    };
    let is_name =
        |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    match text.parse::<i64>() {
        Ok(id) if id != 0 => Ok(id.into()),
        _ if text.strip_prefix('@').is_some_and(is_name) => Ok(text.into()),
        _ => {
            let found = if is_token(text) { "the token of a bot".to_owned() } else { format!("{text:?}") };
            let message = format!("`chat_id` is {found}; it must be {CHAT_ID}");
            Err(SettingError::new(SettingErrorKind::Invalid, "chat_id", message))
        }
    }
}

fn number_or_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    setting::text_or_other(deserializer, NumberOrText).map(Some)
}

struct NumberOrText;

impl<'de> Visitor<'de> for NumberOrText {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(CHAT_ID)
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<String, E> {
        Ok(text.to_owned())
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<String, D::Error> {
        deserializer.deserialize_any(self)
    }
}
