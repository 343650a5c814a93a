//! The causes for which a subscription stalls, and the healthy cases that look alike, on a server without details.

use tidegate_event::{Fields, LogRecord};

use super::*;
use crate::test_util::pending;

#[derive(Debug, Clone, Copy)]
struct Group {
    checkpoint: f64,
    end: f64,
    delivered: f64,
    in_flight: f64,
    connections: f64,
}

const IDLE: Group = Group { checkpoint: 100.0, end: 100.0, delivered: 100.0, in_flight: 0.0, connections: 1.0 };

fn run(detector: &mut Stalled, minutes: std::ops::Range<i64>, group: impl Fn(f64) -> Group) -> Vec<Finding> {
    play(detector, minutes, |minute| {
        let group = group(minute);
        [
            ("persistent_sub_checkpointed_event_number", group.checkpoint),
            ("persistent_sub_last_known_event_number", group.end),
            ("persistent_sub_items_processed", group.delivered),
            ("persistent_sub_in_flight_messages", group.in_flight),
            ("persistent_sub_connections", group.connections),
        ]
    })
}

fn closes(findings: &[Finding]) -> Vec<&str> {
    findings.iter().filter(|finding| matches!(finding.condition, Condition::Cleared { .. })).map(cause).collect()
}

#[test]
fn each_cause_is_named_and_survives_a_new_leader() {
    type Script = fn(f64) -> Group;
    let cases: [(Script, &str); 5] = [
        (|_| Group { checkpoint: 0.0, delivered: 0.0, connections: 0.0, ..IDLE }, "No consumer is connected."),
        (|_| Group { end: 900.0, connections: 0.0, ..IDLE }, "No consumer is connected."),
        (|_| Group { end: 105.0, in_flight: 5.0, ..IDLE }, "has received messages, but does not acknowledge them."),
        (
            |minute| Group { end: 105.0, in_flight: 5.0, delivered: 100.0 + minute * 10.0, ..IDLE },
            "so the server repeats or parks them.",
        ),
        (|_| Group { end: i64::MAX as f64, ..IDLE }, "Its stream was hard-deleted."),
    ];
    for (group, expected) in cases {
        let mut detector = subscription_detector();
        let opened = run(&mut detector, 0..12, group);
        assert_eq!(verdicts(&opened), ["660 met"], "{expected}");
        assert!(cause(&opened[0]).contains(expected), "{opened:?}");
        assert!(details(&opened[0]).evidence.iter().all(|reading| reading.value < 1e9));

        let loading = Group { end: 0.0, delivered: 0.0, in_flight: 0.0, ..group(0.0) };
        let mut findings = run(&mut detector, 12..13, |_| loading);
        findings.extend(run(&mut detector, 13..20, |_| Group { delivered: group(0.0).in_flight, ..group(0.0) }));
        assert_eq!(closes(&findings), [""; 0], "{expected}");
        let recovered =
            run(&mut detector, 20..22, |_| Group { checkpoint: 900.0, end: 900.0, delivered: 800.0, ..IDLE });
        assert_eq!(closes(&recovered), ["The subscription makes progress again."], "{expected}");
    }
}

#[test]
fn healthy_groups_are_quiet() {
    let cases: [fn(f64) -> Group; 7] = [
        // Too few messages for a checkpoint.
        |_| Group { checkpoint: 0.0, end: 8.0, delivered: 0.0, connections: 0.0, ..IDLE },
        // It began at the end of its stream, and its consumer has finished.
        |_| Group { checkpoint: 0.0, end: 5_004.0, delivered: 5.0, connections: 0.0, ..IDLE },
        // One message in two minutes.
        |minute| Group {
            checkpoint: 100.0 + (minute / 20.0).floor() * 10.0,
            end: 300.0,
            delivered: (minute / 2.0).floor(),
            in_flight: 1.0,
            ..IDLE
        },
        // It writes a checkpoint only after 1,000 messages.
        |minute| Group { end: 100.0 + minute * 15.0, delivered: minute * 15.0, ..IDLE },
        // It works off a burst.
        |minute| {
            let done = (minute - 4.0).max(0.0) * 100.0;
            Group {
                checkpoint: done,
                end: if minute < 5.0 { 0.0 } else { 9e4 },
                delivered: done,
                in_flight: 10.0,
                ..IDLE
            }
        },
        // The lag of its checkpoint varies.
        |minute| Group {
            checkpoint: minute * 59_990.0,
            end: minute * 6e4,
            delivered: minute * 6e4,
            in_flight: 10.0,
            ..IDLE
        },
        // A new leader does not know the last event at first.
        |minute| Group { end: if (5.0..7.0).contains(&minute) { 0.0 } else { 105.0 }, connections: 0.0, ..IDLE },
    ];
    for (index, group) in cases.into_iter().enumerate() {
        assert_eq!(run(&mut subscription_detector(), 0..60, group), [], "case {index}");
    }
}

#[test]
fn growing_backlog_opens_and_closes_when_it_shrinks() {
    let slow = |minute: f64| Group {
        checkpoint: minute * 60.0,
        end: 1.0 + minute * 300.0,
        delivered: minute * 60.0,
        in_flight: 5.0,
        ..IDLE
    };
    let opened = run(&mut subscription_detector(), 0..16, slow);
    assert_eq!(verdicts(&opened), ["900 met"]);
    assert!(details(&opened[0]).summary.ends_with("falls further and further behind"));
    assert!(cause(&opened[0]).ends_with("and is 3361 events behind."), "{opened:?}");

    let mut restarted = subscription_detector();
    let issue = open_issue("subscription-stalled", opened[0].key.resource().clone(), details(&opened[0]).clone());
    observe(&mut restarted, &issue.into());
    assert_eq!(closes(&run(&mut restarted, 20..30, slow)), [""; 0], "it makes progress, but too little");
    let faster = |minute: f64| Group { checkpoint: 1_800.0 + (minute - 30.0) * 600.0, ..slow(minute) };
    assert_eq!(closes(&run(&mut restarted, 30..52, faster)), ["The backlog of the subscription has shrunk."]);
}

