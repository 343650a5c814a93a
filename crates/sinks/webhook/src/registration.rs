use tidegate_sink::{Registration, Setup};

use crate::WebhookConfig;

/// Returns the registration of `sink = "webhook"`.
pub fn registration() -> Registration<WebhookConfig> {
    let keys = r#"url = {destination}
batch = 1000                      # the most log lines or samples in a request
batch_bytes = "512KiB"
# secret = { file = "webhook-secret" }"#;
    let setup = Setup::new(keys)
        .with_destination("URL of the webhook, such as https://example.com/hook")
        .with_private_destination();
    Registration::new("webhook", WebhookConfig::build_sink)
        .with_external_url(WebhookConfig::set_default_external_url)
        .without_storm_limit()
        .with_credential("secret", "the signing secret of a webhook", |text| text.starts_with("whsec_"))
        .with_setup(setup)
}
