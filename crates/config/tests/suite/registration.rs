//! A sink that is declared by a registration.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::json;
use tidegate_base::Secret;
use tidegate_base::setting::{PathConfig, SettingError, SettingErrorKind};
use tidegate_config::{Config, ConfigErrors, Plan, Registry};
use tidegate_router::Policy;
use tidegate_sink::{Registration, sink_fn};

#[derive(Default, Deserialize)]
#[serde(default)]
struct RadioConfig {
    token: Option<Secret>,
    ca_file: Option<PathConfig>,
    headers: BTreeMap<String, Secret>,
    labels: BTreeMap<String, String>,
}

/// Returns the registration of a sink whose destination contains its settings.
fn radio() -> Registration<RadioConfig> {
    let build = |config: RadioConfig| {
        if config.labels.contains_key("reserved") {
            return Err(SettingError::new(SettingErrorKind::Invalid, "labels", "`reserved` is reserved"));
        }
        let mut parts: Vec<String> = config.ca_file.iter().map(|path| path.get().display().to_string()).collect();
        parts
            .extend(config.headers.values().chain(&config.token).map(|value| value.reveal().expect("set").to_string()));
        Ok(sink_fn(format!("radio {}", parts.join(" ")), async |_| Ok(())))
    };
    Registration::new("radio", build)
        .with_alias("wireless")
        .with_credential("token", "a radio token", |text| text.starts_with("rad_"))
}

fn build(registry: &Registry, sink: &str, keys: &str) -> Result<Plan, ConfigErrors> {
    let text = format!("[[integration]]\nname = \"a\"\nsink = \"{sink}\"\n{keys}");
    Config::parse("etc/a.toml", text)?.build(registry)
}

#[test]
fn settings_hold_paths_and_tables_of_secrets() {
    let registry = Registry::new().with_registration(radio());
    let keys = "ca_file = \"ca.pem\"\nheaders = { A = \"text\", B = { env = \"CARGO_PKG_NAME\" } }";
    let plan = build(&registry, "wireless", keys).expect("valid");
    let destination = plan.integrations()[0].integration().sink().profile().destination();
    assert_eq!(&**destination, "radio etc/ca.pem text tidegate-config");

    let errors = build(&registry, "radio", "headers = { A = \"s3cret\", B = 1 }").expect_err("invalid").to_string();
    assert!(errors.contains("`B` of integration `a`: found a whole number") && !errors.contains("s3cret"), "{errors}");

    let schema = registry.schema();
    let keys = &schema["properties"]["integration"]["items"]["properties"];
    assert_eq!(keys["sink"]["anyOf"][0]["enum"], json!(["radio", "wireless"]));
    assert_eq!(keys["ca_file"]["description"], "a path in quotes");
    assert_eq!(keys["headers"]["additionalProperties"], keys["token"]);
    assert_eq!(keys["labels"]["additionalProperties"], json!({ "type": ["string", "object"] }));
}

#[test]
fn an_invalid_setting_is_reported_at_its_key() {
    let registry = Registry::new().with_registration(radio());
    let errors = build(&registry, "radio", "labels = { reserved = \"x\" }").expect_err("invalid");
    let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
    assert_eq!(errors, ["etc/a.toml:4:10: `reserved` is reserved (integration `a`)"]);
}

#[test]
fn the_storm_limit_is_on_unless_it_is_removed() {
    let policy = |registry: Registry, keys| {
        let plan = build(&registry, "radio", keys).expect("valid");
        plan.integrations()[0].integration().policy().to_owned()
    };
    let registered = || Registry::new().with_registration(radio());
    let with_factory = |registry: Registry| registry.with_sink("radio", |_| Ok(sink_fn("radio", async |_| Ok(()))));
    let limited = Policy::new().with_new_issues_per_minute(10);
    assert_eq!(policy(registered(), ""), limited);
    assert_eq!(policy(with_factory(registered()), ""), limited);
    assert_eq!(policy(registered(), "new_issues_per_minute = 0"), Policy::new());
    assert_eq!(policy(Registry::new().with_registration(radio().without_storm_limit()), ""), Policy::new());
    assert_eq!(policy(with_factory(Registry::new()), ""), Policy::new());
}

#[test]
fn credentials_of_all_registered_sinks_are_recognised() {
    let registry = Registry::standard().with_registration(radio());
    let warnings = |sink, keys: &str| {
        let plan = build(&registry, sink, keys).expect("valid");
        plan.warnings().iter().map(|warning| warning.message().to_owned()).collect::<String>()
    };
    for (token, found) in [
        ("xoxe.xoxb-1-abc", "the bot token of a Slack app"),
        ("xapp-1-A0", "an app-level token of Slack"),
        ("https://hooks.slack.com/services/T0/B0/x", "the URL of a Slack webhook;"),
        ("https://example.org", "a URL;"),
        ("whsec_abc", "the signing secret of a webhook"),
        ("AKIA0123456789ABCDEF", "the ID of an AWS access key"),
        ("0123456789abcdef0123456789abcdef", "an integration key of PagerDuty"),
    ] {
        let warning = warnings("radio", &format!("token = \"{token}\""));
        assert!(warning.starts_with(&format!("`token` looks like {found}")), "{token}: {warning}");
    }
    assert_eq!(warnings("radio", "token = \"rad_1\""), "");
    assert_eq!(warnings("radio", "token = \"s3cret\""), "");
    assert_eq!(warnings("slack", "webhook_url = \"https://mattermost.example/hooks/x\""), "");
    let slack = |token| warnings("slack", &format!("channel_id = \"C01\"\ntoken = \"{token}\""));
    assert!(slack("rad_1").contains("looks like a radio token"));
    assert!(slack("https://hooks.slack.com/services/T0/B0/x").contains("which belongs in `webhook_url`"));
}

#[test]
fn the_id_of_a_telegram_chat_is_a_number_or_text() {
    let build = |id| build(&Registry::standard(), "telegram", &format!("chat_id = {id}\ntoken = \"t\""));
    for id in ["-1001234567890", "\"-1001234567890\"", "\"@ops\""] {
        build(id).expect(id);
    }
    let errors = build("1.5").expect_err("no ID");
    let errors: String = errors.iter().map(ToString::to_string).collect();
    assert!(errors.contains("a.toml:4:11") && errors.contains("the ID of a chat"), "{errors}");
}

#[test]
fn the_setup_of_each_standard_sink_has_a_question_for_each_placeholder() {
    let registry = Registry::standard();
    assert!(registry.setups().count() >= 7);
    for (sink, setup) in registry.setups() {
        let keys = setup.keys("DESTINATION", "SECRET");
        assert_eq!(keys.contains("DESTINATION"), setup.destination.is_some(), "{sink}");
        assert_eq!(keys.contains("SECRET"), setup.secret.is_some(), "{sink}");
    }
}

#[test]
fn custom_sink_keeps_its_own_setting_metrics() {
    #[derive(Deserialize)]
    struct Keys {
        metrics: bool,
    }
    let sink = |keys: Keys| Ok::<_, SettingError>(sink_fn(format!("metrics {}", keys.metrics), async |_| Ok(())));
    let registry = Registry::new().with_registration(Registration::new("meter", sink));
    let plan = build(&registry, "meter", "metrics = true").expect("valid");
    assert_eq!(&**plan.integrations()[0].integration().sink().profile().destination(), "metrics true");
}
