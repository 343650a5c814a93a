//! Outcomes when the output fails, and the escaping of text from other sources.

use std::io::ErrorKind;

use futures::FutureExt;
use futures::executor::block_on;
use tidegate_event::{
    Acknowledgement, Event, Fields, IssueEvent, IssueKey, LogRecord, Notice, Notification, Reading, Sample,
};
use tidegate_sink::SinkErrorKind::{Gone, Unconfirmed, Unreachable};
use tidegate_sink::{Delivery, Outcome, Sink, SinkErrorKind};
use tidegate_sink_console::{Colour, Console, Output, Screen};
use tidegate_testkit::sample;

use crate::common::{deliver, deliveries, delivery, issue, node, screen, terminal, update};

fn samples(count: u32) -> Vec<Delivery> {
    deliveries((0..count).map(|number| sample::metric("m", f64::from(number)).into()))
}

/// The error kind of each outcome. `None` means accepted.
fn kinds(outcomes: &[Outcome]) -> Vec<Option<SinkErrorKind>> {
    let kind = |outcome: &Outcome| match outcome {
        Outcome::Accepted(_) => None,
        Outcome::Failed(error) => Some(error.kind()),
        other => panic!("{other:?}"),
    };
    outcomes.iter().map(kind).collect()
}

#[test]
fn a_failing_output_accepts_written_events_and_leaves_only_the_torn_one_unconfirmed() {
    let (complete, memory) = screen();
    deliver(&Console::new(complete).with_json(), &samples(3));
    let line = memory.text().lines().next().expect("a line").len() + 1;

    let table = [
        (0, ErrorKind::BrokenPipe, [Some(Gone), Some(Gone), Some(Gone)]),
        (0, ErrorKind::StorageFull, [Some(Unreachable), Some(Unreachable), Some(Unreachable)]),
        (line, ErrorKind::BrokenPipe, [None, Some(Gone), Some(Gone)]),
        (line + 1, ErrorKind::BrokenPipe, [None, Some(Unconfirmed), Some(Gone)]),
        (2 * line - 1, ErrorKind::StorageFull, [None, Some(Unconfirmed), Some(Unreachable)]),
        (3 * line, ErrorKind::StorageFull, [None, None, None]),
    ];
    for (bytes, error, expected) in table {
        let (screen, memory) = screen();
        memory.fail_after(bytes, error);
        let outcomes = deliver(&Console::new(screen).with_json(), &samples(3));
        assert_eq!(kinds(&outcomes), expected, "{error:?} after {bytes} bytes");
        assert_eq!(memory.text().len(), bytes);
    }
}

#[test]
fn the_text_after_a_torn_line_starts_on_a_new_one() {
    let (screen, memory) = screen();
    let console = Console::new(screen).with_json();
    memory.fail_after(10, ErrorKind::StorageFull);
    deliver(&console, &samples(1));
    memory.recover();
    assert_eq!(kinds(&deliver(&console, &samples(1))), [None]);
    let text = memory.text();
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 2, "{text}");
    assert!(serde_json::from_str::<Event>(lines[1]).is_ok(), "{text}");
}

#[cfg(unix)]
#[test]
fn a_pipe_without_a_reader_is_gone() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let screen = Screen::new(Output::new("pipe", writer), Output::nowhere()).expect("a thread");
    let console = Console::new(screen.clone());
    assert_eq!(screen.gone().now_or_never(), None);
    let outcomes = deliver(&console, &[delivery(1, issue())]);
    let [Outcome::Failed(error)] = &outcomes[..] else { panic!("{outcomes:?}") };
    assert_eq!((error.kind(), error.to_string()), (Gone, "pipe is closed: gone".to_owned()));
    block_on(screen.gone());
    assert_eq!(block_on(console.probe()).expect_err("a closed pipe").kind(), Gone);
}

