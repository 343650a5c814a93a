use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::Deserialize;
use tidegate_base::setting::{self, SettingError, SettingErrorKind};
use tidegate_base::{Secret, SystemClock, Tenancy};
use tidegate_event::{EventKind, text};
use tidegate_http::{HttpTransport, url_encoded};
use tidegate_sink::{Profile, Registration, Setup};

use crate::GcpLoggingSink;
use crate::sink::PATH;
use crate::token::Key;

const ENDPOINT: &str = "https://logging.googleapis.com";
const LOG_ID: &str = "tidegate";
const KEY: &str = "service_account_key";
const TIMEOUT: Duration = Duration::from_secs(15);
const UPDATE_INTERVAL: Duration = Duration::from_mins(1);
/// The most entries in a request. With the default of 1 MiB, a request stays below 10 MB even if all text is escaped.
const BATCH: usize = 1_000;
/// One call for logs, so that they stay in order, and one for issues.
const CONCURRENCY: usize = 2;
/// The largest response, which may have an error for each entry.
const MAX_RESPONSE: usize = 1024 * 1024;
/// The longest ID of a log or project.
const MAX_ID: usize = 511;

/// Settings of a Google Cloud Logging sink, as in a configuration file. Requires `project_id` and `service_account_key`.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct GcpLoggingConfig {
    /// The ID of the project that stores the log.
    pub project_id: Option<String>,
    /// The name of the log. Default: `tidegate`.
    pub log_id: Option<String>,
    /// The whole JSON file with the key of a service account.
    pub service_account_key: Option<Secret>,
    /// The address of the API. Default: `https://logging.googleapis.com`.
    pub endpoint: Option<String>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
}

impl GcpLoggingConfig {
    /// Builds the sink.
    ///
    /// # Errors
    /// If a required setting is missing or a setting is invalid.
    pub fn build_sink(self) -> Result<GcpLoggingSink, SettingError> {
        let project = self.project_id.ok_or_else(|| missing("project_id", "the ID of the project"))?;
        let log = self.log_id.unwrap_or_else(|| LOG_ID.to_owned());
        check_id("project_id", &project, "-.:")?;
        check_id("log_id", &log, "-./_")?;
        let key = self.service_account_key.ok_or_else(|| missing(KEY, "the JSON key of a service account"))?;
        // A secret that cannot be read now is an error of each delivery, until it can.
        let check = |key: Key| if Tenancy::current().is_some() { key.check_service() } else { Ok(()) };
        if let Some(problem) = key.reveal().ok().and_then(|json| Key::parse(&json).and_then(check).err()) {
            return Err(SettingError::new(SettingErrorKind::Invalid, KEY, problem));
        }
        let builder = HttpTransport::builder().with_answer_limit(MAX_RESPONSE);
        let transport = builder.build_for_sink(self.timeout.unwrap_or(TIMEOUT), self.allow_http)?;
        let endpoint = self.endpoint.unwrap_or_else(|| ENDPOINT.to_owned());
        transport.check_endpoint(&endpoint, PATH).map_err(|error| error.for_address("endpoint"))?;
        let profile = Profile::new(format!("gcp-logging:{project}:{log}"))
            .for_log_service()
            .with_kinds([EventKind::Issue, EventKind::Notification, EventKind::Log].into())
            .with_batch(BATCH)
            .with_issue_concurrency(CONCURRENCY)
            .with_update_interval(UPDATE_INTERVAL)
            .with_deduplication()
            .with_separate_updates();
        Ok(GcpLoggingSink {
            profile,
            endpoint,
            log_name: format!("projects/{project}/logs/{}", url_encoded(&log)),
            key,
            token: Mutex::default(),
            transport,
            clock: Arc::new(SystemClock::new()),
        })
    }
}

fn missing(key: &'static str, value: &str) -> SettingError {
    SettingError::new(SettingErrorKind::Missing, key, format!("`{key}` is missing; set it to {value}"))
}

/// Checks that `id` has only letters, digits and the characters in `others`.
fn check_id(key: &'static str, id: &str, others: &str) -> Result<(), SettingError> {
    let is_valid = |letter: char| letter.is_ascii_alphanumeric() || others.contains(letter);
    if (1..=MAX_ID).contains(&id.len()) && id.chars().all(is_valid) {
        return Ok(());
    }
    let found = text::line(id, 60);
    let message = format!("`{key}` is {found:?}; it must have 1 to {MAX_ID} letters, digits or any of `{others}`");
    Err(SettingError::new(SettingErrorKind::Invalid, key, message))
}

/// Returns the registration of `sink = "gcp-logging"`.
pub fn registration() -> Registration<GcpLoggingConfig> {
    let keys = r#"source = ["logs", "issues", "notifications"]
project_id = {destination}
service_account_key = {secret}
"#;
    let sample = r#"{"client_email":"{number}","private_key":"key","token_uri":"https://oauth2.googleapis.com/token"}"#;
    let setup = Setup::new(keys).with_destination("ID of the Google Cloud project, such as my-project").with_secret(
        "JSON key of the service account",
        "key.json",
        sample,
    );
    Registration::new("gcp-logging", GcpLoggingConfig::build_sink)
        .with_alias("gcpLogging") // the name in Kurrent Cloud
        .without_storm_limit()
        .with_credential(KEY, "the key of a Google service account", |text| Key::parse(text).is_ok())
        .with_setup(setup)
}
