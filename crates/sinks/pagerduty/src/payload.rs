//! The bodies of requests.

use serde_json::{Map, Value, json};
use tidegate_event::text::{cut, line, list};
use tidegate_event::{IssueEvent, IssueKey, Name, Reading, Resource, Severity, figure, time};
use uuid::Uuid;

use crate::Link;
use crate::link::MAX_LINKS;

/// The longest summary PagerDuty accepts. All limits of texts are in units of UTF-16.
const SUMMARY: usize = 1_024;
/// The longest name of a node, a kind and the like. PagerDuty documents no limit for them; this is the one of a `dedup_key`.
pub(crate) const NAME: usize = 255;
/// The longest text in the details, and the total length of the labels. There are three such texts, with at most three bytes
/// of JSON per unit, so an event stays far below PagerDuty's limit of 512 KB.
pub(crate) const LONG: usize = 8_000;
/// The longest resource, which has three names.
const RESOURCE: usize = 800;
const MAX_READINGS: usize = 20;
/// The total length of the labels in a minimal event.
const MINIMAL_LABELS: usize = 1_000;

/// A `dedup_key` that no issue has.
pub(crate) const PROBE_KEY: &str = "tidegate:probe";
/// The name of the detail with the [`key_hash`].
pub(crate) const KEY_HASH: &str = "key_hash";
/// The name of the detail that marks a minimal event.
pub(crate) const NOTE: &str = "note";

const OMITTED: &str = "The details were omitted because the event was too large.";

/// The amount of detail in an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    Full,
    /// Without links, and with only the source labels as details, for when the full event is too large.
    Minimal,
}

/// Returns the body of a request about `issue`, without the routing key.
pub(crate) fn body(issue: &IssueEvent, links: &[Link], detail: Detail) -> Map<String, Value> {
    if issue.is_closed() {
        return resolve(issue);
    }
    let mut body = Map::new();
    body.insert("dedup_key".to_owned(), dedup_key(&issue.key).into());
    body.insert("event_action".to_owned(), "trigger".into());
    body.insert("client".to_owned(), "tidegate".into());
    if let Some(url) = issue.url() {
        body.insert("client_url".to_owned(), url.into());
    }
    body.insert("payload".to_owned(), payload(issue, detail).into());
    let own = issue.links().into_iter().map(|link| json!({ "href": link.url, "text": link.title }));
    let links = links.iter().filter_map(|link| link.of(&issue.key)).chain(own);
    let links: Vec<Value> = links.take(MAX_LINKS).collect();
    if detail == Detail::Full && !links.is_empty() {
        body.insert("links".to_owned(), links.into());
    }
    body
}

/// Returns the body that resolves the alert of `issue`.
pub(crate) fn resolve(issue: &IssueEvent) -> Map<String, Value> {
    resolve_key(dedup_key(&issue.key))
}

/// Returns the body that acknowledges the alert of `issue`.
pub(crate) fn acknowledge(issue: &IssueEvent) -> Map<String, Value> {
    present([("dedup_key", dedup_key(&issue.key)), ("event_action", "acknowledge".to_owned())])
}

/// Returns the body of a probe: it resolves an alert that does not exist.
pub(crate) fn probe_body() -> Map<String, Value> {
    resolve_key(PROBE_KEY.to_owned())
}

fn resolve_key(dedup_key: String) -> Map<String, Value> {
    present([("dedup_key", dedup_key), ("event_action", "resolve".to_owned())])
}

/// Returns the issue's ID. An issue without kind and resource has an empty ID, which PagerDuty rejects, so it gets a fixed
/// key.
pub(crate) fn dedup_key(key: &IssueKey) -> String {
    first([key.pager_id(), "tidegate:nameless".to_owned()])
}

/// Returns a hash that distinguishes the alerts of two routing keys. It must never change, and is too short to reveal the key.
pub(crate) fn key_hash(routing_key: &str) -> String {
    let hash = Uuid::new_v5(&Uuid::nil(), routing_key.as_bytes()).as_fields().0;
    format!("{hash:08x}")
}

fn payload(issue: &IssueEvent, detail: Detail) -> Map<String, Value> {
    let Resource { cluster, node, part } = issue.key.resource();
    let name = |name: &Option<Name>| name.as_deref().map(|name| line(name, NAME)).unwrap_or_default();
    let (cluster, node, part, kind) = (name(cluster), name(node), name(part), line(issue.key.kind(), NAME));
    let mut payload = present([
        ("summary", first([line(&issue.summary, SUMMARY), kind.clone(), "unnamed issue".to_owned()])),
        ("severity", severity(issue.severity).to_owned()),
        ("source", first([node, cluster.clone(), part.clone(), "tidegate".to_owned()])),
        ("timestamp", time::format(time::truncate(issue.at))),
        ("component", part),
        ("group", cluster),
        ("class", kind),
    ]);
    let (mut details, room) = match detail {
        Detail::Full => (details(issue), LONG),
        Detail::Minimal => (present([(NOTE, OMITTED.to_owned())]), MINIMAL_LABELS),
    };
    // The sink recognises its alerts by these two details, so a label must not set them even if they are absent.
    let labels = issue.labels_within(room, |name| details.contains_key(name) || ["episode", KEY_HASH].contains(&name));
    details.extend(labels.into_iter().map(|(name, value)| (name, value.into())));
    payload.insert("custom_details".to_owned(), details.into());
    payload
}

fn details(issue: &IssueEvent) -> Map<String, Value> {
    let resource = issue.location();
    let mut details = present([
        ("acknowledgement", issue.acknowledgement().map(|given| line(&given.to_string(), SUMMARY)).unwrap_or_default()),
        ("cause", cut(&issue.cause, LONG)),
        ("remedy", cut(&issue.remedy, LONG)),
        ("guide", issue.guide_command().unwrap_or_default()),
        ("measured", readings(issue)),
        ("where", if resource.is_empty() { String::new() } else { line(&resource.to_string(), RESOURCE) }),
        ("since", issue.since_for_message()),
        ("stale", if issue.stale { IssueEvent::STALE_NOTE.to_owned() } else { String::new() }),
        ("episode", issue.episode.to_string()),
    ]);
    details.insert("event".to_owned(), issue.sequence.into());
    details
}

fn severity(severity: Severity) -> &'static str {
    match severity {
        Severity::Info => "info",
        Severity::Warning => "warning",
        Severity::Error => "error",
        Severity::Critical => "critical",
    }
}

/// Returns the texts that are not empty.
fn present<const N: usize>(texts: [(&str, String); N]) -> Map<String, Value> {
    texts.into_iter().filter(|(_, text)| !text.is_empty()).map(|(name, text)| (name.to_owned(), json!(text))).collect()
}

/// Returns the first text that is not empty.
fn first<const N: usize>(texts: [String; N]) -> String {
    texts.into_iter().find(|text| !text.is_empty()).unwrap_or_default()
}

fn readings(issue: &IssueEvent) -> String {
    let shown =
        |reading: &Reading| line(&format!("{}: {}", line(&reading.name, NAME), figure::reading(reading)), 2 * NAME);
    list(issue.shown_evidence().iter().map(shown), MAX_READINGS, LONG)
}

#[cfg(test)]
mod tests;
