use super::*;
use crate::test_util::{Receive, at, cause, cluster, details, gap, node, observe, open_issue, tick, verdicts};

mod details;
mod projections;
mod subscriptions;

/// A round of measurements: the minute, then the values.
#[derive(Debug, Clone, Copy)]
struct Projection(i64, f64, f64, f64);

fn sample(name: &str, labels: [(&str, &str); 2], value: f64, minute: i64) -> Signal {
    let sample = Sample::new(format!("kurrentdb.{name}"), node("a"), value, "1", at(minute * 60)).expect("finite");
    Signal::from(sample.with_labels(labels.into_iter().collect()))
}

fn projection(detector: &mut Stalled, rounds: impl IntoIterator<Item = Projection>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for Projection(minute, running, progress, processed) in rounds {
        for (name, value) in [
            ("projection_events_processed_after_restart", processed),
            ("projection_progress", progress),
            ("projection_running", running),
        ] {
            detector.receive(&sample(name, [("projection", "totals"), ("x", "y")], value, minute), &mut findings);
        }
    }
    findings
}

/// Observes rounds of minute, checkpoint, last event and deliveries.
fn subscription(detector: &mut Stalled, rounds: impl IntoIterator<Item = (i64, f64, f64, f64)>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (minute, checkpoint, end, items) in rounds {
        for (name, value) in [
            ("persistent_sub_items_processed", items),
            ("persistent_sub_last_known_event_number", end),
            ("persistent_sub_checkpointed_event_number", checkpoint),
            ("persistent_sub_connections", 1.0),
        ] {
            let labels = [("event_stream_id", "orders"), ("group_name", "billing")];
            detector.receive(&sample(name, labels, value, minute), &mut findings);
        }
    }
    findings
}

fn projection_detector() -> Stalled {
    Stalled::projection().build().expect("valid")
}

fn subscription_detector() -> Stalled {
    Stalled::subscription().build().expect("valid")
}

#[test]
fn healthy_projections_are_quiet() {
    let quiet = |round: fn(i64) -> Projection| {
        assert_eq!(projection(&mut projection_detector(), (0..60).map(round)), [], "{:?}", round(1));
    };
    quiet(|minute| Projection(minute, 1.0, 1.0, 500.0));
    quiet(|minute| Projection(minute, 1.0, 0.5, minute as f64));
    // It searches the log without finding an event.
    quiet(|minute| Projection(minute, 1.0, minute as f64 / 1_000.0, 0.0));
    quiet(|minute| Projection(minute, 0.0, 0.5, 7.0));
    // The server does not know the progress yet.
    quiet(|minute| Projection(minute, 1.0, -0.01, 0.0));
}

#[test]
fn stalled_projection_opens_after_ten_minutes_and_closes_with_progress() {
    let mut detector = projection_detector();
    let stalled = |minute| Projection(minute, 1.0, 0.873, 500.0);
    assert_eq!(projection(&mut detector, (0..=10).map(stalled)), []);
    let opened = projection(&mut detector, (11..20).map(stalled));
    assert_eq!(verdicts(&opened), ["660 met"], "when the round of the tenth minute is complete");
    assert_eq!(*opened[0].key.resource(), cluster().with_part("projection totals"));
    assert_eq!(details(&opened[0]).summary, "Projection totals on cluster orders has stopped making progress");
    assert_eq!(
        cause(&opened[0]),
        "The projection has made no progress since 2023-11-14 22:13:20 UTC, although there are more events. It has read \
         87.3 % of the log."
    );
    // A new leader counts from 0.
    assert_eq!(
        verdicts(&projection(&mut detector, [20, 21].map(|minute| Projection(minute, 1.0, 0.873, 0.0)))).len(),
        1
    );
    let closed = projection(&mut detector, (22..25).map(|minute| Projection(minute, 1.0, 0.9, minute as f64)));
    assert_eq!(verdicts(&closed), ["1380 recovered", "1440 cleared"]);
    assert_eq!(cause(&closed[1]), "The projection makes progress again.");
}

#[test]
fn stalled_projection_closes_when_it_is_stopped() {
    let mut detector = projection_detector();
    projection(&mut detector, (0..12).map(|minute| Projection(minute, 1.0, 0.5, 1.0)));
    let closed = projection(&mut detector, (12..15).map(|minute| Projection(minute, 0.0, 0.5, 1.0)));
    assert_eq!(verdicts(&closed), ["780 recovered", "840 cleared"]);
    assert_eq!(cause(&closed[1]), "The projection is no longer running.");
}

