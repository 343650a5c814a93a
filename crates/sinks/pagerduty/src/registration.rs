use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError};
use tidegate_sink::{Registration, Setup, SinkRole};

use crate::config::RestConfig;
use crate::{Link, PagerDutyConfig, PagerDutySink, Region, fields};

const KEYS: &str = r#"routing_key = {secret}
region = "us"                       # "eu" if you log in at NAME.eu.pagerduty.com
# min_severity = "error"            # only errors and critical issues
"#;

/// The keys of a configuration file. [`PagerDutyConfig`] cannot get new ones, because programs create it with all its fields.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Settings {
    routing_key: Option<Secret>,
    api_key: Option<Secret>,
    region: Option<Region>,
    endpoint: Option<String>,
    api_endpoint: Option<String>,
    links: Vec<Link>,
    #[serde(deserialize_with = "setting::duration")]
    timeout: Option<Duration>,
    allow_http: bool,
}

impl Settings {
    fn build_sink(self) -> Result<PagerDutySink, SettingError> {
        let Self { routing_key, api_key, region, endpoint, api_endpoint, links, timeout, allow_http } = self;
        let config =
            PagerDutyConfig { routing_key, region, endpoint, links, timeout, allow_http, update_interval: None };
        config.check()?;
        config.sink(RestConfig { key: api_key, endpoint: api_endpoint })
    }
}

/// Returns the registration of `sink = "pagerduty"` with the keys of [`PagerDutyConfig`], so without `api_key`.
pub fn registration() -> Registration<PagerDutyConfig> {
    register(PagerDutyConfig::build_sink)
}

/// Returns the registration of `sink = "pagerduty"` with all keys, including `api_key` and `api_endpoint`.
pub fn registration_with_listener() -> Registration<impl DeserializeOwned + 'static> {
    let noun = "a REST API key of PagerDuty, which has 20 characters";
    register(Settings::build_sink).with_credential("api_key", noun, is_api_key)
}

fn register<C: 'static>(build: fn(C) -> Result<PagerDutySink, SettingError>) -> Registration<C> {
    let sample = "00000000000000000000{number}";
    let setup = Setup::new(KEYS).with_role(SinkRole::Pager).with_secret(
        "Integration key of the PagerDuty service",
        "key",
        sample,
    );
    let registration = Registration::new("pagerduty", build)
        .with_alias("pagerDuty") // the name in Kurrent Cloud
        .with_credential("routing_key", "an integration key of PagerDuty, which has 32 letters and digits", is_key)
        .with_setup(setup);
    fields::declared().into_iter().fold(registration, Registration::with_field)
}

/// Recognises current keys by their prefix, because many other secrets have 20 characters too.
fn is_api_key(text: &str) -> bool {
    text.len() == 20 && (text.starts_with("u+") || text.starts_with("e+"))
}

fn is_key(text: &str) -> bool {
    text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
}
