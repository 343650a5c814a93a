//! The limits of memory.

use super::*;

fn small() -> Threshold {
    Threshold::builder("queue-length", Measure::value("queue.length", "1"), Rule::at_once(10.0))
        .with_max_series(3)
        .build()
        .expect("valid")
}

/// Returns a detector at its limit after one second, with no silent series.
fn full() -> Threshold {
    let mut detector = small();
    for name in ["a", "b", "c"] {
        observe(&mut detector, name, 1.0, 0);
    }
    detector.tick(at(1), &mut Vec::new());
    detector
}

fn observe(detector: &mut Threshold, name: &str, value: f64, seconds: i64) -> usize {
    let mut findings = Vec::new();
    detector.observe(&sample("queue.length", &node(name), value, seconds), &mut findings);
    findings.len()
}

#[test]
fn forgets_silent_series_without_an_issue() {
    let mut detector = small();
    observe(&mut detector, "a", 1.0, 0);
    observe(&mut detector, "b", 11.0, 0);
    for (seconds, series) in [(61, 2), (3_600, 2), (3_601, 1), (999_999, 1)] {
        detector.tick(at(seconds), &mut Vec::new());
        assert_eq!(detector.series(), series, "after {seconds} s");
    }
    observe(&mut detector, "b", 9.0, 1_000_000);
    detector.tick(at(1_010_000), &mut Vec::new());
    assert_eq!(detector.series(), 0);
}

#[test]
fn full_detector_replaces_the_longest_silent_series() {
    let mut detector = small();
    for (name, value, seconds) in [("open", 11.0, 0), ("a", 1.0, 0), ("b", 1.0, 10)] {
        observe(&mut detector, name, value, seconds);
    }
    detector.tick(at(100), &mut Vec::new());
    assert_eq!(observe(&mut detector, "new", 11.0, 100), 1);
    assert_eq!(detector.series(), 3);
    let mut findings = Vec::new();
    detector.observe(&gap(cluster()), &mut findings);
    let names: Vec<_> = findings.iter().filter_map(|finding| finding.key.resource().node.as_deref()).collect();
    assert_eq!(names, ["b", "new", "open"], "without `a`");
}

#[test]
fn full_detector_ignores_new_series_while_none_is_silent() {
    let mut detector = full();
    assert_eq!(observe(&mut detector, "new", 11.0, 2), 0);
    assert_eq!(detector.series(), 3);
    detector.tick(at(62), &mut Vec::new());
    assert_eq!(observe(&mut detector, "new", 11.0, 63), 1, "there is room again");
}

#[test]
fn full_detector_has_a_blind_spot_for_an_hour_after_it_has_ignored_a_series() {
    let mut detector = full();
    assert_eq!(detector.blind_spot(), None);
    observe(&mut detector, "new", 1.0, 1);
    for (seconds, is_at_limit) in [(2, Some(true)), (3_601, Some(true)), (3_602, None)] {
        detector.tick(at(seconds), &mut Vec::new());
        assert_eq!(detector.blind_spot().map(|spot| spot.is_at_limit), is_at_limit, "after {seconds} s");
    }
}

#[test]
fn issue_from_before_a_restart_always_has_room() {
    let mut detector = Threshold::core_load().with_max_series(1).build().expect("valid");
    CORE_LOAD.play(&mut detector, &[RatioOf("b", 0, 1.0), show(CORE_LOAD.issue_from_before(Severity::Warning))]);
    assert_eq!(detector.series(), 2);
}

#[test]
fn forgets_retired_resources_completely() {
    let mut detector = DISK_USAGE.detector();
    DISK_USAGE.play(&mut detector, &[Ratio(0, 0.1), RatioOf("b", 0, 0.1), Step::Signal(retired(node("a")))]);
    assert_eq!(detector.series(), 1);
    DISK_USAGE.play(&mut detector, &[Step::Signal(retired(cluster()))]);
    assert_eq!(detector.series(), 0);
    assert!(detector.series.is_empty());
}
