//! The common behaviour of all thresholds.
#![allow(clippy::float_cmp)] // the values are passed through unchanged

use tidegate_event::Reading;

use super::*;
use crate::test_util::pending;

/// Returns a detector that needs consecutive samples for opening and closing.
fn windows() -> Threshold {
    Threshold::core_load()
        .with_open(Rule::consistently(2.0, Duration::from_secs(30)).with_samples(3))
        .with_close(Rule::consistently(1.0, Duration::from_secs(30)))
        .build()
        .expect("valid")
}

fn play(steps: &[Step]) -> Vec<String> {
    changes(&CORE_LOAD.play(&mut windows(), steps))
}

#[test]
fn values_between_the_limits_change_nothing() {
    let open = steady(0, 30, 10, 3.0);
    assert_eq!(play(&steady(0, 300, 10, 1.5)), [""; 0]);
    assert_eq!(play(&[open.clone(), steady(40, 300, 10, 1.5)].concat()), ["30 warning"]);
    assert_eq!(play(&[open, steady(40, 70, 10, 0.5)].concat()), ["30 warning", "70 cleared"]);
}

#[test]
fn counts_again_after_the_clock_was_set_back() {
    let back = |seconds| [steady(1_000, 1_020, 10, 3.0), steady(seconds, seconds + 20, 10, 3.0)].concat();
    assert_eq!(play(&back(960)), [""; 0], "ignored as out of order");
    assert_eq!(play(&back(959)), [""; 0]);
    assert_eq!(play(&[back(959), vec![Ratio(989, 3.0)]].concat()), ["989 warning"], "counted from 959");
    assert_eq!(play(&[back(960), vec![Ratio(1_030, 3.0)]].concat()), ["1030 warning"], "counted from 1000");
}

#[test]
fn ignores_repeated_and_unordered_samples() {
    let steps = [Ratio(0, 3.0), Ratio(10, 3.0), Ratio(10, 3.0), Ratio(5, 0.0), Ratio(20, 3.0), Ratio(30, 3.0)];
    assert_eq!(play(&steps), ["30 warning"]);
    let few = [Ratio(0, 3.0), Ratio(0, 3.0), Ratio(30, 3.0)];
    assert_eq!(play(&few), [""; 0], "a repeated sample does not count");
}

#[test]
fn counts_again_after_missing_data() {
    let reported = |gap| vec![Ratio(0, 3.0), Ratio(10, 3.0), gap, Ratio(20, 3.0), Ratio(30, 3.0), Ratio(40, 3.0)];
    assert_eq!(play(&reported(Tick(11))), ["30 warning"]);
    assert_eq!(play(&reported(Step::Signal(gap(node("a"))))), ["10 unknown"]);
    let silent = [Ratio(0, 3.0), Ratio(10, 3.0), Ratio(71, 3.0), Ratio(81, 3.0), Ratio(91, 3.0), Ratio(101, 3.0)];
    assert_eq!(play(&silent), ["101 warning"]);
}

#[test]
fn reports_the_value_after_missing_data_even_below_the_limit() {
    let mut detector = CORE_LOAD.detector();
    let steps = [Ratio(0, 3.0), Tick(61), Ratio(70, 3.0), Step::Signal(gap(node("a"))), Ratio(80, 1.0)];
    let findings = CORE_LOAD.play(&mut detector, &steps);
    assert!(matches!(findings[1].condition, Condition::Unknown { .. }));
    assert_eq!(findings[2].at, at(70), "the same value, but known again");
    assert!(matches!(findings[3].condition, Condition::Unknown { .. }));
    assert_eq!(details(&findings[4]).evidence[0].value, 1.0);
    assert_eq!(findings.len(), 5);
}

#[test]
fn reports_only_changed_values() {
    let steps = [Ratio(0, 3.0), Ratio(10, 3.0), Ratio(20, 3.5), Tick(21), Ratio(30, 3.5)];
    let findings = CORE_LOAD.play(&mut CORE_LOAD.detector(), &steps);
    let figures: Vec<f64> = findings.iter().map(|finding| details(finding).evidence[0].value).collect();
    assert_eq!(figures, [3.0, 3.5]);
}

