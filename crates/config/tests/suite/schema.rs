//! The JSON Schema of the configuration.

use serde_json::{Value, json};
use tidegate_config::Registry;

use crate::pager::registry;

/// Returns the schema of the sink or source `kind`.
fn of<'a>(schema: &'a Value, table: &str, kind: &str) -> &'a Value {
    let key = if table == "source" { "type" } else { "sink" };
    let all = schema["properties"][table]["items"]["anyOf"].as_array().expect("a schema for each type");
    let found = all.iter().find(|schema| schema["properties"][key]["anyOf"][0]["enum"][0] == kind);
    &found.expect("the type is registered")["properties"]
}

/// Returns the schema of a key without its default, and with only the form of the value as its description.
pub(crate) fn form(property: &Value) -> Value {
    let mut form = property.as_object().expect("a schema").clone();
    form.remove("default");
    let description = form.remove("description").unwrap_or_default();
    let value = description
        .as_str()
        .unwrap_or_default()
        .lines()
        .find_map(|line| line.strip_prefix("Value: ")?.strip_suffix('.'));
    form.extend(value.map(|value| ("description".to_owned(), value.into())));
    form.into()
}

#[test]
fn the_schema_has_defaults_except_where_a_key_is_inherited() {
    let schema = Registry::standard().schema();
    assert_eq!(of(&schema, "source", "host")["interval"]["default"], "10s");
    let disk = &schema["properties"]["detector"]["properties"]["disk-usage"]["properties"];
    assert_eq!(disk["open"]["properties"]["above"]["default"], 0.8);
    assert_eq!(disk["override"]["items"]["properties"]["open"]["properties"]["above"].get("default"), None);
    assert!(!schema.to_string().contains("..\""), "a key is described twice");
    assert!(!schema.to_string().contains(".md"), "editors cannot follow links");
}

#[test]
fn the_schema_has_the_type_of_each_key() {
    let schema = Registry::standard().schema();
    let slack = of(&schema, "integration", "slack");
    assert_eq!(form(&slack["channel_id"]), json!({ "type": ["string", "object"] }));
    assert_eq!(form(&slack["muted"]), json!({ "type": "boolean" }));
    let duration = json!({ "type": ["string", "object"], "description": "a duration in quotes, such as \"30s\"" });
    assert_eq!(form(&slack["timeout"]), duration);
    for table in [slack, &slack["route"]["items"]["properties"]] {
        assert_eq!(form(&table["repeat_interval"]), duration);
        assert_eq!(form(&table["send_resolved"]), json!({ "type": "boolean" }));
    }
    assert_eq!(
        form(&schema["properties"]["inhibit"]["items"]["properties"]["own_issues"]),
        json!({ "type": "boolean" })
    );
    assert_eq!(slack["token"]["type"], json!(["string", "object"]));
    assert_eq!(form(&of(&schema, "source", "kurrentdb")["include"]["items"]), json!({ "type": ["string", "object"] }));
    let detectors = &schema["properties"]["detector"]["properties"];
    assert_eq!(form(&detectors["core-load"]["properties"]["open"]["properties"]["for"]), duration);
    let log_rule = &schema["properties"]["rule"]["items"]["anyOf"][1]["properties"];
    assert_eq!(form(&log_rule["open"]["properties"]["within"]), duration);
    assert!(log_rule["name"].is_object() && log_rule["labels"].is_object());
    assert_eq!(form(&schema["properties"]["heartbeat"]["properties"]["interval"]), duration);
    assert_eq!(schema["properties"]["mute"]["items"]["properties"]["days"]["items"]["anyOf"][0]["enum"][0], "mon");
}

#[test]
fn the_schema_accepts_a_variable_for_a_word_and_any_spelling_of_a_severity() {
    let schema = Registry::standard().schema();
    let slack = of(&schema, "integration", "slack");
    let day = &schema["properties"]["mute"]["items"]["properties"]["days"]["items"];
    for word in [&slack["sink"], &slack["source"]["anyOf"][0], day] {
        assert_eq!(word["anyOf"][1], json!({ "type": "object", "required": ["env"] }));
    }
    let severity = json!([{ "enum": ["info", "warning", "error", "critical"] }, { "type": ["string", "object"] }]);
    assert_eq!(slack["min_severity"]["anyOf"], severity);
}

#[test]
fn the_schema_has_the_types_of_custom_sinks() {
    let schema = registry().schema();
    assert!(of(&schema, "integration", "pager")["pin"].is_object());
}
