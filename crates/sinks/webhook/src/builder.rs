use std::time::Duration;

use tidegate_base::Secret;
use tidegate_base::setting::SettingError;

use crate::{Webhook, WebhookConfig, WebhookSink};

/// Builds a webhook sink in code, from a [`WebhookConfig`]. Defaults are listed there.
///
/// `WebhookSink::builder()` returns a `WebhookBuilder<WebhookSink>`. `T` is the result of [`build`](Self::build); the
/// default is that of the deprecated constructors.
#[derive(Debug)]
pub struct WebhookBuilder<T = Webhook> {
    config: WebhookConfig,
    finish: fn(Self) -> Result<T, SettingError>,
}

impl WebhookSink {
    /// Returns a builder with the default settings.
    pub fn builder() -> WebhookBuilder<Self> {
        WebhookBuilder::new(WebhookBuilder::sink)
    }
}

impl<T> Clone for WebhookBuilder<T> {
    fn clone(&self) -> Self {
        Self { config: self.config.clone(), finish: self.finish }
    }
}

impl WebhookBuilder {
    pub(crate) fn for_dialect() -> Self {
        Self::new(Self::build_dialect)
    }
}

impl<T> WebhookBuilder<T> {
    fn new(finish: fn(Self) -> Result<T, SettingError>) -> Self {
        Self { config: WebhookConfig::default(), finish }
    }

    /// Replaces all settings that a [`WebhookConfig`] has.
    pub fn with_config(mut self, config: WebhookConfig) -> Self {
        self.config = config;
        self
    }

    /// Sets the URL of the receiver. Required.
    pub fn with_url(mut self, url: impl Into<String>) -> Self {
        self.config.url = Some(url.into());
        self
    }

    /// Adds a secret: `whsec_` and 24 to 64 random bytes in base64.
    ///
    /// Requests have a signature for each, so that a receiver can change from one to the other.
    pub fn with_secret(mut self, secret: Secret) -> Self {
        self.config.secret.push(secret);
        self
    }

    /// Sets the time limit of a request.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.config.timeout = Some(timeout);
        self
    }

    /// Sets the shortest time between two updates of one issue.
    pub fn with_update_interval(mut self, interval: Duration) -> Self {
        self.config.update_interval = Some(interval);
        self
    }

    /// Sets the most logs or metrics per request, from 1 to 10,000.
    pub fn with_batch(mut self, items: usize) -> Self {
        self.config.batch = Some(items);
        self
    }

    /// Sets the largest body of a batch, from 1,000 bytes to 16 MiB. A single larger item is sent alone.
    pub fn with_batch_bytes(mut self, bytes: usize) -> Self {
        self.config.batch_bytes = Some(bytes);
        self
    }

    /// Allows plain HTTP to other machines. Anyone on the network path can then read the events. The signature still
    /// protects them against changes.
    pub fn with_http_allowed(mut self) -> Self {
        self.config.allow_http = true;
        self
    }

    /// Builds the webhook only, for a custom transport.
    ///
    /// # Errors
    /// If the URL, the size of batches or a secret is invalid. A secret that cannot be read yet is reported at its first use.
    pub fn build_dialect(self) -> Result<Webhook, SettingError> {
        self.config.check()?;
        self.config.webhook()
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`build_dialect`](Self::build_dialect), if a required setting is missing,
    /// and if the URL is not allowed or the time limit is zero.
    pub fn build(self) -> Result<T, SettingError> {
        (self.finish)(self)
    }

    pub(crate) fn sink(self) -> Result<WebhookSink, SettingError> {
        self.config.check()?;
        self.config.sink()
    }
}
