//! The keys of a configuration file.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_base::setting::{self, PathConfig, SettingError};

use crate::body::BodyConfig;
use crate::format::{FormatConfig, FormatName};
use crate::headers::HeadersConfig;
use crate::tls::TlsFiles;
use crate::{WebhookBuilder, WebhookConfig, WebhookSink};

/// All settings of a webhook sink, as read from a configuration file. Requires `url`.
///
/// In code, use [`WebhookSink::builder`], which has a method for each of them.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub struct WebhookSettings {
    url: Option<String>,
    #[serde(deserialize_with = "setting::secrets")]
    secret: Vec<Secret>,
    #[serde(deserialize_with = "setting::duration")]
    timeout: Option<Duration>,
    allow_http: bool,
    batch: Option<usize>,
    #[serde(deserialize_with = "setting::size")]
    batch_bytes: Option<usize>,
    format: Option<FormatName>,
    max_alerts: Option<usize>,
    receiver: Option<String>,
    external_url: Option<String>,
    body: Option<BTreeMap<String, BodyConfig>>,
    bearer_token: Option<Secret>,
    authorization: Option<Secret>,
    username: Option<String>,
    password: Option<Secret>,
    headers: BTreeMap<String, Secret>,
    ca_file: Option<PathConfig>,
    client_certificate: Option<PathConfig>,
    client_key: Option<PathConfig>,
}

/// The settings that a [`WebhookConfig`] lacks.
#[derive(Debug, Clone, Default)]
pub(crate) struct Options {
    pub(crate) format: FormatConfig,
    pub(crate) headers: HeadersConfig,
    pub(crate) tls: TlsFiles,
}

impl WebhookSettings {
    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`WebhookBuilder::build`].
    pub fn build_sink(self) -> Result<WebhookSink, SettingError> {
        self.into_builder().build()
    }

    /// Sets `external_url`, if the format uses it and the integration has none.
    pub(crate) fn set_default_external_url(&mut self, url: &str) {
        if self.body.is_some() || self.format == Some(FormatName::Alertmanager) {
            self.external_url.get_or_insert_with(|| url.to_owned());
        }
    }

    /// Returns a builder with these settings.
    pub fn into_builder(self) -> WebhookBuilder<WebhookSink> {
        let config = WebhookConfig {
            url: self.url,
            secret: self.secret,
            timeout: self.timeout,
            allow_http: self.allow_http,
            update_interval: None,
            batch: self.batch,
            batch_bytes: self.batch_bytes,
        };
        let format = FormatConfig {
            name: self.format,
            max_alerts: self.max_alerts,
            receiver: self.receiver,
            external_url: self.external_url,
            body: self.body,
        };
        let headers = HeadersConfig {
            bearer_token: self.bearer_token,
            authorization: self.authorization,
            username: self.username,
            password: self.password,
            headers: self.headers,
        };
        let tls = TlsFiles {
            ca_file: self.ca_file.map(Into::into),
            client_certificate: self.client_certificate.map(Into::into),
            client_key: self.client_key.map(Into::into),
        };
        WebhookSink::builder().with_config(config).with_options(Options { format, headers, tls })
    }
}

/// Shows the host of the URL only. The rest may be secret.
impl fmt::Debug for WebhookSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WebhookSettings").field(&self.clone().into_builder()).finish()
    }
}