#[test]
fn logged_fault_opens_at_once_and_closes_when_a_consumer_stays_connected() {
    let mut detector = subscription_detector();
    let dropped = |_| Group { connections: 0.0, ..IDLE };
    run(&mut detector, 0..2, dropped);
    let fields = Fields::from_json(r#"{"subscriptionId":"$all::x"}"#.to_owned()).expect("JSON");
    let line = LogRecord { fields, ..LogRecord::new(node("a"), format!("{FAULT} $all::x : ."), at(70)) };
    observe(&mut detector, &line.into());
    let opened = run(&mut detector, 2..5, dropped);
    assert_eq!(verdicts(&opened), ["120 met"]);
    assert!(details(&opened[0]).summary.ends_with("has faulted"));
    assert_eq!(closes(&run(&mut detector, 5..7, |_| IDLE)), ["The subscription accepts its consumers again."]);
}

#[test]
fn group_that_cannot_read_its_stream_opens_without_a_log() {
    let unread = |_| [("persistent_sub_items_processed", 0.0), ("persistent_sub_unread", 1.0)];
    let opened = play(&mut subscription_detector(), 0..12, unread);
    assert!(cause(&opened[0]).ends_with("The group has probably faulted."), "{opened:?}");
}

#[test]
fn consumer_that_crashes_between_the_scrapes_makes_no_progress() {
    let crashing =
        |minute: f64| Group { end: 900.0, delivered: (minute / 2.0).floor() * 10.0, connections: 0.0, ..IDLE };
    let findings = run(&mut subscription_detector(), 0..30, crashing);
    assert!(cause(&findings[0]).ends_with("so the server repeats or parks them."), "{findings:?}");
    assert_eq!(closes(&findings), [""; 0]);
}

#[test]
fn cause_changes_when_a_consumer_connects_and_hangs() {
    let mut detector = subscription_detector();
    run(&mut detector, 0..12, |_| Group { end: 900.0, connections: 0.0, ..IDLE });
    let findings = run(&mut detector, 12..15, |_| Group { end: 900.0, delivered: 105.0, in_flight: 5.0, ..IDLE });
    assert!(cause(&findings[0]).ends_with("but does not acknowledge them."), "{findings:?}");
}

#[test]
fn backlog_that_grows_in_batches_is_one_warning() {
    let batches = |size: f64| {
        move |minute: f64| {
            let done = minute * 100.0;
            Group {
                checkpoint: done,
                end: ((minute / 5.0).floor() + 1.0) * size,
                delivered: done,
                in_flight: 5.0,
                ..IDLE
            }
        }
    };
    assert_eq!(run(&mut subscription_detector(), 0..90, batches(500.0)), [], "it keeps up");
    let findings = run(&mut subscription_detector(), 0..90, batches(700.0));
    assert_eq!(details(&findings[0]).severity, Severity::Warning);
    assert_eq!(closes(&findings), [""; 0]);
}

/// Returns the metrics of a group with ten messages in flight.
fn busy(checkpoint: f64, delivered: f64, parked: f64) -> [(&'static str, f64); 6] {
    [
        ("persistent_sub_checkpointed_event_number", checkpoint),
        ("persistent_sub_last_known_event_number", 500.0),
        ("persistent_sub_items_processed", delivered),
        ("persistent_sub_in_flight_messages", 10.0),
        ("persistent_sub_connections", 1.0),
        ("persistent_sub_parked_messages", parked),
    ]
}

#[test]
fn replay_is_quiet() {
    let replay = |minute: f64| busy(500.0, minute * 60.0, if minute < 1.0 { 5e3 } else { 0.0 });
    assert_eq!(play(&mut subscription_detector(), 0..60, replay), []);
}

#[test]
fn checkpoint_over_parked_messages_closes_nothing() {
    let never_acknowledges = |minute: f64| {
        let parked = (minute / 5.5).floor() * 10.0;
        busy(parked, minute * 20.0, parked)
    };
    let findings = play(&mut subscription_detector(), 0..60, never_acknowledges);
    assert_eq!(verdicts(&findings)[0], "660 met");
    assert_eq!(closes(&findings), [""; 0]);
}

#[test]
fn few_poison_messages_in_a_quiet_stream_are_no_stall() {
    let poison = |minute: f64| {
        let is_parked = minute > 5.0;
        [
            ("persistent_sub_items_processed", minute.min(5.5) * 6.0),
            ("persistent_sub_in_flight_messages", if is_parked { 0.0 } else { 3.0 }),
            ("persistent_sub_parked_messages", if is_parked { 3.0 } else { 0.0 }),
            ("persistent_sub_connections", 1.0),
        ]
    };
    assert_eq!(play(&mut subscription_detector(), 0..60, poison), []);
}

#[test]
fn waiting_events_are_pending_sooner_without_a_consumer() {
    for (group, after_a_minute) in
        [(Group { end: 900.0, connections: 0.0, ..IDLE }, 1), (Group { end: 105.0, in_flight: 5.0, ..IDLE }, 0)]
    {
        let mut detector = subscription_detector();
        for (minutes, count) in [(0..3, after_a_minute), (3..6, 1), (6..14, 0)] {
            run(&mut detector, minutes.clone(), |_| group);
            assert_eq!(pending(&detector).len(), count, "{group:?} in {minutes:?}");
        }
    }
}
