use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use http::Uri;
use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_base::setting::{self, PathConfig, SettingError, SettingErrorKind};
use tidegate_http::HttpTransport;
use tidegate_http::tls::{self, Tls};
use tidegate_sink::Profile;

use crate::format::Format;
use crate::headers::Headers;
use crate::signature::Key;
use crate::{BodyValue, FormatName, Webhook, WebhookSink, address};

/// Shorter than for sinks that people read.
const UPDATE_INTERVAL: Duration = Duration::from_mins(1);
/// The most requests at the same time. Only one of them is a batch of logs or metrics.
const CONCURRENCY: usize = 16;
/// The specification recommends 15 to 30 s.
const TIMEOUT: Duration = Duration::from_secs(15);
const BATCH: usize = 100;
/// The specification recommends bodies of up to 20 KB.
const BATCH_BYTES: usize = 20_000;
/// The size up to which the default batches grow while the receiver falls behind.
const GROWN_BATCH: usize = 1_000;
const GROWN_BATCH_BYTES: usize = 512 * 1024;
const MAX_BATCH: usize = 10_000;
const MIN_BATCH_BYTES: usize = 1_000;
const MAX_BATCH_BYTES: usize = 16 * 1024 * 1024;

/// Settings of a webhook sink, as in a configuration file. Requires `url`.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct WebhookConfig {
    /// The URL to post to.
    pub url: Option<String>,
    /// The signing secrets, `whsec_…`: one, or several during a change. Default: none; then requests are not signed.
    #[serde(deserialize_with = "setting::secrets")]
    pub secret: Vec<Secret>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
    /// The shortest time between two updates of one issue. Default: 1 min. In a configuration file this is a key of the
    /// integration, for every sink.
    #[serde(skip)]
    pub update_interval: Option<Duration>,
    /// The most logs or metrics per request, from 1 to 10,000. Default: 100, and up to 1,000 during a backlog.
    pub batch: Option<usize>,
    /// The largest body of a batch, from 1,000 bytes to 16 MiB. Default: 20,000 bytes, and up to 512 KiB during a backlog.
    #[serde(deserialize_with = "setting::size")]
    pub batch_bytes: Option<usize>,
    /// The format of the body. Not allowed with `body`. Default: `tidegate`.
    pub format: Option<FormatName>,
    /// The most alerts in a request in the format of Alertmanager. Default: 0, for no limit.
    pub max_alerts: Option<usize>,
    /// The field `receiver` in the format of Alertmanager. Default: `tidegate`.
    pub receiver: Option<String>,
    /// The field `externalURL` in the format of Alertmanager, or the variable `external_url` of a `body`. Default: empty.
    pub external_url: Option<String>,
    /// The fields of a [custom body](crate::WebhookBuilder::with_body). Default: none.
    pub body: Option<BTreeMap<String, BodyValue>>,
    /// The token for `Authorization: Bearer <token>`. Default: none.
    pub bearer_token: Option<Secret>,
    /// The whole value of the header `Authorization`, for another scheme. Default: none.
    pub authorization: Option<Secret>,
    /// The user name for basic authentication. Default: none.
    pub username: Option<String>,
    /// The password for basic authentication. Requires `username`. Default: empty.
    pub password: Option<Secret>,
    /// Additional headers of every request, by name. Default: none.
    pub headers: BTreeMap<String, Secret>,
    /// A PEM file with CA certificates to trust, in addition to the machine's. Default: none.
    pub ca_file: Option<PathConfig>,
    /// A PEM file with a client certificate. Requires `client_key`. Default: none.
    pub client_certificate: Option<PathConfig>,
    /// A PEM file with the private key of the client certificate. Default: none.
    pub client_key: Option<PathConfig>,
}

