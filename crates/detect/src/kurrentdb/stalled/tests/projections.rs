//! Projections that look healthy in their metrics, and a subsystem that runs none.

use super::*;
use crate::kinds::metrics::{SUBSYSTEM_DOWN, SUBSYSTEM_DOWN_REASON};
use crate::test_util::pending;

fn at_the_end(position: f64, has_missed: bool) -> [(&'static str, f64); 7] {
    let mut round = [(if has_missed { "projection_missed_write" } else { "projection_log_end" }, 1.0); 7];
    round[..6].copy_from_slice(&statistics(1.0, position, 0.0, 0.0));
    round
}

#[test]
fn projection_at_100_percent_opens_when_it_misses_rare_writes() {
    let mut detector = projection_detector();
    let opened = play(&mut detector, 0..13, |minute| at_the_end(9.0, minute % 4.0 > 0.0 && minute % 4.0 < 2.0));
    assert_eq!(verdicts(&opened), ["720 met"]);
    assert!(
        cause(&opened[0]).ends_with("It reports 100 %, but its position has not followed the writes of clients."),
        "{opened:?}"
    );
    assert_eq!(play(&mut detector, 13..30, |_| at_the_end(9.0, false)), [], "the writes only pause");
    assert_eq!(verdicts(&play(&mut detector, 30..32, |_| at_the_end(11_900.0, false))), ["1860 cleared"]);
}

#[test]
fn projection_at_100_percent_stays_open_after_its_restart_until_it_passes_its_position() {
    let mut detector = projection_detector();
    play(&mut detector, 0..14, |minute| at_the_end(9.0, minute % 4.0 > 0.0 && minute % 4.0 < 2.0));
    let mut findings = play(&mut detector, 14..15, |_| [("projection_running", 0.0)]);
    findings.extend(play(&mut detector, 15..30, |_| at_the_end(9.0, false)));
    assert!(verdicts(&findings).iter().all(|verdict| !verdict.ends_with("cleared")), "{findings:?}");
    assert!(verdicts(&findings).last().is_some_and(|verdict| verdict.ends_with("met")), "{findings:?}");
    let moved = play(&mut detector, 30..34, |_| at_the_end(12_900.0, false));
    assert_eq!(verdicts(&moved), ["1860 recovered", "1920 cleared"]);
}

#[test]
fn two_missed_writes_are_no_work() {
    assert_eq!(play(&mut projection_detector(), 0..60, |minute| at_the_end(9.0, (5.0..7.0).contains(&minute))), []);
}

/// Observes a projection that is in `status`, one round a minute.
fn in_status(detector: &mut Stalled, minutes: std::ops::Range<i64>, status: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for minute in minutes {
        for (name, value) in
            [("projection_running", 0.0), ("projection_buffered_events", 0.0), ("projection_transition", 1.0)]
        {
            detector.receive(&sample(name, [("projection", "x"), ("status", status)], value, minute), &mut findings);
        }
    }
    findings
}

#[test]
fn projection_that_does_not_start_opens() {
    let opened = in_status(&mut projection_detector(), 0..12, "Starting");
    assert_eq!(verdicts(&opened), ["660 met"]);
    assert_eq!(details(&opened[0]).summary, "Projection x on cluster orders is stuck in status Starting");
    let steps = "leader: `tidegate health --cluster orders --ok-to-stop a`\n\
                 If there are other nodes, one of them can start the projection:\n\
                 3. Only if no messages are at risk, let that leader resign: `curl -u admin -f -d '{}' https://a/admin/node/resign`\n\
                 If there is only one node:\n";
    assert!(details(&opened[0]).remedy.contains(steps), "{opened:?}");
}

#[test]
fn restart_closes_nothing_while_the_projection_is_still_stuck() {
    let round = |running, processed, buffered| {
        [
            ("projection_running", running),
            ("projection_events_processed_after_restart", processed),
            ("projection_buffered_events", buffered),
        ]
    };
    let stuck = || {
        let mut detector = projection_detector();
        assert_eq!(verdicts(&play(&mut detector, 0..12, |_| round(1.0, 500.0, 9.0))), ["660 met"]);
        detector
    };
    let closes = |findings: Vec<Finding>| verdicts(&findings).iter().any(|verdict| verdict.ends_with("cleared"));

    let mut detector = stuck();
    assert!(!closes(in_status(&mut detector, 12..20, "Stopping")));
    assert!(!closes(play(&mut detector, 20..30, |_| [("projection_running", 0.0)])), "without the list");

    let mut detector = stuck();
    let mut findings = play(&mut detector, 12..13, |_| round(0.0, 500.0, 0.0));
    findings.extend(play(&mut detector, 13..14, |_| round(1.0, 3.0, 9.0)));
    // It repeats the events since its checkpoint.
    findings.extend(play(&mut detector, 14..30, |_| round(1.0, 40.0, 9.0)));
    assert!(!closes(findings));
}

fn subsystem(detector: &mut Stalled, minute: i64, reason: Option<&str>) -> Vec<Finding> {
    let sample = |name: &str, value| Sample::new(name, node("a"), value, "1", at(minute * 60)).expect("finite");
    if let Some(reason) = reason {
        observe(
            detector,
            &sample(SUBSYSTEM_DOWN_REASON, 1.0).with_labels([("reason", reason)].into_iter().collect()).into(),
        );
    }
    observe(detector, &sample(SUBSYSTEM_DOWN, f64::from(u8::from(reason.is_some()))).into())
}

#[test]
fn dead_subsystem_is_one_error_that_survives_a_restart() {
    for (reason, expected) in [
        ("silent", "The projection subsystem of the leader a does not respond."),
        ("empty", "The projection subsystem of the leader a lists no projections, not even its own."),
        ("off", "Projections are turned off on the leader a, but on for another node."),
    ] {
        let mut detector = projection_detector();
        let opened: Vec<Finding> = (0..9).flat_map(|minute| subsystem(&mut detector, minute, Some(reason))).collect();
        assert_eq!(verdicts(&opened), ["180 met"]);
        assert_eq!(details(&opened[0]).severity, Severity::Error);
        assert_eq!(details(&opened[0]).summary, "The projections of cluster orders do not run");
        assert!(cause(&opened[0]).starts_with(expected), "{opened:?}");

        let issue = open_issue("projection-stalled", opened[0].key.resource().clone(), details(&opened[0]).clone());
        let mut restarted = projection_detector();
        observe(&mut restarted, &issue.into());
        assert_eq!(verdicts(&subsystem(&mut restarted, 20, None)), ["1200 cleared"]);
    }
}

#[test]
fn projection_without_progress_is_pending_while_it_is_counted() {
    fn stalled(minute: i64) -> Projection {
        Projection(minute, 1.0, 0.5, 1.0)
    }
    type End = fn(&mut Stalled) -> Vec<Finding>;
    let ends: [(&str, End); 3] = [
        ("recovered", |detector| {
            projection(detector, (3..6).map(|minute| Projection(minute, 1.0, 0.6, minute as f64)))
        }),
        ("opened", |detector| projection(detector, (3..12).map(stalled))),
        ("silent", |detector| tick(detector, 600)),
    ];
    for (name, end) in ends {
        let mut detector = projection_detector();
        projection(&mut detector, (0..3).map(stalled));
        tick(&mut detector, 120);
        assert_eq!(pending(&detector), [cluster().with_part("projection totals")]);
        end(&mut detector);
        assert_eq!(pending(&detector), [], "{name}");
    }
}
