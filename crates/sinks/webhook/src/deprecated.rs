//! Former names.

use tidegate_base::Secret;
use tidegate_base::setting::{SettingError, SettingErrorKind};

use crate::{Webhook, WebhookBuilder, WebhookConfig, WebhookSink};

/// The former name of [`SettingError`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingError`")]
pub type WebhookError = SettingError;

/// The former name of [`SettingErrorKind`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingErrorKind`")]
pub type WebhookErrorKind = SettingErrorKind;

impl<T> WebhookBuilder<T> {
    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`build`](Self::build).
    #[deprecated(since = "0.1.0", note = "use `WebhookSink::builder()` and `build()`")]
    pub fn build_sink(self) -> Result<WebhookSink, SettingError> {
        self.sink()
    }
}

impl Webhook {
    /// Returns a builder for a sink that posts to `url` and signs with `secret`: `whsec_` and 24 to 64 random bytes in
    /// base64.
    #[deprecated(since = "0.1.0", note = "use `WebhookSink::builder()`, whose `build()` returns the sink")]
    pub fn to(url: impl Into<String>, secret: Secret) -> WebhookBuilder {
        WebhookBuilder::for_dialect().with_url(url).with_secret(secret)
    }
}

impl WebhookConfig {
    /// Returns a builder with these settings.
    ///
    /// # Errors
    /// [`Missing`](SettingErrorKind::Missing) if there is no `url`.
    #[deprecated(since = "0.1.0", note = "use `WebhookSink::builder().with_config(config)`")]
    pub fn builder(self) -> Result<WebhookBuilder, SettingError> {
        self.check()?;
        Ok(WebhookBuilder::for_dialect().with_config(self))
    }
}
