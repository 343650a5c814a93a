//! The rules of the standard thresholds.

use super::*;

struct Row {
    what: &'static str,
    steps: Vec<Step>,
    verdicts: &'static [&'static str],
}

fn row(what: &'static str, steps: Vec<Step>, verdicts: &'static [&'static str]) -> Row {
    Row { what, steps, verdicts }
}

fn check(subject: Subject, rows: Vec<Row>) {
    for Row { what, steps, verdicts } in rows {
        assert_eq!(subject.verdicts(&steps), verdicts, "{}: {what}", subject.numerator);
    }
}

fn chain(parts: &[Vec<Step>]) -> Vec<Step> {
    parts.concat()
}

/// Returns the tests of a threshold that opens above `limit` at once and closes after five minutes below it.
fn at_once_and_consistently(limit: f64) -> Vec<Row> {
    let over = limit + 1.0 / 64.0;
    let under = limit - 1.0 / 64.0;
    let calm = |from, to| steady(from, to, 10, under);
    vec![
        row("never over", calm(0, 600), &[]),
        row("exactly at the limit", steady(0, 600, 10, limit), &[]),
        row("one sample over", vec![Ratio(0, over)], &["0 warning"]),
        row("below for less than five minutes", chain(&[vec![Ratio(0, over)], calm(10, 300)]), &["0 warning"]),
        row("below for five minutes", chain(&[vec![Ratio(0, over)], calm(10, 310)]), &["0 warning", "310 cleared"]),
        row(
            "at the limit once",
            chain(&[vec![Ratio(0, over)], calm(10, 300), vec![Ratio(310, limit)], calm(320, 610)]),
            &["0 warning"],
        ),
        row(
            "over the limit again",
            chain(&[vec![Ratio(0, over)], calm(10, 300), vec![Ratio(310, over)], calm(320, 620)]),
            &["0 warning", "620 cleared"],
        ),
        row("too long a gap", chain(&[vec![Ratio(0, over)], calm(10, 100), calm(161, 460)]), &["0 warning"]),
        row(
            "the longest gap",
            chain(&[vec![Ratio(0, over)], calm(10, 100), calm(160, 310)]),
            &["0 warning", "310 cleared"],
        ),
        row(
            "opens again",
            chain(&[vec![Ratio(0, over)], calm(10, 310), vec![Ratio(320, over)]]),
            &["0 warning", "310 cleared", "320 warning"],
        ),
    ]
}

#[test]
fn core_load() {
    check(CORE_LOAD, at_once_and_consistently(2.0));
    check(CORE_LOAD, vec![row("never critical", vec![Ratio(0, 100.0)], &["0 warning"])]);
}

#[test]
fn memory_usage() {
    check(MEMORY_USAGE, at_once_and_consistently(0.90));
    check(
        MEMORY_USAGE,
        vec![
            row("critical from 95 %", vec![Ratio(0, 0.9499), Ratio(10, 0.95)], &["0 warning", "10 critical"]),
            row("critical from the start", vec![Ratio(0, 0.99)], &["0 critical"]),
            row(
                "falls back to a warning, and stays one below the limit",
                vec![Ratio(0, 0.99), Ratio(10, 0.91), Ratio(20, 0.5), Ratio(30, 0.96)],
                &["0 critical", "10 warning", "30 critical"],
            ),
        ],
    );
}

#[test]
fn disk_usage() {
    check(
        DISK_USAGE,
        vec![
            row("never over", steady(0, 600, 10, 0.79), &[]),
            row("exactly at the limit", steady(0, 600, 10, 0.80), &[]),
            row("over for less than two minutes", steady(0, 119, 17, 0.81), &[]),
            row("over for two minutes", steady(0, 120, 10, 0.81), &["120 warning"]),
            row("with too few samples", steady(0, 120, 60, 0.81), &[]),
            row("until there are four", steady(0, 180, 60, 0.81), &["180 warning"]),
            row(
                "at the limit once",
                chain(&[steady(0, 110, 10, 0.81), vec![Ratio(115, 0.80)], steady(120, 230, 10, 0.81)]),
                &[],
            ),
            row("too long a gap", chain(&[steady(0, 100, 10, 0.81), steady(161, 270, 10, 0.81)]), &[]),
            row(
                "one sample below closes",
                chain(&[steady(0, 120, 10, 0.81), vec![Ratio(130, 0.80)], steady(140, 260, 10, 0.79)]),
                &["120 warning", "140 cleared"],
            ),
            row(
                "critical from 90 %",
                chain(&[steady(0, 120, 10, 0.81), vec![Ratio(130, 0.90), Ratio(140, 0.89)]]),
                &["120 warning", "130 critical", "140 warning"],
            ),
            row("critical from the start", steady(0, 120, 10, 0.95), &["120 critical"]),
        ],
    );
}

#[test]
fn volumes_are_independent() {
    let mut detector = DISK_USAGE.detector();
    let mut findings = Vec::new();
    for seconds in (0..=120).step_by(10) {
        for (part, used) in [("/", 10.0), ("/var", 90.0)] {
            let volume = node("a").with_part(part);
            detector.observe(&sample("system.filesystem.size", &volume, 100.0, seconds), &mut findings);
            detector.observe(&sample("system.filesystem.used", &volume, used, seconds), &mut findings);
        }
    }
    assert_eq!(findings.len(), 1);
    assert_eq!(findings[0].key.id(), "disk-usage_c.orders_n.a_p._2Fvar");
}

#[test]
fn standard_thresholds_handle_missing_data_and_retired_nodes() {
    for subject in [CORE_LOAD, DISK_USAGE, MEMORY_USAGE] {
        let open = || steady(0, 120, 10, 3.0);
        let opened = subject.verdicts(&open());
        let severity = if subject.numerator == "system.load.1m" { "warning" } else { "critical" };
        assert_eq!(opened.len(), 1, "{opened:?}");
        let then = |steps: Vec<Step>| {
            let verdicts = subject.verdicts(&chain(&[open(), steps]));
            assert_eq!(verdicts[..1], opened);
            verdicts[1..].to_vec()
        };
        let known = |seconds: i64| format!("{seconds} {severity}");
        assert_eq!(then(vec![Tick(180)]), [""; 0], "the longest silence");
        assert_eq!(then(vec![Tick(181), Tick(182), Tick(999_999)]), ["181 unknown"], "silence never closes");
        assert_eq!(then(vec![Tick(181), Ratio(190, 3.0)]), ["181 unknown".to_owned(), known(190)]);
        assert_eq!(then(vec![Tick(121), Step::Signal(gap(node("a")))]), ["121 unknown"]);
        assert_eq!(then(vec![Tick(121), Step::Signal(gap(node("b")))]), [""; 0], "another node");
        assert_eq!(then(vec![Step::Signal(retired(node("a"))), Tick(999)]), [""; 0]);
        let restored = vec![Step::Signal(restored(node("a")))];
        assert_eq!(then(chain(&[restored, steady(130, 250, 10, 0.1)])), [""; 0], "starts again, closed");
        assert_eq!(then(vec![Ratio(110, 0.1), Ratio(60, 0.1)]), [""; 0], "out of order");
    }
}

#[test]
fn monitors_new_nodes_from_their_first_sample() {
    let steps = chain(&[steady(0, 100, 10, 1.0), vec![RatioOf("b", 105, 3.0)], steady(110, 150, 10, 1.0)]);
    assert_eq!(CORE_LOAD.verdicts(&steps), ["105 warning b"]);
}
