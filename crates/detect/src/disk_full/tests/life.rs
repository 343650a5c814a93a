//! Missing data, restarts, and the number of volumes.

use super::*;

fn opened() -> (DiskFullSoon, Vec<Finding>) {
    let mut detector = detector();
    let findings = fill(&mut detector, 0, 120, ramp);
    (detector, findings)
}

#[test]
fn silence_makes_the_state_unknown_until_the_next_measurement() {
    let (mut detector, findings) = opened();
    assert_eq!(changes(&findings), ["84 warning"]);
    // The last measurement was 30 s before minute 120.
    assert_eq!(changes(&tick(&mut detector, 120 * 60 + 30)), [""; 0]);
    assert_eq!(changes(&tick(&mut detector, 120 * 60 + 31)), ["120 unknown"]);
    assert_eq!(changes(&tick(&mut detector, 500 * 60)), [""; 0], "reported once");
    assert_eq!(changes(&measure(&mut detector, "a", 125 * 60, ramp(125.0))), ["125 warning"]);
}

#[test]
fn gap_restarts_the_time_for_closing() {
    let (mut detector, _) = opened();
    let emptied = fill(&mut detector, 120, 127, |_| 30.0);
    assert_eq!(changes(&emptied), ["120 warning"]);
    assert_eq!(changes(&observe(&mut detector, &gap(cluster()))), ["126 unknown"]);
    assert_eq!(observe(&mut detector, &gap(cluster())), [], "reported once");
    let after = fill(&mut detector, 127, 160, |_| 30.0);
    assert_eq!(changes(&after), ["127 warning", "141 cleared"], "10 minutes after the gap");
}

#[test]
fn line_crosses_only_short_gaps() {
    let with_hole = |minutes: i64| {
        let mut detector = detector();
        let mut findings = fill(&mut detector, 0, 70, ramp);
        findings.extend(fill(&mut detector, 70 + minutes, 200, ramp));
        let met = findings.iter().find(|finding| matches!(finding.condition, Condition::Met(_)));
        met.map(|finding| (finding.at - at(0)).num_minutes())
    };
    assert_eq!(with_hole(10), Some(83), "the same as without a gap");
    // A gap may cover a quarter of the line, so after 60 minutes the line starts behind the gap.
    assert_eq!(with_hole(60), Some(169));
}

#[test]
fn ignores_different_levels_before_and_after_a_gap() {
    let mut detector = detector();
    let mut findings = fill(&mut detector, 0, 60, |_| 60.0);
    findings.extend(fill(&mut detector, 110, 400, |_| 85.0));
    assert_eq!(changes(&findings).iter().filter(|change| change.contains("warning")).count(), 0);
}

fn issue_from_before() -> Signal {
    let (_, findings) = opened();
    open_issue("disk-full-soon", volume("a"), details(&findings[0]).clone()).into()
}

#[test]
fn issue_from_before_a_restart_waits_for_thirty_minutes_of_data() {
    let resumed = |percent: fn(f64) -> f64, minutes| {
        let mut detector = detector();
        observe(&mut detector, &issue_from_before());
        changes(&fill(&mut detector, 0, minutes, percent))
    };
    assert_eq!(resumed(|_| 60.0, 33), [""; 0]);
    assert_eq!(resumed(|_| 60.0, 60), ["33 warning", "45 cleared"]);
    assert_eq!(resumed(ramp, 60), ["33 warning"]);
    let mut detector = detector();
    observe(&mut detector, &issue_from_before());
    assert_eq!(changes(&[tick(&mut detector, 600), tick(&mut detector, 661)].concat()), ["11 unknown"]);
}

#[test]
fn retired_and_restored_volumes_start_again() {
    for signal in [retired(node("a")), restored(node("a"))] {
        let (mut detector, _) = opened();
        observe(&mut detector, &signal);
        assert_eq!(detector.volumes(), 0);
        assert_eq!(changes(&fill(&mut detector, 120, 149, ramp)), [""; 0]);
    }
}

#[test]
fn continues_after_the_clock_was_set_back() {
    let emptied = |minute| changes(&fill(&mut opened().0, minute, minute + 60, |_| 60.0));
    assert_eq!(emptied(120), ["120 warning", "135 cleared"]);
    assert_eq!(emptied(20), ["20 warning", "35 cleared"]);
}

#[test]
fn stores_no_more_points_than_the_window_has() {
    let mut detector = detector();
    fill(&mut detector, 0, 1_000, |now| 60.0 + (now / 60.0).fract());
    let points = detector.volumes.get(&volume("a")).expect("known").points();
    assert!((59..=61).contains(&points), "{points}");
}

#[test]
fn limits_the_number_of_volumes() {
    let mut detector = DiskFullSoon::builder().with_max_volumes(2).build().expect("valid");
    for name in ["a", "b", "c"] {
        measure(&mut detector, name, 0, 60.0);
    }
    assert_eq!(detector.volumes(), 2);
    tick(&mut detector, 3_600);
    assert_eq!(detector.volumes(), 2);
    tick(&mut detector, 3_601);
    assert_eq!(detector.volumes(), 0, "silent for an hour");
    let (mut detector, _) = opened();
    tick(&mut detector, 999_999);
    assert_eq!(detector.volumes(), 1, "has an open issue");
}

#[test]
fn ignores_impossible_values() {
    let mut detector = detector();
    let mut findings = Vec::new();
    for seconds in (0..7_200).step_by(30) {
        for (name, value) in [(system::VOLUME_SIZE, 0.0), (system::VOLUME_USED, 0.0)] {
            let sample = Sample::new(name, volume("a"), value, "By", at(seconds)).expect("finite");
            detector.observe(&Signal::from(sample), &mut findings);
        }
    }
    assert_eq!(findings, []);
}
