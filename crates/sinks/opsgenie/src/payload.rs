//! The request bodies.

use serde_json::{Map, Value, json};
use tidegate_event::text::{self, cut, line};
use tidegate_event::{Acknowledgement, IssueEvent, Reading, Severity, figure};
use tidegate_sink::FieldValues;

use crate::fields;

/// The `source` of each request. Without it, the service shows the IP address.
const SOURCE: &str = "tidegate";

// The service's limits, in characters. UTF-16 units are never fewer, however the service counts.
const MESSAGE: usize = 130;
const ENTITY: usize = 512;
const USER: usize = 100;
const TAG: usize = 50;
const MAX_TAGS: usize = 20;
// A description is limited to 15,000 and a note to 25,000. The sum of these parts is lower.
const CAUSE: usize = 7_000;
const REMEDY: usize = 3_500;
const MEASUREMENTS: usize = 2_500;
const ACKNOWLEDGEMENT: usize = 1_200;
const RESOURCE: usize = 600;
const NAME: usize = 150;
/// The limit of all details together, including their keys.
const DETAILS: usize = 8_000;
const DETAIL: usize = 1_200;
/// The highest number of measurements shown.
const READINGS: usize = 20;

/// Returns the body that creates an alert. Fields that an update cannot set contain no measured values.
pub(crate) fn create(issue: &IssueEvent, fields: &FieldValues) -> Value {
    let mut body = json!({
        "message": message(issue),
        "alias": issue.key.pager_id(),
        "description": description(issue),
        "priority": fields::priority(issue, fields),
        "tags": tags(issue, fields),
        "details": details(issue),
        "source": SOURCE,
    });
    if !issue.key.resource().is_empty() {
        body["entity"] = line(&issue.key.resource().to_string(), ENTITY).into();
    }
    body
}

/// Returns the headline.
pub(crate) fn message(issue: &IssueEvent) -> String {
    let summary = issue.key.shorten_title(&issue.summary, MESSAGE);
    let texts = [&summary, &**issue.key.kind(), "Issue without a summary"];
    texts.map(|text| line(text, MESSAGE)).into_iter().find(|text| !text.is_empty()).unwrap_or_default()
}

/// Returns the current state of an open issue.
pub(crate) fn description(issue: &IssueEvent) -> String {
    let resource = issue.location();
    let resource = if resource.is_empty() { String::new() } else { line(&resource.to_string(), RESOURCE) + "\n" };
    let command = issue.guide_command().map(|command| format!("Guide: run `{command}`"));
    let links = issue.links().into_iter().map(|link| format!("{}: {}", link.title, link.url));
    let links = command.into_iter().chain(links).collect::<Vec<_>>().join("\n");
    let acknowledgement = issue.acknowledgement().map(acknowledged_by).unwrap_or_default();
    let cause = cut(&issue.cause, CAUSE.saturating_sub(links.len() + acknowledgement.len()));
    let what_to_do = if issue.remedy.contains('\n') { "What to do:\n" } else { "What to do: " };
    paragraphs([
        acknowledgement,
        cause,
        if issue.stale { IssueEvent::STALE_NOTE.to_owned() } else { String::new() },
        if issue.is_recovered() { String::new() } else { titled(what_to_do, cut(&issue.remedy, REMEDY)) },
        links,
        titled("Where: ", resource) + "Since: " + &issue.since_for_message(),
        titled("Measured:\n", measurements(issue)),
        footer(issue),
    ])
}

/// Returns the body of a note that updates an alert whose fields cannot be changed.
pub(crate) fn note(issue: &IssueEvent, fields: &FieldValues) -> Value {
    let headline = if issue.is_recovered() {
        format!("Recovered: {}", line(&issue.key.shorten_title(issue.title(), MESSAGE), MESSAGE))
    } else {
        format!("Now {} ({}): {}", issue.severity, fields::priority(issue, fields), message(issue))
    };
    json!({ "source": SOURCE, "note": paragraphs([headline, description(issue)]) })
}

/// Returns the body that acknowledges an alert.
pub(crate) fn acknowledge(acknowledgement: &Acknowledgement) -> Value {
    json!({ "source": SOURCE, "user": line(&acknowledgement.author, USER), "note": acknowledged_by(acknowledgement) })
}

