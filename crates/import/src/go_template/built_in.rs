//! Replacements for the short templates that are built into Alertmanager.

pub(super) enum BuiltIn {
    /// The same as the template with this name, which a file may define.
    Alias(&'static str),
    Jinja(&'static str),
}

/// The status, the values that define the group, and the other shared values in parentheses.
const SUBJECT: &str = concat!(
    r#"[{{ "FIRING:" ~ firing if status == "firing" else "RESOLVED" }}] "#,
    r#"{{ group_labels | pairs | map(attribute="value") | join(" ") }} "#,
    r#"{% for other in labels | without(group_labels | list) | pairs %}"#,
    r#"{{ "(" if loop.first else " " }}{{ other.value }}{{ ")" if loop.last else "" }}{% endfor %}"#,
);

pub(super) fn find(name: &str) -> Option<BuiltIn> {
    Some(match name {
        "__subject" => BuiltIn::Jinja(SUBJECT),
        "__alertmanagerURL" => BuiltIn::Jinja("{{ external_url }}"),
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
