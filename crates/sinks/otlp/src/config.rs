use std::collections::BTreeMap;
use std::fmt;
use std::sync::Mutex;
use std::time::Duration;

use http::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HOST, TRANSFER_ENCODING};
use http::{HeaderName, Uri};
use serde::Deserialize;
use tidegate_base::setting::{self, PathConfig, SettingError, SettingErrorKind};
use tidegate_base::{Secret, SystemClock};
use tidegate_http::HttpTransport;
use tidegate_sink::{Profile, Registration, Setup};
use tokio::sync::Semaphore;

use crate::OtlpSink;
use crate::payload::Signal;
use crate::plan::REQUEST_EVENTS;
use crate::unconfirmed::Unconfirmed;
use crate::window::Window;

const TIMEOUT: Duration = Duration::from_secs(15);
const UPDATE_INTERVAL: Duration = Duration::from_mins(1);
/// The most events of a call, and their size in memory: about eight requests.
const BATCH: usize = 16_000;
const BATCH_BYTES: usize = 4 << 20;
/// The most parallel requests by default, as in the OpenTelemetry Collector.
const PARALLEL_REQUESTS: u16 = 10;
/// One call for logs and metrics, so that they stay in order, and one for issues.
const CONCURRENCY: usize = 2;

/// Settings of an OTLP sink, as in a configuration file. Requires `endpoint`.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct OtlpConfig {
    /// The base URL, to which the sink appends `/v1/logs` and `/v1/metrics`.
    pub endpoint: Option<String>,
    /// Headers of each request, such as an API key.
    pub headers: BTreeMap<String, Secret>,
    /// The user for basic authentication. Requires `password`.
    pub username: Option<String>,
    /// The password for basic authentication. Requires `username`.
    pub password: Option<Secret>,
    /// Attributes of each resource. They replace the sink's own, such as `service.name`.
    pub resource_attributes: BTreeMap<String, String>,
    /// Compresses the requests. Default: no.
    pub gzip: bool,
    /// A PEM file with the certificates of a private authority.
    pub ca_file: Option<PathConfig>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
}

impl OtlpConfig {
    /// Builds the sink.
    ///
    /// # Errors
    /// If `endpoint` is missing, a setting is invalid, or `ca_file` cannot be read.
    pub fn build_sink(self) -> Result<OtlpSink, SettingError> {
        self.build_limited(None)
    }

    fn build_limited(self, concurrency: Option<u16>) -> Result<OtlpSink, SettingError> {
        let Some(endpoint) = self.endpoint.clone() else {
            return Err(missing("endpoint", "set it, such as \"http://localhost:4318\""));
        };
        let transport = self.transport()?;
        for signal in Signal::ALL {
            transport.check_endpoint(&endpoint, signal.path()).map_err(|error| error.for_address("endpoint"))?;
        }
        let profile = Profile::new(format!("otlp:{}", self.host()))
            .for_log_service()
            .with_batch(BATCH)
            .with_batch_bytes(BATCH_BYTES)
            .with_early_batch(REQUEST_EVENTS)
            .with_strict_order()
            .with_issue_concurrency(CONCURRENCY)
            .with_update_interval(UPDATE_INTERVAL)
            .with_separate_updates();
        let login = match (self.username, self.password) {
            (Some(username), _) if username.contains(':') => {
                return Err(invalid("username", "`username` must not contain `:`".to_owned()));
            }
            (Some(_), None) => return Err(missing("password", "`username` requires it")),
            (None, Some(_)) => return Err(missing("username", "`password` requires it")),
            (username, password) => username.zip(password),
        };
        let header = |(name, value): (String, Secret)| Ok((header_name(&name, login.is_some())?, value));
        Ok(OtlpSink {
            profile,
            requests: Semaphore::new(concurrency.unwrap_or(PARALLEL_REQUESTS).max(1).into()),
            window: Window::new(self.timeout.unwrap_or(TIMEOUT)),
            endpoint,
            headers: self.headers.into_iter().map(header).collect::<Result<_, SettingError>>()?,
            login,
            resource_attributes: self.resource_attributes,
            gzip: self.gzip,
            transport,
            clock: SystemClock::new(),
            unconfirmed: Unconfirmed::default(),
            partial: Mutex::default(),
            paths: Default::default(),
        })
    }

    fn transport(&self) -> Result<HttpTransport, SettingError> {
        let tls = tidegate_http::tls::from_files(self.ca_file.as_ref().map(PathConfig::get), None, None)?;
        HttpTransport::builder().with_tls(tls).build_for_sink(self.timeout.unwrap_or(TIMEOUT), self.allow_http)
    }

    /// Returns the host of the endpoint. The rest may be secret.
    fn host(&self) -> String {
        let uri: Uri = self.endpoint.as_deref().and_then(|endpoint| endpoint.parse().ok()).unwrap_or_default();
        uri.host().unwrap_or_default().to_owned()
    }
}

fn header_name(name: &str, has_login: bool) -> Result<HeaderName, SettingError> {
    let problem = match name.parse::<HeaderName>() {
        Err(_) => "which is not a valid name; use letters, digits and `-`",
        Ok(CONTENT_ENCODING | CONTENT_LENGTH | CONTENT_TYPE | HOST | TRANSFER_ENCODING) => {
            "which the sink sets itself; remove it"
        }
        Ok(AUTHORIZATION) if has_login => "which `username` and `password` set too; remove one of them",
        Ok(name) => return Ok(name),
    };
    // An invalid name may be a whole header with its secret.
    let shown = name.split([':', '=', ' ']).next().unwrap_or_default();
    let rest = if shown.len() < name.len() { "…" } else { "" };
    Err(invalid("headers", format!("`headers` has \"{}{rest}\", {problem}", shown.escape_debug())))
}

fn missing(key: &'static str, advice: &str) -> SettingError {
    SettingError::new(SettingErrorKind::Missing, key, format!("`{key}` is missing; {advice}"))
}

fn invalid(key: &'static str, message: String) -> SettingError {
    SettingError::new(SettingErrorKind::Invalid, key, message)
}

impl fmt::Debug for OtlpConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OtlpConfig").field("host", &self.host()).finish_non_exhaustive()
    }
}

/// Returns the registration of `sink = "otlp"`.
pub fn registration() -> Registration<OtlpConfig> {
    let keys = r#"source = ["logs", "issues", "notifications"]    # add "metrics" if the endpoint accepts them; for Prometheus, only "metrics"
endpoint = {destination}
# headers = { Authorization = { file = "otlp-authorization" } }
"#;
    let setup = Setup::new(keys).with_destination("URL of the OTLP endpoint, such as http://localhost:4318");
    Registration::parallel("otlp", OtlpConfig::build_limited).without_storm_limit().with_setup(setup)
}
