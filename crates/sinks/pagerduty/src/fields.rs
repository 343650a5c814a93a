//! The keys of an integration or a route that replace parts of an event.

use serde_json::{Map, Value};
use tidegate_event::text::{cut, line};
use tidegate_sink::{Field, FieldValues};

use crate::payload::{Detail, LONG, NAME, NOTE};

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
    let details = &mut payload["custom_details"];
    for (name, text) in fields.map(DETAILS) {
        if detail == Detail::Full {
            details[name] = cut(text, LONG).into();
        } else if let Some(label) = details.get_mut(name).filter(|_| name != NOTE) {
            // The label's own value could route a minimal event to another team.
            *label = cut(text, NAME).into();
        }
    }
}
