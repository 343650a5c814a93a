//! The event format of *Send an Alert Event*. Text lengths are in UTF-16 code units.

use serde_json::Value;
use tidegate_event::time;

use crate::model::http::utf16_length;

const KEY: usize = 32;
const DEDUP_KEY: usize = 255;
const SUMMARY: usize = 1_024;
const FIELDS: [&str; 7] = ["event_action", "dedup_key", "payload", "client", "client_url", "links", "images"];
const PAYLOAD: [&str; 8] =
    ["summary", "source", "severity", "timestamp", "component", "group", "class", "custom_details"];

/// Returns the errors of a routing key, in PagerDuty's words.
pub(super) fn key(key: &Value) -> Vec<String> {
    let Some(key) = key.as_str().filter(|key| !key.is_empty()) else {
        return vec!["'routing_key' is missing or blank".to_owned()];
    };
    let mut errors = Vec::new();
    if key.chars().count() != KEY {
        errors.push(format!("Length of 'routing_key' is incorrect (should be {KEY} characters)"));
    }
    if !key.chars().all(|letter| letter.is_ascii_alphanumeric()) {
        errors.push("'routing_key' cannot contain non-alphanumeric characters.".to_owned());
    }
    errors
}

/// Returns the errors of an event without its routing key.
pub(super) fn event(body: &Value) -> Vec<String> {
    let mut errors = Errors::default();
    let action = body["event_action"].as_str().unwrap_or_default();
    if !["trigger", "acknowledge", "resolve"].contains(&action) {
        errors.push("event_action", "must be trigger, acknowledge or resolve");
    }
    errors.check_names("", body, &FIELDS);
    errors.check_text("dedup_key", &body["dedup_key"], action != "trigger", DEDUP_KEY);
    if action == "trigger" {
        payload(&mut errors, &body["payload"]);
        errors.check_text("client", &body["client"], false, usize::MAX);
        errors.check_text("client_url", &body["client_url"], false, usize::MAX);
    } else if body.get("client").is_some() || body.get("client_url").is_some() {
        errors.push("client", "is only valid in triggers");
    }
    links(&mut errors, body);
    errors.0
}

fn payload(errors: &mut Errors, payload: &Value) {
    if !payload.is_object() {
        return errors.push("payload", "is missing or blank");
    }
    errors.check_names("payload.", payload, &PAYLOAD);
    errors.check_text("payload.summary", &payload["summary"], true, SUMMARY);
    errors.check_text("payload.source", &payload["source"], true, usize::MAX);
    for name in ["component", "group", "class"] {
        errors.check_text(&format!("payload.{name}"), &payload[name], false, usize::MAX);
    }
    if !["critical", "error", "warning", "info"].iter().any(|word| payload["severity"] == *word) {
        let message = "is invalid (must be one of the following: 'critical', 'warning', 'error' or 'info')";
        errors.push("payload.severity", message);
    }
    let timestamp = &payload["timestamp"];
    if !timestamp.is_null() && time::deserialize(timestamp).is_err() {
        errors.push("payload.timestamp", "is not an ISO 8601 timestamp");
    }
    if !payload["custom_details"].is_null() && !payload["custom_details"].is_object() {
        errors.push("payload.custom_details", "is not an object");
    }
}

fn links(errors: &mut Errors, body: &Value) {
    for (list, field, schemes) in [("links", "href", &["https://", "http://"][..]), ("images", "src", &["https://"])] {
        let Some(items) = body.get(list) else { continue };
        let is_valid =
            |item: &Value| item[field].as_str().is_some_and(|url| schemes.iter().any(|scheme| url.starts_with(scheme)));
        if !items.as_array().is_some_and(|items| items.iter().all(is_valid)) {
            errors.push(list, &format!("is not a list of objects with {field}"));
        }
    }
}

#[derive(Default)]
struct Errors(Vec<String>);

impl Errors {
    fn push(&mut self, field: &str, message: &str) {
        self.0.push(format!("'{field}' {message}"));
    }

    fn check_text(&mut self, field: &str, value: &Value, required: bool, longest: usize) {
        match value.as_str() {
            Some(text) if text.trim().is_empty() => self.push(field, "is missing or blank"),
            Some(text) if utf16_length(text) > longest => {
                self.push(field, &format!("is too long (maximum is {longest} characters)"));
            }
            None if required || !value.is_null() => self.push(field, "is missing or blank"),
            Some(_) | None => {}
        }
    }

    /// Reports undocumented fields: they are typing errors of the client.
    fn check_names(&mut self, prefix: &str, value: &Value, known: &[&str]) {
        for name in value.as_object().into_iter().flat_map(|fields| fields.keys()) {
            if !known.contains(&name.as_str()) {
                self.push(&format!("{prefix}{name}"), "is unknown");
            }
        }
    }
}
