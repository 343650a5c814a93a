use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::time::Duration;

use tidegate_base::Secret;
use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_event::EventKind;
use tidegate_http::{HttpSink, HttpTransport};
use tidegate_sink::{Listener, Profile};

use crate::dialect::Setting;
use crate::{Chat, ChatDialect, destination};

const TIMEOUT: Duration = Duration::from_secs(15);
/// An edit notifies nobody, but counts against the rate limit.
const UPDATE_INTERVAL: Duration = Duration::from_mins(5);

/// The sink of a [`Chat`], with a network connection.
pub type ChatSink<C> = HttpSink<ChatDialect<C>, HttpTransport>;

/// Builds the sink of a [`Chat`].
pub struct ChatBuilder<C> {
    chat: C,
    url_key: &'static str,
    url: Option<Secret>,
    token: Option<Setting>,
    channel: String,
    timeout: Duration,
    allow_http: bool,
    listener: Option<Arc<dyn Listener>>,
}

// A listener does not have these bounds. The builder never calls it.
impl<C: UnwindSafe> UnwindSafe for ChatBuilder<C> {}
impl<C: RefUnwindSafe> RefUnwindSafe for ChatBuilder<C> {}

impl<C: Chat> ChatBuilder<C> {
    /// Creates a builder for the address `url`, which is required. `key` is the name of its setting, for errors.
    pub fn new(chat: C, key: &'static str, url: Option<Secret>) -> Self {
        Self {
            chat,
            url_key: key,
            url,
            token: None,
            channel: String::new(),
            timeout: TIMEOUT,
            allow_http: false,
            listener: None,
        }
    }

    /// Sets a token, if there is one. `key` is the name of its setting, for errors.
    pub fn with_token(mut self, key: &'static str, token: Option<Secret>) -> Self {
        self.token = token.map(|secret| Setting { key, secret });
        self
    }

    /// Sets the channel, if the address does not determine it. Another channel is another destination, which receives the
    /// open issues. Only a fingerprint of it is shown, and errors mask it unless it is short.
    pub fn with_channel(mut self, channel: impl Into<String>) -> Self {
        self.channel = channel.into();
        self
    }

    /// Sets the time limit of a request. `None` keeps the default of 15 s.
    pub fn with_timeout(mut self, timeout: Option<Duration>) -> Self {
        self.timeout = timeout.unwrap_or(TIMEOUT);
        self
    }

    /// Sets whether plain HTTP to other machines is allowed. Default: no.
    pub fn with_http_allowed(mut self, is_allowed: bool) -> Self {
        self.allow_http = is_allowed;
        self
    }

    /// Sets the listener for clicks on buttons. Default: none.
    pub fn with_listener(mut self, listener: impl Listener + 'static) -> Self {
        self.listener = Some(Arc::new(listener));
        self
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// If the address is missing or invalid, or the time limit is zero.
    pub fn build(self) -> Result<ChatSink<C>, SettingError> {
        let key = self.url_key;
        let Some(url) = self.url else {
            let message =
                format!("`{key}` is missing; set it to the address from {}, such as {{ file = \"url\" }}", C::NAME);
            return Err(SettingError::new(SettingErrorKind::Missing, key, message));
        };
        let transport = HttpTransport::builder().build_for_sink(self.timeout, self.allow_http)?;
        // A secret that cannot be read now is an error of each delivery, until it can.
        let address = url.reveal().ok();
        if let Some(address) = &address {
            transport.check(address).map_err(|error| error.for_address(key))?;
        }
        let address = address.as_deref().unwrap_or_default();
        let thread = C::CHANNEL_PARAMETER.and_then(|name| parameter(address, name)).unwrap_or_default();
        let profile = Profile::new(destination::name(C::NAME, address, &format!("{}{thread}", self.channel)))
            .with_kinds([EventKind::Issue, EventKind::Notification].into())
            .with_rate(self.chat.rate())
            .with_update_interval(UPDATE_INTERVAL);
        let profile = if C::EDITS { profile.with_mute_notes() } else { profile.without_edits() };
        let profile = if address.is_empty() { profile.with_unknown_destination() } else { profile };
        let url = Setting { key, secret: url };
        Ok(HttpSink::new(
            ChatDialect {
                chat: self.chat,
                profile,
                url,
                token: self.token,
                channel: self.channel,
                listener: self.listener,
            },
            transport,
        ))
    }
}

/// Returns the value of the parameter `name` in the query of `address`.
fn parameter<'a>(address: &'a str, name: &str) -> Option<&'a str> {
    let (_, query) = address.split_once('?')?;
    query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}

impl<C: Chat> fmt::Debug for ChatBuilder<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChatBuilder").field("service", &C::NAME).finish_non_exhaustive()
    }
}
