//! Lists the keys that the conversion has not used.

use crate::field::Field;
use crate::note::NoteKind::{NotConverted, Review};
use crate::note::{NoteKind, Notes};

pub(crate) fn list(field: &Field<'_>, notes: &mut Notes) {
    for item in field.items().unwrap_or_default() {
        list(&item, notes);
    }
    for (key, node) in field.entries().unwrap_or_default() {
        let child = field.child(key, node);
        if node.is_used.get() {
            list(&child, notes);
        } else {
            let (kind, message) = explain(key, &child);
            notes.add(kind, &child.path, message);
        }
    }
}

/// Excludes the keys below `field` from the list, after a note on the whole of it.
pub(crate) fn skip(field: &Field<'_>) {
    field.items().unwrap_or_default().iter().for_each(skip);
    for (key, node) in field.entries().unwrap_or_default() {
        node.is_used.set(true);
        skip(&field.child(key, node));
    }
}

fn explain(key: &str, field: &Field<'_>) -> (NoteKind, &'static str) {
    match key {
        "channel" => {
            (Review, "tidegate posts to the default channel of a Slack webhook. Use one webhook for each channel.")
        }
        "responders" | "teams" => (Review, "tidegate sets no responders. Use the API key of the team."),
        "priority" | "severity" => (Review, "tidegate derives the priority from the alert's label `severity`."),
        _ if field.path.contains(".http_config") => {
            (Review, "Requests are sent without these HTTP credentials and settings. For a proxy, set HTTPS_PROXY.")
        }
        _ if key.ends_with("_configs") || key.starts_with("smtp_") => {
            (Review, "Only Slack, PagerDuty, Opsgenie and webhook receivers are converted.")
        }
        _ if key == "templates" || field.text().is_ok_and(|text| text.contains("{{")) => {
            (NotConverted, "Rewrite Go templates in [integration.text], with `labels.NAME` and `annotations.NAME`.")
        }
        _ => (NotConverted, "These keys are unused, unknown or have no equivalent."),
    }
}
