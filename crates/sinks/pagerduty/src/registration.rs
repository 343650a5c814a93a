use tidegate_sink::{Registration, Setup, SinkRole};

use crate::{PagerDutyConfig, fields};

const KEYS: &str = r#"routing_key = {secret}
region = "us"                       # "eu" if you log in at NAME.eu.pagerduty.com
# min_severity = "error"            # only errors and critical issues
"#;

/// Returns the registration of `sink = "pagerduty"`.
pub fn registration() -> Registration<PagerDutyConfig> {
    let sample = "00000000000000000000{number}";
    let setup = Setup::new(KEYS).with_role(SinkRole::Pager).with_secret(
        "Integration key of the PagerDuty service",
        "key",
        sample,
    );
    let registration = Registration::new("pagerduty", PagerDutyConfig::build_sink)
        .with_alias("pagerDuty") // the name in Kurrent Cloud
        .with_credential("routing_key", "an integration key of PagerDuty, which has 32 letters and digits", is_key)
        .with_credential("api_key", "a REST API key of PagerDuty, which has 20 characters", is_api_key)
        .with_setup(setup);
    fields::declared().into_iter().fold(registration, Registration::with_field)
}

/// Returns the same as [`registration()`], which includes the listener.
pub fn registration_with_listener() -> Registration<PagerDutyConfig> {
    registration()
}

/// Recognises current keys by their prefix, because many other secrets have 20 characters too.
fn is_api_key(text: &str) -> bool {
    text.len() == 20 && (text.starts_with("u+") || text.starts_with("e+"))
}

fn is_key(text: &str) -> bool {
    text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
}
