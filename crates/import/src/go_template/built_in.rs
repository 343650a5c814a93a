//! Replacements for the short templates that are built into Alertmanager.

use super::fields::GROUP_LABELS;

pub(super) enum BuiltIn {
    /// The same as the template with this name, which a file may define.
    Alias(&'static str),
    /// Prints a field of the notification.
    Field(&'static str),
    Jinja(String),
    /// A Go template, which can call those that a file defines.
    Go(String),
}

const ALERT_LIST: &str = "{{ range . }}Labels:\n{{ range .Labels.SortedPairs }} - {{ .Name }} = {{ .Value }}\n{{ end }}\
                          Annotations:\n{{ range .Annotations.SortedPairs }} - {{ .Name }} = {{ .Value }}\n{{ end }}\
                          Source: {{ .GeneratorURL }}\n{{ end }}";

const ANNOTATIONS: &str = r#"{{ .CommonAnnotations.SortedPairs.Values | join " " }}"#;

/// Returns `start`, and the lists of the firing and of the resolved alerts. `margin` surrounds each list.
fn alert_lists(start: &str, margin: &str) -> BuiltIn {
    let list = |status: &str| {
        let call = format!(r#"{{{{ template "__text_alert_list" .Alerts.{status} }}}}"#);
        format!("\n{{{{ if .Alerts.{status} }}}}{margin}Alerts {status}:\n{call}{margin}{{{{ end }}}}")
    };
    BuiltIn::Go([start, &list("Firing"), &list("Resolved"), margin].concat())
}

/// Returns the status, the values that define the group, and the other shared values in parentheses.
fn subject(common_labels: &str) -> String {
    [
        r#"[{{ "FIRING:" ~ firing if status == "firing" else "RESOLVED" }}] "#,
        &format!(r#"{{{{ {GROUP_LABELS} | pairs | map(attribute="value") | join(" ") }}}} "#),
        &format!("{{% for other in {common_labels} | without({GROUP_LABELS} | list) | pairs %}}"),
        r#"{{ "(" if loop.first else " " }}{{ other.value }}{{ ")" if loop.last else "" }}{% endfor %}"#,
    ]
    .concat()
}

pub(super) fn find(name: &str, common_labels: &str) -> Option<BuiltIn> {
    Some(match name {
        "__subject" => BuiltIn::Jinja(subject(common_labels)),
        "__alertmanagerURL" => BuiltIn::Field("ExternalURL"),
        "__alertmanager" => BuiltIn::Go("Alertmanager".to_owned()),
        "__text_alert_list" => BuiltIn::Go(ALERT_LIST.to_owned()),
        "opsgenie.default.description" => alert_lists(ANNOTATIONS, ""),
        "pushover.default.message" | "sns.default.message" => alert_lists(ANNOTATIONS, "\n"),
        "discord.default.message" | "telegram.default.message" => alert_lists("", "\n"),
        "__description" | "slack.default.footer" | "slack.default.pretext" | "slack.default.text" => {
            BuiltIn::Go(String::new())
        }
        "pagerduty.default.client" | "slack.default.username" => BuiltIn::Alias("__alertmanager"),
        "pagerduty.default.instances" => BuiltIn::Alias("__text_alert_list"),
        "discord.default.title"
        | "email.default.subject"
        | "msteams.default.title"
        | "msteamsv2.default.title"
        | "opsgenie.default.message"
        | "pagerduty.default.description"
        | "pushover.default.title"
        | "slack.default.title"
        | "sns.default.subject" => BuiltIn::Alias("__subject"),
        "opsgenie.default.source" | "pagerduty.default.clientURL" | "slack.default.titlelink" => {
            BuiltIn::Alias("__alertmanagerURL")
        }
        _ => return None,
    })
}