fn acknowledged_by(acknowledgement: &Acknowledgement) -> String {
    line(&acknowledgement.to_string(), ACKNOWLEDGEMENT)
}

/// Returns the body that closes an alert before a new one is created. `reason` is a sentence.
pub(crate) fn replace(reason: &str) -> Value {
    json!({ "source": SOURCE, "note": format!("{reason} A new alert replaces this one.") })
}

pub(crate) fn close_without_note() -> Value {
    json!({ "source": SOURCE })
}

/// Returns the body that closes the alert of a resolved issue.
pub(crate) fn close(issue: &IssueEvent) -> Value {
    let note = paragraphs([
        cut(&issue.cause, CAUSE),
        format!("Closed after {}. Opened {}.", figure::span(issue.at - issue.opened_at), figure::time(issue.opened_at)),
        if issue.duration() == issue.at - issue.opened_at {
            String::new()
        } else {
            format!("Problem seen: {}.", issue.since())
        },
        titled("Measured:\n", measurements(issue)),
        footer(issue),
    ]);
    json!({ "source": SOURCE, "note": note })
}

/// Returns the priority. The service's own default is P3.
pub(crate) fn priority(severity: Severity) -> &'static str {
    match severity {
        Severity::Critical => "P1",
        Severity::Error => "P2",
        Severity::Warning => "P3",
        Severity::Info => "P5",
    }
}

fn tags(issue: &IssueEvent, fields: &FieldValues) -> Vec<String> {
    let cluster = issue.key.resource().cluster.as_deref().unwrap_or_default();
    let mut tags: Vec<String> = Vec::new();
    for tag in [SOURCE, issue.key.kind(), cluster].into_iter().chain(fields::tags(fields)) {
        let tag = line(tag, TAG);
        if !tag.is_empty() && !tags.contains(&tag) && tags.len() < MAX_TAGS {
            tags.push(tag);
        }
    }
    tags
}

fn details(issue: &IssueEvent) -> Map<String, Value> {
    let resource = issue.key.resource();
    let name = |name: &Option<tidegate_event::Name>| name.as_deref().map(|name| line(name, DETAIL)).unwrap_or_default();
    let details = [
        ("kind", line(issue.key.kind(), DETAIL)),
        ("cluster", name(&resource.cluster)),
        ("node", name(&resource.node)),
        ("part", name(&resource.part)),
        ("episode", issue.episode.to_string()),
        ("opened_at", figure::time(issue.opened_at)),
        ("guide", issue.guide_url().unwrap_or_default()),
    ];
    let details: Vec<_> = details.into_iter().filter(|(_, value)| !value.is_empty()).collect();
    let used = details.iter().map(|(name, value)| name.len() + value.encode_utf16().count()).sum();
    let is_taken = |label: &str| details.iter().any(|(name, _)| *name == label);
    let labels = issue.labels_within(DETAILS.saturating_sub(used), is_taken);
    let all = details.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(labels);
    all.map(|(name, value)| (name, value.into())).collect()
}

fn titled(title: &str, text: String) -> String {
    if text.is_empty() { text } else { format!("{title}{text}") }
}

fn paragraphs<const N: usize>(texts: [String; N]) -> String {
    texts.into_iter().filter(|text| !text.is_empty()).collect::<Vec<_>>().join("\n\n")
}

fn measurements(issue: &IssueEvent) -> String {
    let shown =
        |reading: &Reading| format!("- {}: {}", line(&reading.name, NAME), line(&figure::reading(reading), NAME));
    text::list(issue.shown_evidence().iter().map(shown), READINGS, MEASUREMENTS)
}

fn footer(issue: &IssueEvent) -> String {
    let kind = line(issue.key.kind(), NAME);
    let was = if issue.is_closed() { "was " } else { "" };
    format!(
        "{kind} · {was}{} · event {} · episode {} · {}",
        issue.severity,
        issue.sequence,
        issue.episode,
        figure::time(issue.at)
    )
}

#[cfg(test)]
mod tests;