impl WebhookConfig {
    /// Checks the required settings.
    pub(crate) fn check(&self) -> Result<(), SettingError> {
        if self.url.is_none() {
            let message = "`url` is missing; set it, such as \"https://example.org/hook\"";
            return Err(SettingError::new(SettingErrorKind::Missing, "url", message));
        }
        Ok(())
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`WebhookBuilder::build`](crate::WebhookBuilder::build).
    pub fn build_sink(self) -> Result<WebhookSink, SettingError> {
        self.check()?;
        let mut transport = HttpTransport::builder().with_tls_hints("receiver").with_tls(self.tls()?);
        // A redirect would pass the body to any host.
        if !self.body.iter().flat_map(BTreeMap::values).any(BodyValue::has_secrets) {
            transport = transport.with_redirects();
        }
        let transport = transport.build_for_sink(self.timeout.unwrap_or(TIMEOUT), self.allow_http)?;
        let url = self.url.as_deref().unwrap_or_default();
        transport.check(url).map_err(|error| error.for_address("url"))?;
        Ok(WebhookSink::new(self.webhook()?, transport))
    }

    /// Sets `external_url`, if the format uses it and the integration has none.
    pub(crate) fn set_default_external_url(&mut self, url: &str) {
        if self.body.is_some() || self.format == Some(FormatName::Alertmanager) {
            self.external_url.get_or_insert_with(|| url.to_owned());
        }
    }

    pub(crate) fn webhook(self) -> Result<Webhook, SettingError> {
        let invalid = |key, message: String| Err(SettingError::new(SettingErrorKind::Invalid, key, message));
        let url = self.url.clone().unwrap_or_default();
        let Some(uri) = url.parse::<Uri>().ok().filter(|uri| uri.host().is_some()) else {
            return invalid("url", "`url` is invalid; it must look like \"https://example.org/hook\"".to_owned());
        };
        let (batch, bytes) = (self.batch.unwrap_or(BATCH), self.batch_bytes.unwrap_or(BATCH_BYTES));
        if !(1..=MAX_BATCH).contains(&batch) {
            return invalid("batch", format!("`batch` is {batch}; it must be 1 to {MAX_BATCH} items"));
        }
        if !(MIN_BATCH_BYTES..=MAX_BATCH_BYTES).contains(&bytes) {
            let message = format!("`batch_bytes` is {bytes}; it must be {MIN_BATCH_BYTES} to {MAX_BATCH_BYTES} bytes");
            return invalid("batch_bytes", message);
        }
        for secret in &self.secret {
            if let Some(problem) = secret.reveal().ok().and_then(|revealed| Key::parse(&revealed).err()) {
                return invalid("secret", format!("`secret`, which is {secret}, is invalid: {problem}"));
            }
        }
        let format = Format::new(&self)?;
        let headers = Headers::new(&self)?;
        let profile = Profile::new(address::destination(&uri))
            // The query of the URL can be a key too.
            .with_credentials(self.secrets().chain([&Secret::literal(url.as_str())]))
            .with_batch(batch)
            .with_batch_bytes(bytes)
            .with_largest_batch(self.batch.unwrap_or(GROWN_BATCH), self.batch_bytes.unwrap_or(GROWN_BATCH_BYTES))
            .with_separate_requests()
            .with_issue_concurrency(CONCURRENCY)
            .with_update_interval(self.update_interval.unwrap_or(UPDATE_INTERVAL));
        Ok(Webhook::new(format.profile(profile), url, &uri, self.secret, headers, format))
    }

    /// Returns the secrets of the headers, and then those of the signatures.
    fn secrets(&self) -> impl Iterator<Item = &Secret> {
        let credentials = [&self.bearer_token, &self.authorization, &self.password].into_iter().flatten();
        credentials.chain(self.headers.values()).chain(&self.secret)
    }

    fn tls(&self) -> Result<Tls, SettingError> {
        let [ca_file, certificate, key] =
            [&self.ca_file, &self.client_certificate, &self.client_key].map(|path| path.as_ref().map(PathConfig::get));
        tls::from_files(ca_file, certificate, key)
    }
}

