use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;
use tidegate_base::Secret;
use tidegate_base::setting::{PathConfig, SettingError};

use crate::{FormatName, Webhook, WebhookConfig, WebhookSink};

/// Builds a webhook sink in code, from a [`WebhookConfig`]. Defaults are listed there.
#[derive(Debug, Clone)]
pub struct WebhookBuilder {
    config: WebhookConfig,
}

impl WebhookSink {
    /// Returns a builder with the default settings.
    pub fn builder() -> WebhookBuilder {
        WebhookBuilder { config: WebhookConfig::default() }
    }
}

impl WebhookBuilder {
    /// Replaces the settings. The authentication, the headers, the TLS files and the format stay, unless `config` sets them.
    pub fn with_config(self, config: WebhookConfig) -> Self {
        let former = self.config;
        let config = WebhookConfig {
            format: config.format.or(former.format),
            max_alerts: config.max_alerts.or(former.max_alerts),
            receiver: config.receiver.or(former.receiver),
            external_url: config.external_url.or(former.external_url),
            body: config.body.or(former.body),
            bearer_token: config.bearer_token.or(former.bearer_token),
            username: config.username.or(former.username),
            password: config.password.or(former.password),
            ca_file: config.ca_file.or(former.ca_file),
            client_certificate: config.client_certificate.or(former.client_certificate),
            client_key: config.client_key.or(former.client_key),
            authorization: config.authorization.or(former.authorization),
            headers: former.headers.into_iter().chain(config.headers).collect(),
            ..config
        };
        Self { config }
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

    /// Sends `Authorization: Bearer <token>`.
    pub fn with_bearer_token(mut self, token: Secret) -> Self {
        self.config.bearer_token = Some(token);
        self
    }

    /// Uses basic authentication.
    pub fn with_basic_auth(mut self, username: impl Into<String>, password: Secret) -> Self {
        self.config.username = Some(username.into());
        self.config.password = Some(password);
        self
    }

    /// Adds a header to every request. Errors do not show its value, and a redirect does not pass it to another host.
    pub fn with_header(mut self, name: impl Into<String>, value: Secret) -> Self {
        self.config.headers.insert(name.into(), value);
        self
    }

    /// Trusts the authorities in a PEM file, in addition to the machine's.
    pub fn with_ca_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.config.ca_file = Some(PathConfig::from(path.into()));
        self
    }

    /// Presents a client certificate. Both files are PEM.
    pub fn with_client_certificate(mut self, certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        self.config.client_certificate = Some(PathConfig::from(certificate.into()));
        self.config.client_key = Some(PathConfig::from(key.into()));
        self
    }

    /// Sends issues and notifications in version 4 of the body of Alertmanager's webhook, one request for each group.
    pub fn with_alertmanager_format(mut self) -> Self {
        self.config.format = Some(FormatName::Alertmanager);
        self
    }

    /// Sets the most alerts in a request in the format of Alertmanager. Default: 0, for no limit.
    pub fn with_max_alerts(mut self, alerts: usize) -> Self {
        self.config.max_alerts = Some(alerts);
        self
    }

    /// Sets `receiver` in the format of Alertmanager. Default: `tidegate`.
    pub fn with_receiver(mut self, name: impl Into<String>) -> Self {
        self.config.receiver = Some(name.into());
        self
    }

    /// Sets `externalURL` in the format of Alertmanager, or the variable `external_url` of a body. Default: empty.
    pub fn with_external_url(mut self, url: impl Into<String>) -> Self {
        self.config.external_url = Some(url.into());
        self
    }

    /// Sends issues and notifications as a JSON object with these fields.
    ///
    /// Strings at any depth are [templates](tidegate_template::TextTemplate). One that consists of `{{ … | tojson }}` becomes
    /// that JSON value. `{"env": "NAME"}` and `{"file": "path"}` are replaced by the secret.
    pub fn with_body<K: Into<String>>(mut self, fields: impl IntoIterator<Item = (K, Value)>) -> Self {
        self.config.body = Some(fields.into_iter().map(|(key, value)| (key.into(), value.into())).collect());
        self
    }

    /// Builds the webhook only, for a custom transport. TLS and redirects are then up to that transport.
    ///
    /// # Errors
    /// If a setting is invalid, or two exclude each other. A secret that cannot be read yet is reported at its first use.
    pub fn build_dialect(self) -> Result<Webhook, SettingError> {
        self.config.check()?;
        self.config.webhook()
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`build_dialect`](Self::build_dialect), if a required setting is missing,
    /// and if the URL is not allowed, the time limit is zero, or a file for TLS is invalid.
    pub fn build(self) -> Result<WebhookSink, SettingError> {
        self.config.build_sink()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_configuration_keeps_the_credentials_and_the_format() {
        let builder = WebhookSink::builder()
            .with_bearer_token(Secret::literal("a"))
            .with_header("x-a", Secret::literal("a"))
            .with_ca_file("ca.pem")
            .with_alertmanager_format();
        let config = WebhookConfig { url: Some("https://b".to_owned()), ..WebhookConfig::default() };
        assert_eq!(builder.clone().with_config(config).config, builder.with_url("https://b").config);
    }
}