#[test]
fn healthy_subscriptions_are_quiet() {
    let quiet = |round: fn(i64) -> (i64, f64, f64, f64)| {
        assert_eq!(subscription(&mut subscription_detector(), (0..60).map(round)), [], "{:?}", round(1));
    };
    quiet(|minute| (minute, 500.0, 500.0, 500.0));
    quiet(|minute| (minute, minute as f64, minute as f64 + 300.0, minute as f64));
    // The server checkpoints every ten events.
    quiet(|minute| (minute, 500.0, 500.0 + (minute / 8) as f64, (minute / 8) as f64));
    // No new events since the start of the agent.
    quiet(|minute| (minute, 491.0, 500.0, 500.0));
}

#[test]
fn stalled_subscription_opens_ten_minutes_after_its_stream_has_grown() {
    let mut detector = subscription_detector();
    let round = |minute: i64| (minute, 500.0, 500.0 + minute as f64, 7.0);
    let findings = subscription(&mut detector, (0..=13).map(round));
    assert_eq!(verdicts(&findings), ["720 met", "780 met"], "the stream grew in minute 1");
    assert_eq!(*findings[0].key.resource(), cluster().with_part("subscription billing on orders"));
    assert_eq!(details(&findings[0]).severity, Severity::Error);
    assert!(cause(&findings[0]).ends_with("Its checkpoint is at 500, the last event at 511."), "{findings:?}");
    let closed = subscription(&mut detector, [(14, 520.0, 520.0, 27.0), (15, 520.0, 520.0, 27.0)]);
    assert_eq!(verdicts(&closed), ["840 met", "900 cleared"]);
}

#[test]
fn missing_data_starts_the_ten_minutes_again() {
    let mut detector = projection_detector();
    let stalled = |minute| Projection(minute, 1.0, 0.5, 1.0);
    let rounds = (0..8).chain(10..20).map(stalled);
    assert_eq!(projection(&mut detector, rounds), []);
    let opened = projection(&mut detector, (20..22).map(stalled));
    assert_eq!(verdicts(&opened), ["1260 met"]);
    tick(&mut detector, 1_270);
    assert_eq!(verdicts(&observe(&mut detector, &gap(node("a")))), [""; 0], "another node may lead");
    assert_eq!(verdicts(&tick(&mut detector, 1_400)), ["1400 unknown"]);
    assert_eq!(verdicts(&projection(&mut detector, (24..26).map(stalled))), ["1500 met"]);
}

#[test]
fn progress_during_a_restart_closes_the_issue() {
    let mut detector = projection_detector();
    let opened = projection(&mut detector, (0..12).map(|minute| Projection(minute, 1.0, 0.5, 1.0)));
    let issue = open_issue("projection-stalled", opened[0].key.resource().clone(), details(&opened[0]).clone());
    for (processed, verdict) in [(1.0, ["6060 met"]), (2.0, ["6060 cleared"])] {
        let mut restarted = projection_detector();
        observe(&mut restarted, &Signal::from(issue.clone()));
        let findings = projection(&mut restarted, (100..102).map(|minute| Projection(minute, 1.0, 0.5, processed)));
        assert_eq!(verdicts(&findings), verdict);
    }
}

#[test]
fn rejects_invalid_settings() {
    let error = Stalled::projection().with_open_after(Duration::ZERO).build().expect_err("zero");
    assert_eq!(error.to_string(), "open.for is 0; it must be longer, such as 10 min");
    assert!(Stalled::subscription().with_stale_after(Duration::ZERO).build().is_err());
}