#[test]
fn gap_covers_all_parts_and_is_reported_once() {
    let steps =
        [Ratio(0, 1.0), RatioOf("b", 0, 1.0), Tick(1), Step::Signal(gap(cluster())), Step::Signal(gap(cluster()))];
    let findings = CORE_LOAD.play(&mut CORE_LOAD.detector(), &steps);
    assert_eq!(changes(&findings), ["1 unknown", "1 unknown b"]);
    assert_eq!(findings.len(), 2);
    assert_eq!(findings[0].condition, Condition::Unknown { why: "Refused.".to_owned() });
    let volume = [DISK_USAGE.play(&mut DISK_USAGE.detector(), &[Ratio(0, 0.1), Step::Signal(gap(node("a")))])].concat();
    assert_eq!(changes(&volume), ["0 unknown"], "a node covers its volumes");
}

#[test]
fn issue_from_before_a_restart_closes_only_by_measurement() {
    let issue = || show(MEMORY_USAGE.issue_from_before(Severity::Critical));
    let verdicts = |steps: &[Step]| MEMORY_USAGE.verdicts(&[&[issue()], steps].concat());
    assert_eq!(verdicts(&[Tick(1_000), Tick(1_060)]), [""; 0], "silence counts from the first tick");
    assert_eq!(verdicts(&[Tick(1_000), Tick(1_061), Tick(99_999)]), ["1061 unknown"]);
    assert_eq!(verdicts(&[Tick(1_000), Ratio(1_001, 0.99)]), ["1001 critical"]);
    assert_eq!(verdicts(&[Tick(1_000), Ratio(1_001, 0.5)]), ["1001 warning"], "not for five minutes yet");
    let calm = [vec![Tick(1_000)], steady(1_001, 1_301, 10, 0.5)].concat();
    assert_eq!(verdicts(&calm), ["1001 warning", "1301 cleared"]);
}

#[test]
fn restored_node_can_open_again_after_a_late_sample() {
    let steps = [Step::Signal(retired(node("a"))), Ratio(10, 3.0), Step::Signal(restored(node("a"))), Ratio(20, 3.0)];
    let findings = CORE_LOAD.play(&mut CORE_LOAD.detector(), &steps);
    assert_eq!(findings.iter().map(|finding| finding.at).collect::<Vec<_>>(), [at(10), at(20)]);
}

#[test]
fn ignores_closed_issues_and_other_kinds_at_startup() {
    let mut closed = CORE_LOAD.issue_from_before(Severity::Warning);
    closed.state = tidegate_event::IssueState::Closed;
    for issue in [closed, MEMORY_USAGE.issue_from_before(Severity::Warning)] {
        assert_eq!(CORE_LOAD.verdicts(&[show(issue), Tick(0), Tick(61)]), [""; 0]);
    }
}

#[test]
fn accepts_numerator_and_denominator_in_any_order() {
    let load = CORE_LOAD.numerator;
    let cores = CORE_LOAD.denominator;
    let signal = |name, value, seconds| Step::Signal(sample(name, &node("a"), value, seconds));
    assert_eq!(CORE_LOAD.verdicts(&[signal(load, 9.0, 0), signal(cores, 4.0, 0)]), ["0 warning"]);
    assert_eq!(CORE_LOAD.verdicts(&[signal(load, 9.0, 0), signal(cores, 4.0, 1)]), [""; 0]);
    assert_eq!(CORE_LOAD.verdicts(&[signal(cores, 4.0, 0), signal(load, 9.0, 60)]), ["60 warning"]);
    assert_eq!(CORE_LOAD.verdicts(&[signal(cores, 4.0, 0), signal(load, 9.0, 61)]), ["61 warning"]);
}

#[test]
fn denominator_of_a_custom_ratio_expires_and_the_blind_spot_names_it() {
    let measure = Measure::ratio("share", "errors", "calls", "1");
    let mut detector = Threshold::builder("errors", measure, Rule::at_once(0.5)).build().expect("valid");
    let mut findings = Vec::new();
    for (name, seconds) in [("calls", 0), ("errors", 61), ("errors", 71)] {
        detector.observe(&sample(name, &node("a"), 9.0, seconds), &mut findings);
    }
    assert_eq!(findings, []);
    assert!(detector.blind_spot().is_some_and(|spot| spot.why.contains("no current `calls`")));
}

