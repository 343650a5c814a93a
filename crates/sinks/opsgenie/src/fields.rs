//! The keys of an integration or a route that set the priority, the responders and the tags.

use std::collections::BTreeMap;

use tidegate_event::IssueEvent;
use tidegate_sink::{Field, FieldValues};

const PRIORITY: &str = "priority";
const RESPONDERS: &str = "responders";
const TAGS: &str = "tags";

/// The most responders that the service accepts.
const MAX_RESPONDERS: usize = 50;

pub(crate) fn declared() -> [Field; 3] {
    let responder = "a `type` (team, user, escalation or schedule) and one of `name`, `username`, `id`";
    [
        Field::checked_text(PRIORITY, "one of P1, P2, P3, P4, P5", |text| parse_priority(text).is_some()),
        Field::tables(RESPONDERS, responder, is_responder).for_recipients(),
        Field::list(TAGS),
    ]
}

fn parse_priority(text: &str) -> Option<&'static str> {
    ["P1", "P2", "P3", "P4", "P5"].into_iter().find(|priority| priority.eq_ignore_ascii_case(text))
}

fn is_responder(table: &BTreeMap<String, String>) -> bool {
    let has_type =
        table.get("type").is_some_and(|kind| ["team", "user", "escalation", "schedule"].contains(&kind.as_str()));
    let has_name = ["name", "username", "id"].iter().any(|key| table.get(*key).is_some_and(|name| !name.is_empty()));
    has_type && has_name && table.len() == 2
}

/// Returns the configured priority, or else that of the severity.
pub(crate) fn priority(issue: &IssueEvent, fields: &FieldValues) -> &'static str {
    fields.text(PRIORITY).and_then(parse_priority).unwrap_or(crate::payload::priority(issue.severity))
}

pub(crate) fn responders(fields: &FieldValues) -> &[BTreeMap<String, String>] {
    let all = fields.tables(RESPONDERS);
    &all[..all.len().min(MAX_RESPONDERS)]
}

/// Returns the configured tags. One template can give several, separated by commas.
pub(crate) fn tags(fields: &FieldValues) -> impl Iterator<Item = &str> {
    fields.list(TAGS).iter().flat_map(|tags| tags.split(',')).map(str::trim)
}
