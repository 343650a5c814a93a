use tidegate_event::{Guide, IssueKey, Labels};
use tidegate_testkit::sample::{self, Episode};

use super::*;
use crate::escape_markdown;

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

#[test]
fn a_message_fits_the_total_and_keeps_cause_and_remedy() {
    for total in [1_500, 2_000, 4_096, 6_000] {
        for unit in ["x", "👩", "*", "a\n"] {
            let format = Format::new(total).with_escape(escape_markdown);
            let message = Message::new(&issue_with(&unit.repeat(9_000)).into(), &format).expect("a message");
            let text = message.with_duplicate_note("Microsoft Teams").plain_text();
            assert!(text.encode_utf16().count() <= total, "{total} {unit}: {}", text.encode_utf16().count());
            assert!(text.contains("Cause:") && text.contains("What to do:"), "{text}");
        }
    }
}

#[test]
fn an_acknowledgement_fits_the_total_and_is_escaped() {
    for total in [2_000, 2_500, 4_096] {
        let text = "[a]\n".repeat(2_000);
        let acknowledgement = Acknowledgement::new(&text, sample::at()).with_note(&text).with_until(sample::at());
        let issue = issue_with(&text).with_acknowledgement(Some(acknowledgement));
        let message = Message::new(&issue.into(), &Format::new(total).with_escape(escape_markdown));
        let text = message.expect("a message").with_duplicate_note("Microsoft Teams").plain_text();
        assert!(text.encode_utf16().count() <= total, "{total}: {}", text.encode_utf16().count());
        assert!(text.starts_with("Acknowledged: ") && !text.contains("[a]"), "{text}");
        assert!([r"Acknowledged by: \[a", r"Note: \[a", "Cause:"].iter().all(|part| text.contains(part)), "{text}");
    }
}

#[test]
fn where_omits_the_parts_that_only_distinguish_built_in_issues() {
    let (nowhere, node) = (Resource::new(), Resource::new().with_node("a"));
    for (kind, resource, expected) in [
        ("store-failing", nowhere.clone().with_part("stores"), None),
        ("sink-unavailable", nowhere.with_part("chat"), None),
        ("not-measured", node.clone().with_part("agent"), Some("node a")),
        ("disk-usage", node.clone().with_part("/data"), Some("/data on node a")),
        ("my-rule", node.with_part("queue"), Some("queue on node a")),
    ] {
        let issue = Episode::of(IssueKey::new(kind, resource), sample::episode(1)).open();
        let message = Message::new(&issue.into(), &Format::new(2_000)).expect("a message");
        assert_eq!(message.fields.iter().find(|part| part.title == "Where").map(|part| &*part.text), expected);
    }
}

#[test]
fn a_close_names_the_author_and_stays_resolved() {
    let acknowledgement = Acknowledgement::new("anna", sample::at()).with_until(sample::at());
    let issue = Episode::new("disk-usage").close().with_acknowledgement(Some(acknowledgement));
    let message = Message::new(&issue.into(), &Format::new(2_000)).expect("a message");
    assert_eq!(message.status, "Resolved");
    assert_eq!(message.fields[0].plain_text(), "Acknowledged by: anna at 2026-11-24 03:00:00 UTC");
    assert!(!message.is_acknowledged && message.open_episode.is_none());
}

#[test]
fn the_page_is_the_first_of_at_most_three_links() {
    let urls = [("runbook_url", "https://a.example"), ("generatorURL", "https://b.example")];
    let key = sample::key("disk-usage").with_annotations(Labels::from_iter(urls));
    let issue = Episode::of(key, sample::episode(1)).open().with_external_url("https://t.example");
    let issue = issue.with_guide(Guide::page("https://g.example").expect("an address"));
    let message = Message::new(&issue.into(), &Format::new(2_000)).expect("a message");
    assert_eq!(message.links.iter().map(|link| link.title).collect::<Vec<_>>(), ["Details", "Guide", "Runbook"]);
}

#[test]
fn a_message_fits_the_bytes_and_keeps_cause_and_remedy() {
    for unit in ["x", "é", "語", "👩"] {
        let format = Format::new(6_000).with_bytes(4_000);
        let message = Message::new(&issue_with(&unit.repeat(9_000)).into(), &format).expect("a message");
        let text = message.with_duplicate_note("ntfy").plain_text();
        assert!((2_500..=4_000).contains(&text.len()), "{unit}: {}", text.len());
        assert!(text.contains("Cause:") && text.contains("What to do:"), "{text}");
    }
}

#[test]
fn every_text_of_a_user_is_escaped() {
    let format = Format::new(6_000).with_escape(escape_markdown);
    let link = "[a](https://b.example)\nmore";
    let notification = Notification::new("id", link, link, sample::at());
    for event in [issue_with(link).into(), notification.into()] {
        let text = Message::new(&event, &format).expect("a message").plain_text();
        assert!(text.contains(r"\[a\]") && !text.contains("[a]"), "{text}");
    }
}

#[test]
fn only_a_format_with_code_keeps_the_backticks_of_the_remedy() {
    let event: Event = issue_with("a_b `c_d`").into();
    let text = |format: Format| Message::new(&event, &format).expect("a message").plain_text();
    let format = Format::new(6_000).with_escape(escape_markdown);
    assert!(text(format).contains(r"What to do: a\_b \`c\_d\`"));
    let with_code = text(format.with_code(|_| None));
    assert!(with_code.contains(r"What to do: a\_b `c_d`"), "{with_code}");
    assert!(with_code.contains(r"Cause: a\_b \`c\_d\`"), "{with_code}");
}

#[test]
fn a_remedy_with_code_fits_the_total_and_has_few_spans() {
    let format = Format::new(6_000).with_code(|_| None);
    let message = Message::new(&issue_with(&"é `rm /a` ".repeat(900)).into(), &format).expect("a message");
    assert!(message.plain_text().encode_utf16().count() <= 6_000);
    for part in &message.texts {
        let spans = part.spans();
        let expected = if part.title == REMEDY { MAX_CODE_SPANS } else { 0 };
        assert_eq!(spans.iter().filter(|span| span.is_code).count(), expected, "{part:?}");
        let joined: String = spans.iter().map(|span| span.text).collect();
        assert_eq!(joined, part.text.replacen('`', "", 2 * expected));
    }
}

#[test]
fn a_long_notification_keeps_its_first_and_last_line() {
    let output = format!("Backup of orders\n{}Error: disk *full*", "Copied a chunk.\n".repeat(2_000));
    let event = Notification::new("id", "backup", output, sample::at()).into();
    let message = Message::new(&event, &Format::new(2_000).with_escape(escape_markdown)).expect("a message");
    for text in [&message.title, &message.texts[0].text] {
        assert!(text.starts_with("Backup of orders") && text.ends_with(r"Error: disk \*full\*"), "{text}");
    }
    assert!(message.plain_text().encode_utf16().count() <= 2_000);
    let Event::Notification(plain) = tidegate_event::internal::to_plain(&event, false) else {
        panic!("a notification")
    };
    assert!(plain.message.contains("Error: disk"), "{}", plain.message);
}

#[test]
fn list_of_steps_takes_the_room_of_the_cause() {
    let steps = "1. Copy the data.\n".repeat(95) + "2. Start the node.";
    let issue = IssueEvent { cause: "x".repeat(5_000), remedy: steps.as_str().into(), ..issue_with("") };
    for format in [Format::new(3_500).with_text(900), Format::new(2_500)] {
        let message = Message::new(&issue.clone().into(), &format).expect("a message");
        assert!(message.texts.iter().any(|part| part.text == steps), "{message:?}");
    }
}