#[test]
fn ignores_impossible_values() {
    let load = CORE_LOAD.numerator;
    let cores = CORE_LOAD.denominator;
    let signal = |name, value, seconds| Step::Signal(sample(name, &node("a"), value, seconds));
    for broken in [0.0, -4.0] {
        let steps = [Ratio(0, 3.0), signal(cores, broken, 30), signal(load, 1.0, 30), Tick(61)];
        assert_eq!(CORE_LOAD.verdicts(&steps), ["0 warning", "61 unknown"], "{broken} cores");
    }
    assert_eq!(CORE_LOAD.verdicts(&[Ratio(0, 3.0), Ratio(30, -1.0), Tick(61)]), ["0 warning", "61 unknown"]);
}

#[test]
fn source_with_a_wrong_clock_is_not_silent() {
    for wrong in [-3_600, 3_600] {
        let rounds = (0..20).flat_map(|round| [Tick(round * 30), Ratio(round * 30 + wrong, 3.0)]);
        let verdicts = CORE_LOAD.verdicts(&rounds.collect::<Vec<_>>());
        assert_eq!(verdicts, [format!("{wrong} warning")]);
        let then_silent = [Tick(0), Ratio(wrong, 3.0), Tick(60), Tick(61)];
        assert_eq!(CORE_LOAD.verdicts(&then_silent), [format!("{wrong} warning"), "61 unknown".to_owned()]);
    }
}

#[test]
fn silence_counts_again_after_the_clock_was_set_back() {
    let steps = [Tick(10_000), Ratio(10_000, 3.0), Tick(5_000), Tick(5_060), Tick(5_061)];
    assert_eq!(CORE_LOAD.verdicts(&steps), ["10000 warning", "5061 unknown"]);
}

#[test]
fn a_step_forward_is_no_silence() {
    let steps = [Tick(0), Ratio(0, 3.0), Ratio(7_250, 3.0), Tick(7_260), Tick(7_311)];
    let mut verdicts = CORE_LOAD.verdicts(&steps);
    verdicts.retain(|verdict| verdict.ends_with("unknown"));
    assert_eq!(verdicts, ["7311 unknown"]);
}

#[test]
fn compares_a_single_metric() {
    let mut detector =
        Threshold::builder("queue-length", Measure::value("queue.length", "{item}"), Rule::at_once(10.0))
            .build()
            .expect("valid");
    let mut findings = Vec::new();
    for (seconds, value) in [(0, 10.0), (1, 11.0), (2, 10.0), (3, 9.0)] {
        detector.observe(&sample("queue.length", &node("a"), value, seconds), &mut findings);
        detector.observe(&sample("queue.other", &node("a"), 99.0, seconds), &mut findings);
    }
    assert_eq!(changes(&findings), ["1 warning", "3 cleared"]);
    assert_eq!(details(&findings[0]).summary, "Queue length on node a of cluster orders is 11.0 (limit 10.0)");
    assert_eq!(details(&findings[0]).cause, "Queue length 11.0 (limit 10.0).");
    assert_eq!(details(&findings[0]).evidence.len(), 1);
}

/// The configuration was changed while an issue was open.
#[test]
fn names_a_limit_that_was_raised() {
    let mut issue = MEMORY_USAGE.issue_from_before(Severity::Warning);
    issue.evidence = vec![Reading::new("tidegate.memory_usage", 0.88, "1").with_limit(0.85)];
    let steps = [vec![show(issue), Tick(1_000)], steady(1_001, 1_301, 10, 0.88)].concat();
    let closed = MEMORY_USAGE.play(&mut MEMORY_USAGE.detector(), &steps).pop().expect("a finding");
    let Condition::Cleared { cause, .. } = closed.condition else { panic!("not closed") };
    assert!(cause.starts_with("The limit was raised from 85 % to 90 %: "), "{cause}");
}

#[test]
fn value_above_the_limit_is_pending_while_it_is_counted() {
    for (end, steps) in [
        ("recovered", vec![Ratio(20, 0.5)]),
        ("opened", steady(20, 120, 10, 0.85)),
        ("a gap", vec![Step::Signal(gap(node("a")))]),
        ("silent", vec![Tick(600)]),
    ] {
        let mut detector = DISK_USAGE.detector();
        DISK_USAGE.play(&mut detector, &[Tick(0), Ratio(0, 0.85), RatioOf("b", 0, 0.5), Ratio(10, 0.95)]);
        assert_eq!(pending(&detector), [DISK_USAGE.resource("a")]);
        let issue = detector.pending(&cluster()).remove(0);
        assert!(issue.severity == Severity::Critical && issue.summary.contains("95"), "{issue:?}");
        DISK_USAGE.play(&mut detector, &steps);
        assert_eq!(pending(&detector), [], "{end}");
    }
}
