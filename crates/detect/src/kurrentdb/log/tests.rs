//! Log lines of KurrentDB for both detectors.

use proptest::prelude::*;
use tidegate_event::{
    ClusterViews, Event, Fields, IssueKey, LogLevel, Member, MemberRole, NodeView, Sample, Severity, Signal, View,
};

use super::*;
use crate::test_util::{Receive, at, cause, cluster, details, gap, node, open_issue, retired, verdicts};
use crate::{Condition, Detector, Finding};

mod errors;
mod old_crashes;
mod pods;
mod restarts;
mod state_size;

const COMPLETED: &str =
    "SCAVENGING: Scavenge Completed. Total time taken: 1.00:40:28.6613320. Total space saved: -11710416.";
const FAILED: &str = "SCAVENGING: Scavenge Failed. Total time taken: 00:00:07.1.";
const STOPPED: &str = "SCAVENGING: Scavenge Stopped. Total time taken: 00:00:07.1.";

#[derive(Debug, Clone)]
enum Step {
    /// A log line of node `a`.
    Line(i64, &'static str),
    Fatal(i64),
    Tick(i64),
    Signal(Signal),
}
use Step::{Fatal, Line, Tick};

fn fatal(name: &str, seconds: i64) -> Signal {
    let message = "Unexpected error in StorageWriterService. Terminating the process...";
    let record = LogRecord::new(node(name), message, at(seconds)).with_level(LogLevel::Fatal).with_fields(context());
    let exception =
        "System.OutOfMemoryException: Exception of type 'System.OutOfMemoryException' was thrown.\r\n   at X";
    Signal::from(Event::from(record.with_exception(exception)))
}

fn play(detector: &mut dyn Detector, steps: &[Step]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for step in steps {
        match step {
            Line(seconds, message) => {
                let record = LogRecord::new(node("a"), *message, at(*seconds))
                    .with_level(LogLevel::Error)
                    .with_fields(context());
                detector.receive(&Signal::from(Event::from(record)), &mut findings);
            }
            Fatal(seconds) => detector.receive(&fatal("a", *seconds), &mut findings),
            Tick(seconds) => detector.tick(at(*seconds), &mut findings),
            Step::Signal(signal) => detector.receive(signal, &mut findings),
        }
    }
    findings
}

/// Every log line of KurrentDB has a source context.
fn context() -> Fields {
    Fields::from_iter([("SourceContext", "KurrentDB.Core.Services.Storage")])
}

fn run(mut detector: impl Detector, steps: &[Step]) -> Vec<String> {
    verdicts(&play(&mut detector, steps))
}

fn scavenge(steps: &[Step]) -> Vec<String> {
    run(ScavengeFailed::new(), steps)
}

fn node_fatal(steps: &[Step]) -> Vec<String> {
    run(NodeFatal::builder().build().expect("valid"), steps)
}

fn node_gap(name: &str) -> Step {
    Step::Signal(gap(node(name)))
}

fn issue_from_before(mut detector: impl Detector, step: Step) -> Step {
    let findings = play(&mut detector, &[step]);
    Step::Signal(open_issue(detector.kind(), node("a"), details(&findings[0]).clone()).into())
}

#[test]
fn scavenge_issue_opens_on_failure_and_closes_on_completion() {
    assert_eq!(scavenge(&[Line(0, COMPLETED), Line(1, STOPPED), Line(2, "SCAVENGING: Scavenge Started.")]), [""; 0]);
    assert_eq!(scavenge(&[Line(0, FAILED), Line(9, STOPPED), Line(99, "x")]), ["0 met"]);
    assert_eq!(scavenge(&[Line(0, FAILED), Line(9, COMPLETED), Line(10, COMPLETED)]), ["0 met", "9 cleared"]);
    assert_eq!(scavenge(&[Line(9, FAILED), Line(5, COMPLETED)]), ["9 met"], "completed before the failure");
    assert_eq!(scavenge(&[Line(0, FAILED), Line(5, FAILED)]), ["0 met", "5 met"], "with the number of failures");
    assert_eq!(scavenge(&[Line(0, "SCAVENGING: error while scavenging DB.")]), ["0 met"], "older versions");
    assert_eq!(scavenge(&[Line(0, "He said SCAVENGING: Scavenge Failed.")]), [""; 0]);
}

#[test]
fn scavenge_issue_closes_at_level_information() {
    // The lines that a node logs at Information or above.
    let begin = "SCAVENGING: Acquired the chunks lock";
    let end = "SCAVENGING: Released the chunks lock";
    let failed = [Line(0, begin), Line(1, FAILED), Line(2, end)];
    assert_eq!(scavenge(&failed), ["1 met"]);
    let then = |steps: &[Step]| scavenge(&[&failed, steps].concat());
    assert_eq!(then(&[Line(10, begin), Line(90, "x"), Line(99, end)]), ["1 met", "99 cleared"]);
    assert_eq!(then(&[Line(10, begin), Line(98, STOPPED), Line(99, end)]), ["1 met"]);
    assert_eq!(then(&[Line(10, begin), Line(98, FAILED), Line(99, end)]), ["1 met", "98 met"]);
}

#[test]
fn scavenge_issue_ignores_silence_but_not_gaps() {
    assert_eq!(scavenge(&[Line(0, FAILED), Tick(1), Tick(99_999_999)]), ["0 met"]);
    let steps = [Line(0, FAILED), Tick(1), node_gap("a"), node_gap("a"), node_gap("b"), Line(7, "x"), Line(8, "y")];
    assert_eq!(scavenge(&steps), ["0 met", "1 unknown", "7 met"]);
}

#[test]
fn fatal_issue_closes_after_ten_minutes_of_other_lines() {
    assert_eq!(node_fatal(&[Line(0, "x"), Line(1, FAILED)]), [""; 0], "an error is not fatal");
    assert_eq!(node_fatal(&[Fatal(0), Line(5, "x"), Line(599, "x")]), ["0 met"]);
    assert_eq!(node_fatal(&[Fatal(0), Line(5, "x"), Line(600, "x"), Line(601, "x")]), ["0 met", "600 cleared"]);
    assert_eq!(
        node_fatal(&[Fatal(0), Fatal(300), Line(600, "x"), Line(900, "x")]),
        ["0 met", "300 met", "900 cleared"]
    );
    assert_eq!(
        node_fatal(&[Fatal(0), Line(600, "x"), Fatal(600)]),
        ["0 met", "600 cleared", "600 met"],
        "at the same time"
    );
}

#[test]
fn fatal_issue_stays_open_while_the_node_is_silent() {
    assert_eq!(node_fatal(&[Tick(0), Fatal(0), Tick(300)]), ["0 met"]);
    assert_eq!(
        node_fatal(&[Tick(0), Fatal(0), Tick(301), Tick(99_999)]),
        ["0 met", "301 unknown"],
        "never closed by silence"
    );
    // The node logs again after an hour; the 10 minutes start there.
    let back = [Tick(0), Fatal(0), Tick(301), Tick(3_599), Line(3_600, "x"), Line(4_199, "x"), Line(4_200, "x")];
    assert_eq!(node_fatal(&back), ["0 met", "301 unknown", "3600 met", "4200 cleared"]);
    let gap_between = [Fatal(0), Tick(100), node_gap("a"), Line(700, "x"), Line(1_299, "x"), Line(1_300, "x")];
    assert_eq!(node_fatal(&gap_between), ["0 met", "100 unknown", "700 met", "1300 cleared"]);
}

#[test]
fn nodes_are_independent() {
    let steps = [Fatal(0), Step::Signal(fatal("b", 1)), Line(700, "x")];
    let mut detector = NodeFatal::builder().build().expect("valid");
    let findings = play(&mut detector, &steps);
    assert_eq!(verdicts(&findings), ["0 met", "1 met", "700 cleared"]);
    assert_eq!(findings[2].key, IssueKey::new("node-fatal", node("a")));
}

#[test]
fn forgets_retired_nodes() {
    for resource in [node("a"), cluster()] {
        let retired = Step::Signal(retired(resource));
        assert_eq!(node_fatal(&[Fatal(0), retired.clone(), Line(700, "x"), Tick(9_999)]), ["0 met"]);
        assert_eq!(scavenge(&[Line(0, FAILED), retired, Line(7, COMPLETED)]), ["0 met"]);
    }
}

#[test]
fn issue_from_before_a_restart_waits_for_log_lines() {
    let failed = issue_from_before(ScavengeFailed::new(), Line(0, FAILED));
    assert_eq!(scavenge(&[failed.clone(), Line(50, "x"), Tick(9_999)]), [""; 0]);
    assert_eq!(scavenge(&[failed, Line(50, COMPLETED)]), ["50 cleared"]);
    let dead = issue_from_before(NodeFatal::builder().build().expect("valid"), Fatal(0));
    let steps = [dead, Tick(5_000), Tick(5_301), Line(5_400, "x"), Line(6_000, "x")];
    assert_eq!(node_fatal(&steps), ["5301 unknown", "5400 met", "6000 cleared"]);
}

#[test]
fn describes_a_fatal_error() {
    let mut detector = NodeFatal::builder().build().expect("valid");
    let findings = play(&mut detector, &[Fatal(0), Line(600, "x")]);
    let details = details(&findings[0]);
    assert_eq!(details.summary, "Fatal error on node a of cluster orders");
    assert_eq!(
        details.cause,
        "The node ran out of memory, and logged a fatal error at 2023-11-14 22:13:20 UTC: Unexpected error in \
         StorageWriterService. Terminating the process... System.OutOfMemoryException: Exception of type \
         'System.OutOfMemoryException' was thrown."
    );
    assert_eq!((details.severity, details.evidence.len()), (Severity::Critical, 1));
    assert_eq!(
        cause(&findings[1]),
        "No other fatal error was seen for 10 min, and the node was running at 2023-11-14 22:23:20 UTC."
    );
    assert!(details.remedy.contains("). Give the node more memory"), "{}", details.remedy);
}

#[test]
fn describes_a_failed_scavenge() {
    let findings = play(&mut ScavengeFailed::new(), &[Line(0, FAILED), Line(9, COMPLETED)]);
    let details = details(&findings[0]);
    assert_eq!(
        (&*details.summary, details.severity),
        ("Scavenge failed on node a of cluster orders", Severity::Warning)
    );
    let start = "The node logged the failure at 2023-11-14 22:13:20 UTC: SCAVENGING: Scavenge Failed.";
    assert!(details.cause.starts_with(start), "{}", details.cause);
}

#[test]
fn rejects_durations_of_zero() {
    let builder = NodeFatal::builder;
    let zero = std::time::Duration::ZERO;
    let error = builder().with_quiet(zero).build().expect_err("zero");
    assert_eq!(error.to_string(), "quiet is 0; it must be longer, such as 5 min");
    assert!(builder().with_stale_after(zero).build().is_err());
}

/// Random steps, seconds apart.
fn steps() -> impl Strategy<Value = Vec<Step>> {
    let what = prop_oneof![
        3 => Just(Fatal(0)),
        8 => Just(Line(0, "x")),
        2 => Just(Line(0, FAILED)),
        2 => Just(Line(0, COMPLETED)),
        4 => Just(Tick(0)),
        1 => Just(node_gap("a")),
    ];
    let later = prop_oneof![4 => 0..60_i64, 2 => 250..350_i64, 1 => 550..700_i64];
    prop::collection::vec((what, later), 0..40).prop_map(|steps| {
        let mut now = 0;
        let shift = |(step, later): (Step, i64)| {
            now += later;
            match step {
                Line(_, message) => Line(now, message),
                Fatal(_) => Fatal(now),
                Tick(_) => Tick(now),
                other @ Step::Signal(_) => other,
            }
        };
        steps.into_iter().map(shift).collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn scavenge_issue_is_open_exactly_after_a_failure(steps in steps()) {
        let mut detector = ScavengeFailed::new();
        let mut open = false;
        let mut failed_at = i64::MIN;
        for step in &steps {
            let cleared = play(&mut detector, std::slice::from_ref(step))
                .iter()
                .any(|finding| matches!(finding.condition, Condition::Cleared { .. }));
            let should_clear = open && matches!(step, Line(now, COMPLETED) if *now > failed_at);
            prop_assert_eq!(cleared, should_clear);
            if let Line(now, FAILED) = step {
                open = true;
                failed_at = *now;
            }
            open &= !should_clear;
            prop_assert_eq!(detector.nodes.len(), usize::from(open));
        }
    }

    #[test]
    fn fatal_issue_closes_only_by_a_line_after_ten_minutes(steps in steps()) {
        let mut detector = NodeFatal::builder().build().expect("valid");
        let mut last = None;
        for step in &steps {
            let findings = play(&mut detector, std::slice::from_ref(step));
            let cleared = findings.iter().any(|finding| matches!(finding.condition, Condition::Cleared { .. }));
            if let Fatal(now) = step {
                prop_assert!(findings.iter().any(|finding| matches!(finding.condition, Condition::Met(_))));
                last = Some(*now);
            }
            if cleared {
                let Line(now, _) = step else { panic!("closed without a line") };
                prop_assert!(last.take().is_some_and(|last| now - last >= 600));
            }
        }
    }
}

#[test]
fn ignores_fatal_lines_of_other_programs() {
    let mut detector = NodeFatal::builder().build().expect("a detector");
    let mut findings = Vec::new();
    let record = LogRecord::new(node("a"), "payment failed", at(0)).with_level(LogLevel::Fatal);
    detector.receive(&Signal::from(Event::from(record)), &mut findings);
    assert_eq!(findings, []);
}

/// Returns the records of a log file of a real node, as the tail source creates them.
fn recorded(file: &str) -> Vec<Step> {
    let lines = match file {
        "disk-full" => &[
            (
                LogLevel::Fatal,
                "Unexpected error in StorageWriterService. Terminating the process...",
                Some(
                    "System.IO.IOException: Failed to create '/var/lib/eventstore/chunk-000000.000000.be6ed84f.tmp' with allocation size '268439552' because the disk was full.",
                ),
            ),
            (
                LogLevel::Error,
                "Exiting with exit code: 1.\nExit reason: Unexpected error in StorageWriterService: Failed to create '/var/lib/eventstore/chunk-000000.000000.be6ed84f.tmp' with allocation size '268439552' because the disk was full.",
                None,
            ),
        ][..],
        "lock" => &[(
            LogLevel::Fatal,
            "Invalid Configuration: Couldn't acquire exclusive lock on DB at '/var/lib/eventstore'.",
            None,
        )],
        "certificate-expired" => &[
            (LogLevel::Error, "eventstoredb-node : certificate has expired", None),
            (LogLevel::Fatal, "Invalid Configuration: Aborting certificate loading due to verification errors.", None),
        ],
        "truncation" => &[
            (
                LogLevel::Information,
                "Leader [Unspecified/10.20.0.11:1112,{d58b37db-e9b6-49b5-93b6-fabd24e3f0a5}] subscribed us at 6461 (0x193D), which is less than our writer checkpoint 8591 (0x218F). TRUNCATION IS NEEDED.",
                None,
            ),
            (
                LogLevel::Information,
                "OFFLINE TRUNCATION IS NEEDED (SubscribedAt 6461 (0x193D) <= LastCommitPosition 8484 (0x2124)). SHUTTING DOWN NODE.",
                None,
            ),
            (
                LogLevel::Information,
                "Exiting with exit code: 0.\nExit reason: Shutdown and exit from process was requested.",
                None,
            ),
            (LogLevel::Information, "Truncation successful. Shutting down.", None),
            (
                LogLevel::Information,
                "Exiting with exit code: 0.\nExit reason: Shutting down after successful truncation.",
                None,
            ),
        ],
        other => panic!("{other}"),
    };
    let record = |(level, message, exception): &(LogLevel, &str, Option<&str>)| {
        // Up to 23.10, the lines of the start have no source context.
        let fields = Fields::from_iter([("ProcessId", 14_905), ("ThreadId", 1)]);
        let record = LogRecord::new(node("a"), *message, at(0)).with_level(*level).with_fields(fields);
        let record = exception.iter().fold(record, |record, exception| record.with_exception(*exception));
        Step::Signal(Event::from(record).into())
    };
    lines.iter().map(record).collect()
}

fn truncation(steps: &[Step]) -> Vec<Finding> {
    play(&mut LogTruncation::builder().build().expect("valid"), steps)
}

#[test]
fn explains_why_a_real_node_ended() {
    for (file, cause_start) in [
        ("disk-full", "The disk was full, and the node logged a fatal error"),
        ("lock", "The database was locked by another process, and the node logged a fatal error"),
        ("certificate-expired", "The node could not verify its certificate, and logged a fatal error"),
    ] {
        let findings = play(&mut NodeFatal::builder().build().expect("valid"), &recorded(file));
        assert_eq!(verdicts(&findings), ["0 met"], "{file}");
        assert!(cause(&findings[0]).starts_with(cause_start), "{file}: {findings:?}");
        assert_eq!(truncation(&recorded(file)), [], "{file}");
    }
    assert_eq!(node_fatal(&recorded("truncation")), [""; 0]);
}

#[test]
fn node_that_refuses_to_truncate_keeps_its_events() {
    let record =
        LogRecord::new(node("a"), "MaxTruncation is set (268435456) and truncate checkpoint is out of bounds", at(0));
    let (mut detector, mut findings) = (NodeFatal::builder().build().expect("valid"), Vec::new());
    let record = record.with_level(LogLevel::Fatal).with_fields(Fields::from_iter([("ProcessId", "1")]));
    detector.receive(&Signal::from(Event::from(record)), &mut findings);
    assert!(details(&findings[0]).remedy.starts_with("Do not raise `MaxTruncation` yet"), "{findings:?}");
}

#[test]
fn exit_with_an_error_is_fatal_without_a_fatal_line() {
    assert_eq!(node_fatal(&recorded("disk-full")[1..]), ["0 met"]);
}

#[test]
fn real_truncation_is_an_error() {
    let findings = truncation(&recorded("truncation"));
    assert_eq!(verdicts(&findings), ["0 met"]);
    let details = details(&findings[0]);
    assert_eq!((&*details.summary, details.severity), ("Log truncation on node a of cluster orders", Severity::Error));
    let start = "The node must delete events that its leader does not have, as it logged at 2023";
    assert!(details.cause.starts_with(start), "{}", details.cause);
}

#[test]
fn truncation_of_committed_events_is_critical_and_stays_it() {
    let committed = "ATTEMPT TO TRUNCATE EPOCH WITH COMMITTED RECORDS. THIS MAY BE BAD, BUT IT IS OK IF A NEWLY-ELECTED LEADER \
                     FAILS IMMEDIATELY AFTER ELECTION.";
    let again = Line(60, "OFFLINE TRUNCATION IS NEEDED.");
    let findings = truncation(&[Line(0, "OFFLINE TRUNCATION IS NEEDED."), Line(0, committed), again]);
    let severities: Vec<_> = findings.iter().map(|finding| details(finding).severity).collect();
    assert_eq!(severities, [Severity::Error, Severity::Critical, Severity::Critical]);
    assert_eq!(details(&findings[2]).summary, "Truncation of committed events on node a of cluster orders");
    let closes = [Line(0, committed), Line(30, "x"), Line(600, "x")];
    assert_eq!(verdicts(&truncation(&closes)), ["0 met", "600 cleared"]);
}

fn up_time(seconds: i64) -> Step {
    let sample = Sample::new("kurrentdb.proc_up_time_seconds", node("a"), 9.0, "s", at(seconds)).expect("finite");
    Step::Signal(sample.into())
}

fn gossip(seconds: i64) -> Step {
    let member = Member {
        node: "10.0.0.1:2113".into(),
        state: "Follower".into(),
        role: MemberRole::Follower,
        alive: true,
        read_only: false,
        written: None,
        details: Vec::new(),
    };
    let view = View { digest: 0, own: Some(member.node.clone()), seeds: 0, members: vec![member] };
    let nodes = vec![NodeView { node: "a".into(), view: Ok(view) }];
    Step::Signal(Signal::Views(ClusterViews { resource: cluster(), at: at(seconds), expected: None, nodes }))
}

#[test]
fn quiet_node_is_running_if_it_reports_its_up_time_or_gossip() {
    for sign in [up_time, gossip] {
        let steps: Vec<Step> = [Fatal(0)].into_iter().chain((1..=42).map(|round| sign(round * 15))).collect();
        assert_eq!(node_fatal(&steps), ["0 met", "615 cleared"]);
        let crashes = [Fatal(0), sign(30), Fatal(590), sign(600), sign(1_100), sign(1_200)];
        assert_eq!(node_fatal(&crashes), ["0 met", "590 met", "1200 cleared"]);
    }
}

#[test]
fn old_lines_before_the_first_tick_do_not_look_like_silence() {
    let detector = || NodeFatal::builder().build().expect("valid");
    let mut findings = play(&mut detector(), &[Fatal(0), Line(5, "x"), Tick(90_000), Tick(90_300)]);
    assert_eq!(verdicts(&findings), ["0 met"]);
    findings = play(&mut detector(), &[Fatal(0), Tick(90_000), Tick(90_301)]);
    assert_eq!(verdicts(&findings), ["0 met", "90301 unknown"]);
}

#[test]
fn issue_of_a_silent_node_keeps_the_logged_cause() {
    let logged = "The node ran out of memory, and logged a fatal error at 2023-11-14 22:13:20 UTC: Unexpected error in StorageWriterService. \
                  Terminating the process... System.OutOfMemoryException: Exception of type \
                  'System.OutOfMemoryException' was thrown.";
    let mut detector = NodeFatal::builder().build().expect("valid");
    let findings = play(&mut detector, &[Tick(0), Fatal(0), Tick(301)]);
    let expected = format!("{logged} There has been no sign of the node for 5 min.");
    assert_eq!(cause(&findings[1]), expected);
}

#[test]
fn stale_issue_from_before_a_restart_keeps_its_text_until_a_sign_of_the_node() {
    let silent = "The node logged a fatal error. There has been no sign of the node for 5 min. It may be down.";
    let opened = IssueDetails::new(Severity::Critical, "Fatal error").with_cause(silent);
    let issue = IssueEvent { stale: true, ..open_issue(NodeFatal::KIND, node("a"), opened) };
    let steps = [Step::Signal(issue.into()), Tick(400), Tick(701), Line(800, "x"), Line(1_400, "x")];
    let findings = play(&mut NodeFatal::builder().build().expect("valid"), &steps);
    assert_eq!(verdicts(&findings), ["800 met", "1400 cleared"]);
    assert_eq!(cause(&findings[0]), "The node first logged this at 2023-11-14 22:13:20 UTC.");
}

#[test]
fn fatal_error_of_an_orderly_shutdown_is_no_crash() {
    let shutdown = || Line(10, "========== [10.20.0.1:2113] IS SHUT DOWN.");
    assert_eq!(node_fatal(&[shutdown(), Fatal(10)]), [""; 0]);
    assert_eq!(node_fatal(&[Fatal(10), shutdown()]), ["10 met"], "it has caused the shutdown");
    assert_eq!(node_fatal(&[shutdown(), Fatal(15)]), ["15 met"], "the next start has failed");
}
