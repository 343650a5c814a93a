use tidegate_event::internal::{set_within_limit, with_source_labels};
use tidegate_event::{Guide, IssueKey, IssueState, Reading, Resource};
use tidegate_testkit::sample::{self, Episode};

use super::*;

fn width(text: &str) -> usize {
    text.encode_utf16().count()
}

/// An issue whose texts are all too long, in characters of two UTF-16 units.
fn longest() -> IssueEvent {
    let long = "👩".repeat(40_000);
    let resource = Resource::new().with_cluster(&*long).with_node(&*long).with_part(&*long);
    let evidence = (0..500).map(|_| Reading::new(&*long, 0.5, &*long).with_limit(0.4)).collect();
    let issue = Episode::of(IssueKey::new(&*long, resource), sample::episode(1)).open();
    IssueEvent { summary: long.clone(), cause: long.clone(), remedy: long.into(), stale: true, evidence, ..issue }
}

#[test]
fn texts_keep_the_documented_limits() {
    let longest = longest();
    let key = IssueKey::new("disk-usage", longest.key.resource().clone());
    let with_guide = IssueEvent { key, ..longest.clone() };
    let with_command = with_guide.clone().with_guide(Guide::command("tidegate guide"));
    assert!(description(&with_command).contains("\n\nGuide: run `tidegate guide disk-usage`\n\n"));
    let with_guide = with_guide.with_guide(Guide::page(&format!("https://{}", "a".repeat(492))).expect("valid"));
    assert!(description(&with_guide).contains("\n\nGuide: https://"));
    for issue in [longest, with_command, with_guide] {
        let body = create(&issue, &FieldValues::new());
        let text = |name: &str| width(body[name].as_str().unwrap_or_default());
        for (name, limit) in
            [("message", 130), ("alias", 512), ("description", 15_000), ("entity", 512), ("source", 100)]
        {
            assert!((1..=limit).contains(&text(name)), "{name}: {}", text(name));
        }
        assert!(body["tags"].as_array().is_some_and(|tags| tags.len() <= 20));
        assert!(tags(&issue, &FieldValues::new()).iter().all(|tag| width(tag) <= 50));
        let details: usize = details(&issue).iter().map(|(name, value)| width(name) + width(&value.to_string())).sum();
        assert!(details <= 8_000, "{details}");
        let closed = IssueEvent { state: IssueState::Closed, ..issue.clone() };
        for body in [note(&issue, &FieldValues::new()), close(&closed)] {
            assert!(width(body["note"].as_str().unwrap_or_default()) <= 25_000);
        }
        assert!(description(&issue).contains('…') && message(&issue).ends_with('…'));
    }
}

#[test]
fn an_issue_without_texts_has_a_headline_and_no_empty_fields() {
    let issue = Episode::of(IssueKey::new("", Resource::new()), sample::episode(1)).open();
    let issue = IssueEvent { summary: " \n".into(), cause: "\0".into(), remedy: "".into(), evidence: vec![], ..issue };
    assert_eq!(message(&issue), "Issue without a summary");
    let body = create(&issue, &FieldValues::new());
    assert!(body.get("entity").is_none(), "{body}");
    assert_eq!(body["tags"], json!(["tidegate"]));
    assert!(!description(&issue).contains("What to do") && !description(&issue).contains("\n\n\n"));
}

#[test]
fn severities_map_to_priorities() {
    let priorities = [Severity::Critical, Severity::Error, Severity::Warning, Severity::Info].map(priority);
    assert_eq!(priorities, ["P1", "P2", "P3", "P5"]);
}

#[test]
fn source_labels_fill_the_details_up_to_the_limit() {
    for mut issue in [sample::issue(), longest()] {
        let before = create(&issue, &FieldValues::new());
        let long = (0..100).map(|number| (format!("label{number}"), "👩".repeat(500)));
        let short = ["team", "episode"].map(|name| (name.to_owned(), "dba".to_owned()));
        issue.key = with_source_labels(issue.key, long.chain(short).collect());
        let body = create(&issue, &FieldValues::new());
        assert_eq!(body["details"]["team"], "dba");
        assert_eq!(body["details"]["episode"], before["details"]["episode"]);
        assert_eq!(body["alias"], before["alias"]);
        let total: usize =
            details(&issue).iter().map(|(name, value)| width(name) + width(value.as_str().expect("a text"))).sum();
        assert!((7_700..=8_000).contains(&total), "{total}");
    }
}

#[test]
fn note_about_a_recovery_names_no_severity_and_no_remedy() {
    let mut issue = IssueEvent { summary: "Recovered: High load".to_owned(), ..sample::issue() };
    set_within_limit(&mut issue.key, true);
    let body = note(&issue, &FieldValues::default());
    let text = body["note"].as_str().expect("a note");
    assert!(text.starts_with("Recovered: High load\n") && !text.contains("What to do"), "{text}");
}
