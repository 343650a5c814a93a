//! Recognises the credentials of other services, which people paste into the wrong key.

use tidegate_base::Secret;

use crate::report::Problem;
use crate::{ConfigErrorKind, Section};

/// The sorts of credentials that have a form of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Credential {
    SlackToken,
    SlackAppToken,
    SlackWebhook,
    Address,
    WebhookSecret,
    AwsKeyId,
    /// The keys of Opsgenie and Jira Service Management.
    Uuid,
    /// The keys of PagerDuty, and the signing secrets of Slack.
    Alphanumeric32,
}

impl Credential {
    /// Returns the sort of a secret; `None` for all forms that several services use.
    fn of(text: &str) -> Option<Self> {
        let is_uuid = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
        let prefixes = [
            ("https://hooks.slack.com/", Self::SlackWebhook),
            ("https://", Self::Address),
            ("http://", Self::Address),
            ("xapp-", Self::SlackAppToken),
            ("xox", Self::SlackToken),
            ("whsec_", Self::WebhookSecret),
            ("AKIA", Self::AwsKeyId),
            ("ASIA", Self::AwsKeyId),
        ];
        match prefixes.into_iter().find(|(prefix, _)| text.starts_with(prefix)) {
            Some((_, found)) => Some(found),
            None if is_uuid => Some(Self::Uuid),
            None if text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_alphanumeric()) => {
                Some(Self::Alphanumeric32)
            }
            None => None,
        }
    }

    fn noun(self) -> &'static str {
        match self {
            Self::SlackToken => "the bot token of a Slack app, which starts with xoxb-",
            Self::SlackAppToken => "an app-level token of Slack",
            Self::SlackWebhook => "the URL of a Slack webhook, which belongs in `webhook_url`",
            Self::Address => "a URL",
            Self::WebhookSecret => "the signing secret of a webhook",
            Self::AwsKeyId => "the ID of an AWS access key",
            Self::Uuid => "an API key of Opsgenie or Jira, which is a UUID",
            Self::Alphanumeric32 => "an integration key of PagerDuty, which has 32 letters and digits",
        }
    }
}

/// Warns if the secret of `key` has the form of another credential than `valid`. It is only a guess, and a proxy at another
/// `endpoint` can have credentials of any form.
pub(crate) fn check(section: &Section<'_>, key: &str, secret: Option<&Secret>, valid: Credential) {
    // A secret that cannot be read is reported elsewhere.
    let found = secret
        .filter(|_| section.report.reads_secrets && !section.has("endpoint"))
        .and_then(|secret| secret.reveal().ok())
        .and_then(|text| Credential::of(&text));
    if let Some(found) = found.filter(|found| *found != valid) {
        let message = format!("`{key}` looks like {}; expected {} ({})", found.noun(), valid.noun(), section.label);
        section.report.warn(Problem::new(ConfigErrorKind::Secret, section.span_of(key), message));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognises_credentials_by_their_form() {
        for (text, expected) in [
            ("xoxb-1-2-abc", Some(Credential::SlackToken)),
            ("xoxe.xoxb-1-abc", Some(Credential::SlackToken)),
            ("xapp-1-A0", Some(Credential::SlackAppToken)),
            ("https://hooks.slack.com/services/T0/B0/x", Some(Credential::SlackWebhook)),
            ("https://example.org", Some(Credential::Address)),
            ("eb243592-faa2-4ba2-a551-1afdf565c889", Some(Credential::Uuid)),
            ("0123456789abcdef0123456789abcdef", Some(Credential::Alphanumeric32)),
            ("s3cret", None),
            ("0123456789/0123456789+0123456789", None),
            ("", None),
        ] {
            assert_eq!(Credential::of(text), expected, "{text}");
        }
    }
}
