use tidegate_event::{Acknowledgement, IssueKey, Labels, Notification, Reading, Resource, Severity};
use tidegate_testkit::sample::{self, Episode};

use super::*;

const GREEN: &str = "#2eb886";

/// Returns an issue, an acknowledged one and a notification with `text` in every field.
fn events_with(text: &str) -> [Event; 3] {
    let name = &text[..text.floor_char_boundary(1024)];
    let resource = Resource::new().with_cluster(name).with_node(name).with_part(name);
    let issue = IssueEvent {
        summary: text.to_owned(),
        cause: text.to_owned(),
        remedy: text.into(),
        evidence: vec![Reading::new(name, 0.5, name).with_limit(0.4); 30],
        stale: true,
        ..Episode::of(IssueKey::new(name, resource.clone()), sample::episode(1)).open()
    };
    let notification = Notification::new(text, name, text, sample::at()).with_resource(resource).with_revision(3);
    let acknowledgement = Acknowledgement::new(text, sample::at()).with_note(text);
    [issue.clone().into(), issue.with_acknowledgement(Some(acknowledgement)).into(), notification.into()]
}

/// Collects all texts in `value`, each with Slack's limit for it.
fn texts<'a>(value: &'a Value, limit: usize, found: &mut Vec<(&'a str, usize)>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| texts(item, limit, found)),
        Value::Object(map) => {
            for (key, value) in map {
                match (key.as_str(), value) {
                    ("text", Value::String(text)) => found.push((text, limit)),
                    ("fields", value) => texts(value, 2_000, found),
                    (_, value) => texts(value, limit, found),
                }
            }
        }
        _ => {}
    }
}

#[test]
fn any_text_fits_slacks_limits_and_is_escaped() {
    assert_eq!(
        text::cut_escaped("a & b <!channel> *x* \"é\"", 100, escape_html),
        "a &amp; b &lt;!channel&gt; *x* \"é\""
    );
    for unit in ["x", "é", "語", "👩", "&", "<!channel>", "\n", "*_`", "\u{0}\u{1b}", ""] {
        let long = unit.repeat(64 * 1024 / unit.len().max(1));
        for event in [events_with(&long), events_with(unit), events_with(&format!("x{long}"))].into_iter().flatten() {
            let blocks = Value::from(message(&event, Layout::Blocks, true).expect("a message"));
            let mut found = Vec::new();
            texts(&blocks, 3_000, &mut found);
            let width = |text: &str| text.encode_utf16().count();
            for (text, limit) in &found {
                assert!((1..=*limit).contains(&width(text)) && !text.trim().is_empty(), "{unit:?}: {text}");
                assert!(!text.contains(['<', '>']), "{unit:?}: {text}");
            }
            let total: usize = found.iter().map(|(text, _)| width(text)).sum();
            assert!(total < 13_000, "{unit:?}: {total} in total");

            let plain = message(&event, Layout::Plain, true).expect("a message");
            let text = plain["text"].as_str().expect("text");
            assert!(width(text) + PLAIN_LINKS <= 4_000, "{unit:?}: {} in plain text", width(text));
            assert!(!text.contains(['<', '>']), "{text}");
            assert_eq!((&plain["blocks"], &plain["attachments"]), (&json!([]), &json!([])));
            assert!(blocks["metadata"].to_string().len() < 1_000, "{}", blocks["metadata"]);
        }
    }
}

#[test]
fn long_links_fit_into_the_footer() {
    let url = format!("https://example.org/{}", "a".repeat(920));
    let annotations = Labels::from_iter([("generatorURL", url.clone()), ("runbook_url", url.clone())]);
    let key = sample::key("disk-usage").with_annotations(annotations);
    let issue = Episode::of(key, sample::episode(1)).open().with_external_url(&url);
    let message = Layout::Blocks.message(&issue.into()).expect("a message");
    let footer = footer(&message, BLOCKS_LINKS);
    assert!(footer.len() <= 3_000 && footer.contains("|Details>") && footer.contains("|Runbook>"), "{footer}");
}

#[test]
fn each_severity_has_a_colour_and_resolved_issues_are_green() {
    let colour = |event: IssueEvent| {
        message(&event.into(), Layout::Blocks, false).expect("a message")["attachments"][0]["color"].clone()
    };
    let disk = Episode::new("disk-usage");
    disk.open();
    let mut colours: Vec<Value> = Severity::ALL.iter().map(|severity| colour(disk.update_at(*severity))).collect();
    assert!(!colours.contains(&json!(GREEN)), "{colours:?}");
    colours.dedup();
    assert_eq!(colours.len(), 4);
    assert_eq!(colour(disk.close()), json!(GREEN));
}

#[test]
fn messages_are_tagged_with_the_episode_or_notification() {
    let tag = |id: &str| Tag::of(&sample::notification(id).into()).expect("a tag").id;
    assert_eq!(tag("n-1"), "n-1");
    let (one, other) = (tag(&"a".repeat(300)), tag(&"a".repeat(301)));
    assert_ne!(one, other);
    assert_eq!((one.len(), &one), (36, &tag(&"a".repeat(300))), "a long id is hashed");
    let disk = Episode::new("disk-usage");
    let (open, closed) = (Tag::of(&disk.open().into()), Tag::of(&disk.close().into()));
    assert_eq!(open.map(|tag| tag.id), closed.map(|tag| tag.id));
}

#[test]
fn a_command_is_escaped_code_and_is_never_cut() {
    let remedy = format!("Run `a && <!channel>` or `rm /{}`", "x".repeat(5_000));
    let event: Event = IssueEvent { remedy: remedy.into(), ..sample::issue() }.into();
    for layout in [Layout::Blocks, Layout::Plain] {
        let body = Value::from(message(&event, layout, false).expect("a message")).to_string();
        assert!(body.contains("Run `a &amp;&amp; &lt;!channel&gt;` or …"), "{body}");
    }
}

#[test]
fn emptied_digest_has_moved_to_other_alerts() {
    for (kind, expected) in [("issue-digest", "other alerts"), ("disk-usage", "other recipients")] {
        assert_eq!(new_location(&Episode::new(kind).close().into()), expected);
    }
}
