//! Replacements for the short templates that are built into Alertmanager.

use super::fields::GROUP_LABELS;

pub(super) enum BuiltIn {
    /// The same as the template with this name, which a file may define.
    Alias(&'static str),
    /// Prints a field of the notification.
    Field(&'static str),
    Jinja(String),
}

/// Returns the status, the values that define the group, and the other shared values in parentheses.
fn subject() -> String {
    [
        r#"[{{ "FIRING:" ~ firing if status == "firing" else "RESOLVED" }}] "#,
        &format!(r#"{{{{ {GROUP_LABELS} | pairs | map(attribute="value") | join(" ") }}}} "#),
        &format!("{{% for other in labels | without({GROUP_LABELS} | list) | pairs %}}"),
        r#"{{ "(" if loop.first else " " }}{{ other.value }}{{ ")" if loop.last else "" }}{% endfor %}"#,
    ]
    .concat()
}

pub(super) fn find(name: &str) -> Option<BuiltIn> {
    Some(match name {
        "__subject" => BuiltIn::Jinja(subject()),
        "__alertmanagerURL" => BuiltIn::Field("ExternalURL"),
        "discord.default.title"
        | "email.default.subject"
        | "msteams.default.title"
        | "msteamsv2.default.title"
        | "opsgenie.default.message"
        | "pagerduty.default.description"
        | "slack.default.title"
        | "sns.default.subject" => BuiltIn::Alias("__subject"),
        "opsgenie.default.source" | "pagerduty.default.clientURL" | "slack.default.titlelink" => {
            BuiltIn::Alias("__alertmanagerURL")
        }
        _ => return None,
    })
}
