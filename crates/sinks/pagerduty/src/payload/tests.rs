use tidegate_event::internal::with_source_labels;
use tidegate_event::{Guide, IssueKey};
use tidegate_testkit::sample::{self, Episode};

use super::*;

/// Returns an issue with `text` in every field.
fn issue_with(text: &str) -> IssueEvent {
    let name = &text[..text.floor_char_boundary(1024)];
    let resource = Resource::new().with_cluster(name).with_node(name).with_part(name);
    IssueEvent {
        summary: text.to_owned(),
        cause: text.to_owned(),
        remedy: text.into(),
        evidence: vec![Reading::new(name, 0.5, name).with_limit(0.4); 30],
        stale: true,
        ..Episode::of(IssueKey::new(name, resource), sample::episode(1)).open()
    }
}

fn links() -> Vec<Link> {
    let link = Link::new(format!("https://a.example/{{kind}}/{{cluster}}/{{node}}/{}", "x".repeat(1_900)));
    vec![link.with_text("語".repeat(500)); 20]
}

#[test]
fn any_text_fits_pagerdutys_limits() {
    let width = |value: &Value| value.as_str().map(|text| text.encode_utf16().count());
    for unit in ["x", "é", "語", "👩", "\"", "\\", "<!channel>", "\n", "\u{0}\u{1b}", "\u{2028}", ""] {
        let long = unit.repeat(64 * 1024 / unit.len().max(1));
        for issue in [issue_with(&long), issue_with(unit), issue_with(&format!("x{long}"))] {
            let body = Value::from(body(&issue, &links(), Detail::Full));
            assert!((1..=255).contains(&width(&body["dedup_key"]).expect("a key")));
            let payload = &body["payload"];
            assert!((1..=1_024).contains(&width(&payload["summary"]).expect("a summary")), "{unit:?}");
            assert!((1..=255).contains(&width(&payload["source"]).expect("a source")), "{unit:?}");
            for name in ["component", "group", "class"] {
                assert!(width(&payload[name]).is_none_or(|width| (1..=255).contains(&width)), "{unit:?}: {name}");
            }
            let links = body["links"].as_array().into_iter().flatten();
            assert!(links.into_iter().all(|link| link["href"].as_str().is_some_and(|href| href.len() <= 2_048)));
            let bytes = body.to_string().len();
            assert!(bytes < 200_000, "{unit:?}: {bytes} bytes");
        }
    }
}

#[test]
fn marks_cut_texts() {
    let payload = payload(&issue_with(&"語".repeat(9_000)), Detail::Full);
    let details = &payload["custom_details"];
    for text in [&payload["summary"], &payload["class"], &details["cause"], &details["remedy"], &details["measured"]] {
        assert!(text.as_str().is_some_and(|text| text.ends_with('…')), "{text}");
    }
}

#[test]
fn guide_is_the_last_of_at_most_20_links() {
    let count = |configured: usize| {
        let links = vec![Link::new("https://a.example"); configured];
        let issue = sample::issue().with_guide(Guide::page("https://a.example/guide").expect("valid"));
        let links = body(&issue, &links, Detail::Full)["links"].clone();
        let last = links.as_array().and_then(|links| Some((links.len(), links.last()?["text"] == "Guide")));
        last.expect("links")
    };
    assert_eq!([0, 19, 20].map(count), [(1, true), (20, true), (20, false)]);
}

#[test]
fn command_for_the_guide_is_a_detail_and_no_link() {
    let body = body(&sample::issue().with_guide(Guide::command("tidegate guide")), &[], Detail::Full);
    assert_eq!(body["payload"]["custom_details"]["guide"], "tidegate guide disk-usage");
    assert_eq!(body.get("links"), None);
}

#[test]
fn minimal_event_has_only_a_note_for_details() {
    let body = body(&issue_with(&"x".repeat(9_000)), &links(), Detail::Minimal);
    assert!(body.get("links").is_none());
    assert_eq!(body["payload"]["custom_details"], json!({ "note": OMITTED }));
    assert!(Value::from(body).to_string().len() < 3_500);
}

#[test]
fn dedup_key_is_unique_to_the_issue() {
    let key = |issue: &IssueEvent| body(issue, &[], Detail::Full)["dedup_key"].clone();
    let disk = Episode::new("disk-usage");
    let again = Episode::of(disk.key().clone(), sample::episode(2));
    assert_eq!([&disk.open(), &disk.close(), &again.open()].map(key), [(); 3].map(|()| json!(disk.key().id())));
    let nameless = Episode::of(IssueKey::new("", Resource::new()), sample::episode(1));
    let keys = [nameless.open(), Episode::new("nameless").open(), disk.open()].map(|issue| key(&issue));
    assert!(keys[0] != keys[1] && keys[0] != keys[2] && keys[0] != "", "{keys:?}");
    assert_ne!(probe_body()["dedup_key"], keys[0]);
}

#[test]
fn each_severity_has_its_word() {
    assert_eq!(Severity::ALL.map(severity), ["info", "warning", "error", "critical"]);
}

#[test]
fn source_is_the_most_specific_name_available() {
    let source = |resource: Resource| {
        let issue = Episode::of(IssueKey::new("disk-usage", resource), sample::episode(1)).open();
        payload(&issue, Detail::Full)["source"].clone()
    };
    let part = || Resource::new().with_part("/var");
    assert_eq!(source(sample::node()), "10.0.0.2:2113");
    assert_eq!(source(part().with_cluster("orders").with_node("\u{0}")), "orders");
    assert_eq!(source(part()), "/var");
    assert_eq!(source(Resource::new()), "tidegate");
}

#[test]
fn source_labels_are_details_and_replace_none() {
    let mut issue = sample::issue();
    let labels = ["team", "env", "cause", "episode", KEY_HASH].map(|name| (name, "label"));
    issue.key = with_source_labels(issue.key, labels.into_iter().collect());
    let fields =
        tidegate_sink::FieldValues::new().with_map("details", [("env".to_owned(), "configured".to_owned())].into());
    let [full, minimal] = [Detail::Full, Detail::Minimal].map(|detail| {
        let mut body = body(&issue, &[], detail);
        crate::fields::apply(&mut body, &fields, detail);
        body["payload"]["custom_details"].clone()
    });
    assert_eq!([&full["team"], &full["env"], &full["cause"]], ["label", "configured", &issue.cause]);
    assert_eq!(minimal, json!({ "note": OMITTED, "team": "label", "env": "configured", "cause": "label" }));
}

#[test]
fn the_hash_of_a_routing_key_never_changes() {
    assert_eq!(key_hash("0123456789abcdef0123456789abcdef"), "70463799");
}
