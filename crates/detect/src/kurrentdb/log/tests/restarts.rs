//! A reload keeps the timers of the log detectors, and a restart pauses them.

use super::*;
use crate::test_util::restart;

/// Plays each part on a new detector, `pause` seconds after the last one has stopped.
pub(super) fn across<D: Detector>(new: impl Fn() -> D, pause: u64, parts: &[&[Step]]) -> Vec<String> {
    let (mut detector, mut findings) = (new(), Vec::new());
    for part in parts {
        findings.extend(play(&mut detector, part));
        restart(&mut detector, new(), &findings, pause);
    }
    verdicts(&findings)
}

fn detector() -> NodeFatal {
    NodeFatal::builder().build().expect("valid")
}

#[test]
fn quiet_time_continues_without_the_downtime() {
    let before = [Fatal(0), Line(200, "x")];
    assert_eq!(across(detector, 0, &[&before, &[], &[Line(599, "x"), Line(600, "x")]]), ["0 met", "600 cleared"]);
    // The source first reads the lines from the downtime.
    let after = [Line(201, "x"), Line(700, "x"), Line(10_599, "x"), Line(10_600, "x")];
    assert_eq!(across(detector, 5_000, &[&before, &[], &after]), ["0 met", "10600 cleared"]);
}

#[test]
fn silence_across_reloads_is_no_quiet_time() {
    let back = [Tick(699), Line(700, "x"), Line(1_299, "x"), Line(1_300, "x")];
    let parts: [&[Step]; 4] = [&[Tick(0), Fatal(0), Tick(200)], &[Tick(201), Tick(301)], &[Tick(500)], &back];
    assert_eq!(across(detector, 0, &parts), ["0 met", "301 unknown", "700 met", "1300 cleared"]);
}

#[test]
fn progress_from_before_the_last_line_is_ignored() {
    let mut crashed = detector();
    play(&mut crashed, &[Fatal(0), Line(500, "x")]);
    // The issue of a further line, and that of a new episode.
    for lines in [&[Fatal(0), Fatal(501)][..], &[Fatal(501)]] {
        let mut findings = play(&mut detector(), lines);
        let mut restarted = detector();
        let last = findings.pop().expect("a finding");
        let issue = crate::Ledger::new(tidegate_base::Random::seeded(1)).apply(last).expect("opens");
        play(&mut restarted, &[Step::Signal(issue.into())]);
        restarted.restore_progress(&crashed.save_progress().expect("progress"), std::time::Duration::ZERO);
        assert_eq!(play(&mut restarted, &[Line(502, "x"), Line(1_000, "x")]), []);
    }
}

#[test]
fn reload_during_a_shutdown_makes_no_crash_of_it() {
    let shutdown = Line(10, "========== [10.20.0.1:2113] IS SHUT DOWN.");
    assert_eq!(across(detector, 0, &[&[shutdown], &[Fatal(10)]]), [""; 0]);
}

#[test]
fn reload_during_the_next_scavenge_does_not_hide_its_success() {
    let before = [Line(0, FAILED), Line(10, "SCAVENGING: Acquired the chunks lock")];
    let after = [Line(99, "SCAVENGING: Released the chunks lock")];
    assert_eq!(across(ScavengeFailed::new, 0, &[&before, &after]), ["0 met", "99 cleared"]);
}
