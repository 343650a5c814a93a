//! Former names.

use tidegate_base::Secret;
use tidegate_base::setting::{SettingError, SettingErrorKind};

use crate::{Slack, SlackBuilder, SlackConfig, SlackSink};

/// The former name of [`SettingError`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingError`")]
pub type SlackError = SettingError;

/// The former name of [`SettingErrorKind`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingErrorKind`")]
pub type SlackErrorKind = SettingErrorKind;

impl<T> SlackBuilder<T> {
    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`build`](Self::build).
    #[deprecated(since = "0.1.0", note = "use `SlackSink::builder()` and `build()`")]
    pub fn build_sink(self) -> Result<SlackSink, SettingError> {
        self.sink()
    }
}

impl Slack {
    /// Returns a builder for a sink that posts and edits messages with a bot `token`. `channel` is a channel ID.
    #[deprecated(since = "0.1.0", note = "use `SlackSink::builder()`, whose `build()` returns the sink")]
    pub fn bot(channel: impl Into<String>, token: Secret) -> SlackBuilder {
        SlackBuilder::for_dialect().with_channel(channel).with_token(token)
    }

    /// Returns a builder for a sink that posts each change to the incoming webhook at `url`.
    #[deprecated(since = "0.1.0", note = "use `SlackSink::builder()`, whose `build()` returns the sink")]
    pub fn webhook(url: Secret) -> SlackBuilder {
        SlackBuilder::for_dialect().with_webhook_url(url)
    }
}

impl SlackConfig {
    /// Returns a builder with these settings.
    ///
    /// # Errors
    /// [`Missing`](SettingErrorKind::Missing) if neither a channel with a token nor a webhook is set.
    /// [`Conflict`](SettingErrorKind::Conflict) if a webhook is combined with a token or an endpoint.
    #[deprecated(since = "0.1.0", note = "use `SlackSink::builder().with_config(config)`")]
    pub fn builder(self) -> Result<SlackBuilder, SettingError> {
        self.check()?;
        Ok(SlackBuilder::for_dialect().with_config(self))
    }
}
