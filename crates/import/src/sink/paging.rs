//! Converts `pagerduty_configs` and `opsgenie_configs`.

use super::templates::is_literal;
use super::{Builder, Secret};
use crate::error::Result;
use crate::field::Field;
use crate::note::NoteKind;
use crate::toml::quote;
use crate::yaml::Value;

/// Alertmanager's default is `error`. A critical alert must still page again. Own issues keep their severity, except for the
/// digest, which stands for alerts.
const DEFAULT_SEVERITY: &str = r#"{{ severity if severity == "critical" or (labels.origin == "tidegate" and kind != "issue-digest") else "error" }}"#;

pub(super) fn pagerduty(builder: &mut Builder<'_>) -> Result<()> {
    let key = match Secret::read(&builder.config, "service_key")? {
        None => Secret::read(&builder.config, "routing_key")?,
        key => {
            let message =
                "tidegate uses PagerDuty's Events API v2. Check the former `service_key` with `tidegate test`.";
            builder.note(NoteKind::Review, message);
            key
        }
    };
    builder.set_secret("routing_key", key);
    let url = builder.base_url("url", "/v2/enqueue")?;
    match url.map(|url| url.trim_end_matches("/generic/2010-04-15/create_event.json")) {
        None | Some("https://events.pagerduty.com") => {}
        Some("https://events.eu.pagerduty.com") => builder.set_text("region", "eu"),
        Some(url) => builder.set_text("endpoint", url),
    }
    let severity = match builder.audience(builder.config.get("severity")?)? {
        None => DEFAULT_SEVERITY.to_owned(),
        Some(severity) if is_literal(&severity) => severity.to_ascii_lowercase(),
        // Alertmanager also sends `error` if the template writes nothing.
        Some(template) => ["{% set chosen %}", &template, r#"{% endset %}{{ chosen | trim or "error" }}"#].concat(),
    };
    builder.sink.keys.string("severity", &severity);
    for key in ["class", "component", "group"] {
        builder.copy_audience(key)?;
    }
    if let Some(details) = builder.config.get("details")? {
        // Nested values stay in the list of unused keys.
        for (name, _) in details.entries()?.iter().filter(|(_, node)| matches!(node.value, Value::Text(_))) {
            let Some(detail) = details.get(name)? else { continue };
            if let Some(template) = builder.translate(&detail.path, detail.text()?, NoteKind::NotConverted) {
                builder.sink.keys.entry("details", name, &quote(&template));
            }
        }
    }
    builder.copy_text("description", "summary")
}

pub(super) fn opsgenie(builder: &mut Builder<'_>) -> Result<()> {
    builder.set_secret("api_key", builder.inherit("api_key", Secret::read)?);
    match builder.base_url("api_url", "/v2/alerts")? {
        None | Some("https://api.opsgenie.com") => {}
        Some("https://api.eu.opsgenie.com") => builder.set_text("region", "eu"),
        Some("https://api.atlassian.com/jsm/ops/integration") => builder.set_text("flavor", "jsm"),
        Some(url) => builder.set_text("endpoint", url),
    }
    builder.copy_audience("priority")?;
    if let Some(tags) = builder.config.get("tags")? {
        // The sink also splits the result of a template at its commas.
        let tags = match builder.items(&tags)? {
            Some(items) => items,
            None => Vec::from_iter(builder.audience(Some(tags))?),
        };
        builder.sink.keys.list("tags", &tags);
    }
    let mut tables = Vec::new();
    for responder in builder.config.list("responders")? {
        tables.extend(responders(builder, &responder)?);
    }
    if !tables.is_empty() {
        builder.sink.keys.raw("responders", &format!("[{}]", tables.join(", ")));
    }
    builder.copy_text("message", "summary")?;
    builder.copy_text("description", "cause")
}

/// Converts a responder into inline tables. The type `teams` names several.
fn responders(builder: &mut Builder<'_>, responder: &Field<'_>) -> Result<Vec<String>> {
    let kind = responder.read("type", Field::text)?.unwrap_or_default().to_ascii_lowercase();
    let table = |kind: &str, key: &str, value: &str| format!("{{ type = {}, {key} = {} }}", quote(kind), quote(value));
    if kind == "teams"
        && let Some(names) = builder.items(&responder.require("name")?)?
    {
        return Ok(names.iter().map(|name| table("team", "name", name)).collect());
    }
    if matches!(kind.as_str(), "team" | "user" | "escalation" | "schedule") {
        for key in ["id", "username", "name"] {
            if let Some(value) = builder.audience(responder.get(key)?)? {
                return Ok(vec![table(&kind, key, &value)]);
            }
        }
    }
    let message =
        "These responders are not notified. Add each to `responders`, with a fixed `type` and one name or ID.";
    builder.notes.add(NoteKind::Review, &responder.path, message);
    Ok(Vec::new())
}
