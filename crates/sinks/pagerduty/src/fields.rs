//! The keys of an integration or a route that replace parts of an event.

use serde_json::{Map, Value};
use tidegate_event::text::{cut, line};
use tidegate_sink::{Field, FieldValues};

use crate::payload::{Detail, LONG, NAME};

const SEVERITY: &str = "severity";
const NAMES: [&str; 3] = ["class", "component", "group"];
const DETAILS: &str = "details";

pub(crate) fn declared() -> Vec<Field> {
    let severity = Field::checked_text(SEVERITY, "one of critical, error, warning, info", is_severity);
    NAMES.map(Field::text).into_iter().chain([severity, Field::map(DETAILS)]).collect()
}

fn is_severity(text: &str) -> bool {
    ["critical", "error", "warning", "info"].iter().any(|word| word.eq_ignore_ascii_case(text))
}

/// Sets the configured values in the body of a trigger event.
pub(crate) fn apply(body: &mut Map<String, Value>, fields: &FieldValues, detail: Detail) {
    let Some(payload) = body.get_mut("payload") else { return };
    if let Some(severity) = fields.text(SEVERITY).filter(|text| is_severity(text)) {
        payload[SEVERITY] = severity.to_ascii_lowercase().into();
    }
    for key in NAMES {
        if let Some(name) = fields.text(key) {
            payload[key] = line(name, NAME).into();
        }
    }
    if detail == Detail::Full {
        for (name, text) in fields.map(DETAILS) {
            payload["custom_details"][name] = cut(text, LONG).into();
        }
    }
}