/// Shows the host of the URL only. The rest may be secret.
impl fmt::Debug for WebhookConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let uri = self.url.as_ref().and_then(|url| url.parse().ok());
        f.debug_struct("WebhookConfig")
            .field("host", &uri.as_ref().map(address::host))
            .field("secret", &self.secret)
            .field("timeout", &self.timeout)
            .field("allow_http", &self.allow_http)
            .field("update_interval", &self.update_interval)
            .field("batch", &self.batch)
            .field("batch_bytes", &self.batch_bytes)
            .field("format", &self.format)
            .field("max_alerts", &self.max_alerts)
            .field("receiver", &self.receiver)
            .field("external_url", &self.external_url)
            .field("body", &self.body)
            .field("bearer_token", &self.bearer_token)
            .field("authorization", &self.authorization)
            .field("username", &self.username)
            .field("password", &self.password)
            .field("headers", &self.headers)
            .field("ca_file", &self.ca_file)
            .field("client_certificate", &self.client_certificate)
            .field("client_key", &self.client_key)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::EventKind;
    use tidegate_sink::{Keeps, Sink as _};

    use super::*;

    fn config(url: &str) -> WebhookConfig {
        let secret = vec![Secret::literal("whsec_dGlkZWdhdGUtYWNjZXB0YW5jZS1zZWNyZXQtMDE=")];
        WebhookConfig { url: Some(url.to_owned()), secret, ..WebhookConfig::default() }
    }

    fn valid() -> WebhookConfig {
        config("https://a.example/hook")
    }

    fn error(config: WebhookConfig) -> (SettingErrorKind, &'static str) {
        let error = config.build_sink().expect_err("an invalid setting");
        assert!(!format!("{error} {error:?}").contains("s3cret"), "{error:?}");
        (error.kind(), error.key())
    }

    #[test]
    fn rejects_missing_and_invalid_settings() {
        assert_eq!(error(WebhookConfig { url: None, ..valid() }), (SettingErrorKind::Missing, "url"));
        for url in ["", "receiver.example.com/hook", "ftp://a.example", "https://", "/hook", "http://a.example/s3cret"]
        {
            assert_eq!(error(config(url)), (SettingErrorKind::Invalid, "url"), "{url}");
        }
        let allowed = WebhookSink::builder().with_config(config("http://a.example/hook")).with_http_allowed();
        assert!(allowed.build().is_ok());
        let secret = vec![Secret::literal("whsec_s3cret")];
        for (config, key) in [
            (WebhookConfig { batch: Some(0), ..valid() }, "batch"),
            (WebhookConfig { batch_bytes: Some(999), ..valid() }, "batch_bytes"),
            (WebhookConfig { timeout: Some(Duration::ZERO), ..valid() }, "timeout"),
            (WebhookConfig { secret, ..valid() }, "secret"),
        ] {
            assert_eq!(error(config), (SettingErrorKind::Invalid, key));
        }
        let later = vec![Secret::from_env("TIDEGATE_NOT_SET")];
        assert!(WebhookConfig { secret: later, ..valid() }.build_sink().is_ok(), "the secret may be set later");
    }

    #[test]
    fn profile_has_the_documented_limits() {
        let sink = valid().build_sink().expect("a sink");
        let profile = sink.profile();
        assert_eq!((profile.update_interval(), profile.concurrency()), (UPDATE_INTERVAL, 16));
        assert_eq!(profile.batch_concurrency(), 1, "logs stay in order");
        assert_eq!((profile.batch(), profile.batch_bytes()), (100, 20_000));
        assert_eq!(profile.largest_batch(), (1_000, 512 * 1024));
        assert!(profile.has_separate_requests(), "`rate` and `concurrency` apply to each issue");
        assert_eq!(profile.kinds().iter().collect::<Vec<_>>(), EventKind::ALL);
        assert_eq!((profile.deduplicates(), profile.keeps()), (true, Keeps::Messages));
        let (batch, batch_bytes, update_interval) = (Some(11), Some(12_345), Some(Duration::from_secs(7)));
        let sink = WebhookConfig { update_interval, batch, batch_bytes, ..valid() }.build_sink().expect("a sink");
        let profile = sink.profile();
        assert_eq!((profile.batch(), profile.batch_bytes()), (11, 12_345));
        assert_eq!(profile.largest_batch(), (11, 12_345));
        assert_eq!(profile.update_interval(), Duration::from_secs(7));
    }

    #[test]
    fn debug_output_shows_the_host_only() {
        let config = config("https://u:s3cret@a.example/s3cret?key=s3cret");
        let builder = WebhookSink::builder().with_config(config.clone());
        let shown =
            format!("{config:?} {builder:?} {:?} {:?}", builder.clone().build_dialect(), builder.clone().build());
        assert_eq!(shown.matches("a.example").count(), 4, "{shown}");
        assert!(!shown.contains("s3cret") && !shown.contains("dGlk"), "{shown}");
    }
}