#[test]
fn control_characters_of_events_are_escaped() {
    let evil = "x\u{1b}[2J\r\n2026 CLOSED\u{9b}31m\u{7}\u{202e}\u{7f}";
    let resource = node().with_part(evil);
    let issue = IssueEvent {
        key: IssueKey::new(evil, resource.clone()),
        summary: evil.to_owned(),
        cause: evil.to_owned(),
        remedy: evil.into(),
        evidence: vec![Reading::new(evil, 1.0, evil)],
        ..issue()
    };
    let fields = Fields::from_iter([(evil, serde_json::json!([evil]))]);
    let log = LogRecord::new(resource.clone(), evil, sample::at()).with_exception(evil).with_fields(fields);
    let metric = Sample::new(evil, resource.clone(), 1.0, evil, sample::at()).expect("finite");
    let metric = metric.with_labels([(evil, evil)].into_iter().collect());
    let notification = Notification::new(evil, evil, evil, sample::at()).with_resource(resource);
    let batch = deliveries([issue.into(), log.into(), metric.into(), notification.into()]);

    let is_control = |letter: char| (letter.is_control() && letter != '\n') || letter == '\u{202e}';
    let (text_screen, memory) = screen();
    deliver(&Console::new(text_screen), &batch);
    let text = memory.text();
    assert!(!text.contains(is_control), "{text:?}");
    assert!(!text.lines().any(|line| line.starts_with("2026 CLOSED")), "{text}");
    // The remedy keeps its two lines.
    assert_eq!(text.lines().count(), 9 + 3, "{text}");

    let (json_screen, memory) = screen();
    deliver(&Console::new(json_screen).with_json().with_colour(Colour::Always), &batch);
    let text = memory.text();
    assert!(!text.contains(is_control), "{text:?}");
    let events: Vec<Event> = text.lines().map(|line| serde_json::from_str(line).expect("an event")).collect();
    assert!(events.iter().zip(&batch).all(|(event, delivery)| *event == *delivery.event));
}

#[test]
fn a_dropped_delivery_and_an_empty_one_print_nothing() {
    let (screen, memory) = screen();
    let console = Console::new(screen);
    assert!(deliver(&console, &[]).is_empty());
    drop(console.deliver(&samples(1)));
    assert_eq!(kinds(&deliver(&console, &samples(2))), [None, None]);
    assert_eq!(memory.text().lines().count(), 2);
}

#[test]
fn a_probe_writes_nothing() {
    let (screen, memory) = terminal(80);
    let probe = block_on(Console::new(screen).probe()).expect("an open output");
    assert_eq!(probe.proven(), ["events is open (a terminal)"]);
    assert_eq!(probe.unproven(), ["events accepts text (nothing was written)"]);
    assert_eq!(memory.text(), "");
}

#[test]
fn a_reminder_is_shown_as_one() {
    let (screen, memory) = screen();
    let reminder = [sample::delivery(sample::issue().with_notice(Notice::Reminder))];
    deliver(&Console::new(screen.clone()), &reminder);
    deliver(&Console::new(screen).with_json(), &reminder);
    let text = memory.text();
    assert!(text.contains("  REMINDER  warning     Disk") && text.contains(r#""notice":"reminder""#), "{text}");
}

#[test]
fn an_acknowledgement_and_the_page_are_printed() {
    let acknowledgement = Acknowledgement::new("anna\u{1b}[2J", sample::at()).with_note("on it");
    let issue = issue().with_acknowledgement(Some(acknowledgement)).with_external_url("https://t.example");
    let url = format!("https://t.example/issues/{}", issue.episode);
    let batch = [update(delivery(1, issue))];
    let (text_screen, text) = screen();
    deliver(&Console::new(text_screen), &batch);
    let text = text.text();
    let parts = ["  ACKED    warning", "acked by  anna", "note      on it", &format!("details   {url}")];
    assert!(parts.iter().all(|part| text.contains(part)) && !text.contains('\u{1b}'), "{text}");
    let (json_screen, json) = screen();
    deliver(&Console::new(json_screen).with_json(), &batch);
    let json: serde_json::Value = serde_json::from_str(&json.text()).expect("JSON");
    assert_eq!(json["url"], url);
    assert_eq!(json["key"]["acknowledgement"]["note"], "on it");
}
