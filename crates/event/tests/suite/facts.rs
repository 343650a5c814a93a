//! The values that an issue has in addition to its public fields.

use serde_json::{Value, json};
use tidegate_event::{IssueEvent, IssueKey};

const AT: &str = "2026-11-24T03:00:00.000Z";

/// Returns each optional field of `key` in the JSON form.
fn values() -> Value {
    let bare = json!({ "kind": "Slow", "resource": {}, "id": "Slow" });
    json!({
        "annotations": { "runbook_url": "https://example.com" },
        "extra_labels": { "job": "db" },
        "source_labels": { "team": "data" },
        "node_address": "10.0.0.1:2113",
        "incident": "i1",
        "group": { "labels": {}, "firing": 2, "alerts": [] },
        "addressee": { "key": bare, "severity": "error", "summary": "Slow" },
        "acknowledgement": { "author": "anna", "at": AT },
        "stability": "unstable",
        "notes": " The node is scavenging.",
        "reason": "The disk was full",
        "within_limit": true,
        "catching_up": true,
        "circumstances": {
            "is_outage": true, "forbids_start": false, "had_lone_leader": false, "last_copies": 1,
        },
        "began_at": AT,
        "last_seen_at": AT,
        "problem": { "severity": "critical", "summary": "Down", "cause": "" },
        "moved": true,
        "waits_for_streams": true,
        "raised": true,
        "is_on_host": true,
    })
}

fn issue(mut key: Value) -> Value {
    (key["kind"], key["resource"], key["id"]) = (json!("Slow"), json!({}), json!("Slow"));
    json!({
        "key": key, "episode": "019ac8f0-0000-7000-8000-000000000000", "sequence": 1, "state": "open", "severity": "error",
        "summary": "Slow", "cause": "", "remedy": "", "evidence": [], "stale": false, "opened_at": AT, "at": AT,
    })
}

fn read(json: &Value) -> IssueEvent {
    serde_json::from_str(&json.to_string()).expect("an issue")
}

#[test]
fn all_values_survive_a_round_trip() {
    let written = issue(values());
    assert_eq!(serde_json::to_value(read(&written)).expect("JSON"), written);
}

#[test]
fn each_value_makes_events_differ_and_leaves_their_keys_equal() {
    let bare = read(&issue(json!({})));
    for (name, value) in values().as_object().expect("an object") {
        let other = read(&issue(json!({ name: value })));
        assert_ne!(other, bare, "{name}");
        assert_eq!(other.key, bare.key, "{name}");
    }
}

#[test]
fn key_has_no_facts_of_its_event() {
    let key: IssueKey = read(&issue(values())).key;
    let written = serde_json::to_value(key).expect("JSON");
    assert_eq!((written.get("acknowledgement"), &written["annotations"]), (None, &values()["annotations"]));
}
