use tidegate_sink::{Registration, Setup, SinkRole};

use crate::{OpsgenieConfig, fields};

const KEYS: &str = r#"api_key = {secret}
region = "us"                       # "eu" if you log in at app.eu.opsgenie.com
# min_severity = "error"            # only errors and critical issues
"#;

/// Returns the registration of `sink = "opsgenie"`.
pub fn registration() -> Registration<OpsgenieConfig> {
    let sample = "00000000-0000-0000-0000-{number}";
    let setup =
        Setup::new(KEYS).with_role(SinkRole::Pager).with_secret("API key of the Opsgenie integration", "key", sample);
    let registration = Registration::new("opsgenie", OpsgenieConfig::build_sink)
        .with_alias("opsGenie") // the name in Kurrent Cloud
        .with_credential("api_key", "an API key of Opsgenie or Jira, which is a UUID", is_uuid)
        .with_setup(setup);
    fields::declared().into_iter().fold(registration, Registration::with_field)
}

fn is_uuid(text: &str) -> bool {
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
}