/// Observes one round each minute, with the values that `round` returns for it.
fn play<const N: usize>(
    detector: &mut Stalled,
    minutes: std::ops::Range<i64>,
    round: impl Fn(f64) -> [(&'static str, f64); N],
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for minute in minutes {
        for (name, value) in round(minute as f64) {
            let is_projection = name.starts_with("projection");
            let labels = [(if is_projection { "projection" } else { "group_name" }, "x"), ("event_stream_id", "$all")];
            detector.receive(&sample(name, labels, value, minute), &mut findings);
        }
    }
    findings
}

fn filtered(checkpoint: f64, end: f64, delivered: f64, connections: f64) -> [(&'static str, f64); 4] {
    [
        ("persistent_sub_checkpointed_event_commit_position", checkpoint),
        ("persistent_sub_last_known_event_commit_position", end),
        ("persistent_sub_items_processed", delivered),
        ("persistent_sub_connections", connections),
    ]
}

#[test]
fn checkpoint_of_a_filtered_subscription_hides_no_dead_consumer() {
    let mut detector = subscription_detector();
    assert_eq!(play(&mut detector, 0..30, |minute| filtered(minute * 100.0, 0.0, 7.0, 0.0)), [], "no event matches");
    let opened = play(&mut detector, 30..42, |minute| filtered(minute * 100.0, 2_950.0, 7.0, 0.0));
    assert_eq!(verdicts(&opened), ["2460 met"]);
    assert!(cause(&opened[0]).ends_with("although there are more events. No consumer is connected."), "{opened:?}");
    let closed = play(&mut detector, 42..44, |minute| filtered(minute * 100.0, 2_950.0, 8.0, 1.0));
    assert_eq!(verdicts(&closed), ["2520 met", "2580 cleared"]);
}

#[test]
fn deliveries_of_a_new_leader_are_no_stall() {
    for (delivered, expected) in [(3.0, vec![]), (0.0, vec!["960 met"])] {
        let mut detector = subscription_detector();
        play(&mut detector, 0..5, |_| filtered(100.0, 100.0, 500.0, 1.0));
        assert_eq!(verdicts(&play(&mut detector, 5..30, |_| filtered(100.0, 200.0, delivered, 1.0))), expected);
    }
}

fn statistics(share: f64, position: f64, buffered: f64, pending: f64) -> [(&'static str, f64); 6] {
    [
        ("projection_running", 1.0),
        ("projection_events_processed_after_restart", 500.0),
        ("projection_progress", share),
        ("projection_position", position),
        ("projection_buffered_events", buffered),
        ("projection_pending_writes", pending),
    ]
}

#[test]
fn projection_that_hangs_at_100_percent_opens_by_its_backlog() {
    for (buffered, pending) in [(40.0, 0.0), (0.0, 40.0)] {
        let mut detector = projection_detector();
        let opened = play(&mut detector, 0..20, |_| statistics(1.0, 9.0, buffered, pending));
        assert_eq!(verdicts(&opened), ["660 met"]);
        assert!(cause(&opened[0]).ends_with("Events that wait to be processed or written: 40."), "{opened:?}");
        let without_statistics = play(&mut detector, 20..30, |_| [("projection_progress", 1.0)]);
        assert_eq!(without_statistics, [], "missing data closes nothing");
        assert_eq!(verdicts(&play(&mut detector, 30..32, |_| statistics(1.0, 9.0, 0.0, 0.0))), ["1860 cleared"]);
    }
}

#[test]
fn projection_with_a_backlog_that_moves_is_quiet() {
    assert_eq!(play(&mut projection_detector(), 0..60, |minute| statistics(1.0, minute, 40.0, 0.0)), []);
    assert_eq!(play(&mut projection_detector(), 0..60, |minute| statistics(1.0, 9.0, 0.0, 900.0 - minute)), []);
}

#[test]
fn idle_v2_projection_is_quiet_and_its_former_issue_closes() {
    let v2 = |_| [("projection_running", 1.0), ("projection_progress", 0.0), ("projection_buffered_events", 0.0)];
    assert_eq!(play(&mut projection_detector(), 0..60, v2), []);
    assert_eq!(play(&mut projection_detector(), 0..60, |_| [("projection_progress", 0.0)]), [], "without statistics");

    let mut detector = projection_detector();
    let opened = play(&mut detector, 0..12, |_| statistics(0.0, 0.0, 0.0, 0.0));
    assert_eq!(verdicts(&opened), ["660 met"], "a position shows that 0 % is measured");
    let issue = open_issue("projection-stalled", opened[0].key.resource().clone(), details(&opened[0]).clone());
    let mut restarted = projection_detector();
    observe(&mut restarted, &issue.into());
    let closed = play(&mut restarted, 20..22, v2);
    assert_eq!(closed.iter().map(cause).collect::<Vec<_>>(), ["The projection reports no waiting events."]);
}
