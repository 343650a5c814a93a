//! The printed text, compared with `tests/golden`. `TIDEGATE_GOLDEN=write cargo test` updates the files.

use std::path::Path;

use chrono::TimeDelta;
use tidegate_event::{
    Event, Fields, Guide, IssueEvent, IssueKey, IssueState, LogFlag, LogLevel, LogRecord, Notification, Resource,
    Sample, Severity,
};
use tidegate_sink::{Delivery, Outcome};
use tidegate_sink_console::{Colour, Console};
use tidegate_testkit::sample;

use crate::common::{self, deliver, delivery, node, screen, update};

fn guide() -> Guide {
    Guide::command("tidegate guide")
}

fn issue() -> IssueEvent {
    common::issue().with_guide(guide())
}

/// An episode from open to closed, and an event of each other form.
fn events() -> Vec<Delivery> {
    let later = |seconds, sequence| IssueEvent { at: sample::at() + TimeDelta::seconds(seconds), sequence, ..issue() };
    let other = IssueEvent {
        key: IssueKey::new("cluster-consensus", Resource::new().with_cluster("orders")),
        summary: "The nodes do not agree".to_owned(),
        severity: Severity::Error,
        remedy: "".into(),
        evidence: Vec::new(),
        ..issue()
    };
    let failure = Notification::new("n-1", "instances-provision-failed", "No room left\nin eu-west-1", sample::at());
    let fields = [("EventId", serde_json::json!({"Id": 7})), ("tag", "a\"b".into())];
    let log = LogRecord::new(node(), "Slow queue", sample::at()).with_level(LogLevel::Warning);
    let metric = Sample::new("system.cpu.time", node(), 0.3, "s", sample::at()).expect("finite");
    vec![
        delivery(0, issue()),
        update(delivery(1, IssueEvent { severity: Severity::Critical, ..later(90, 2) })),
        update(delivery(2, IssueEvent { stale: true, ..later(150, 3) })),
        update(delivery(3, IssueEvent { state: IssueState::Closed, ..later(7_500, 4) })),
        delivery(4, other.with_guide(guide())),
        delivery(5, failure.with_severity(Severity::Error).with_revision(2).with_resource(node())),
        delivery(6, Notification::new("n-2", "backup", "Done", sample::at())),
        delivery(
            7,
            log.with_exception("TimeoutException: late\n   at Queue.Take()")
                .with_fields(Fields::from_iter(fields))
                .with_flag(LogFlag::Truncated),
        ),
        delivery(8, LogRecord::new(Resource::new(), "started", sample::at())),
        delivery(9, metric.with_labels([("cpu", "0"), ("mode", "user")].into_iter().collect())),
    ]
}

fn check(name: &str, format: impl Fn(Console) -> Console) -> String {
    let (screen, memory) = screen();
    let outcomes = deliver(&format(Console::new(screen)), &events());
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Accepted(_))), "{outcomes:?}");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name);
    if std::env::var_os("TIDEGATE_GOLDEN").is_some() {
        std::fs::write(&path, memory.text()).expect("written");
    }
    let expected = std::fs::read_to_string(&path).expect("a golden file");
    assert_eq!(memory.text(), expected, "{name}");
    expected
}

#[test]
fn plain_text() {
    let text = check("plain.txt", |console| console);
    assert!(!text.contains('\u{1b}'));
}

#[test]
fn coloured_text_wrapped_to_sixty_columns() {
    check("coloured.txt", |console| console.with_colour(Colour::Always).with_columns(60));
}

#[test]
fn json_lines_parse_to_the_same_events() {
    let text = check("lines.json", Console::with_json);
    let parsed: Vec<Event> = text.lines().map(|line| serde_json::from_str(line).expect("an event")).collect();
    assert!(parsed.iter().eq(events().iter().map(|delivery| &*delivery.event)));
}
