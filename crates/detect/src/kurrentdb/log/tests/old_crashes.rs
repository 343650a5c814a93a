//! Fatal lines that arrive more than a day late.

use super::*;

const LATER: i64 = 25 * 3_600;

fn detector() -> NodeFatal {
    NodeFatal::builder().build().expect("valid settings")
}

fn opens(steps: &[Step]) -> bool {
    let steps = [&[Tick(LATER)], steps, &[Tick(LATER + 10)]].concat();
    play(&mut detector(), &steps).iter().any(|finding| matches!(finding.condition, Condition::Met(_)))
}

fn fatal_line(message: &str) -> Step {
    Step::Signal(LogRecord::new(node("a"), message, at(0)).with_level(LogLevel::Fatal).with_fields(context()).into())
}

#[test]
fn old_crash_opens_only_if_the_node_has_not_run_since() {
    let start = Line(30, "DB VERSION: 25.0");
    let up_time = Sample::new("kurrentdb.proc_up_time_seconds", node("a"), 500.0, "s", at(LATER)).expect("finite");
    for (steps, expected) in [
        (vec![Fatal(0)], true),
        (vec![Fatal(0), Line(1, "Exiting with exit code: 1."), Line(2, "The last words.")], true),
        (vec![Fatal(0), start.clone(), Fatal(40)], true),
        (vec![Fatal(2 * 3_600), Line(3 * 3_600, "DB VERSION: 25.0")], true),
        (vec![Fatal(0), Line(1, "Exiting with exit code: 1."), start], false),
        (vec![Fatal(0), Line(600, "Still running.")], false),
        (vec![Fatal(0), Step::Signal(up_time.into())], false),
    ] {
        assert_eq!(opens(&steps), expected, "{steps:?}");
    }
}

#[test]
fn old_damage_always_opens() {
    for message in ["Verification of chunk 7 failed", "BadChunkInDatabaseException", "MaxTruncation is set (1)"] {
        assert!(opens(&[fatal_line(message), Line(30, "DB VERSION: 25.0")]), "{message}");
    }
}

#[test]
fn held_crash_survives_a_restart() {
    let (mut before, mut after) = (detector(), detector());
    assert_eq!(play(&mut before, &[Tick(LATER), Fatal(0), Tick(LATER + 9)]), []);
    after.restore_progress(&before.save_progress().expect("the line"), std::time::Duration::ZERO);
    let findings = play(&mut after, &[Tick(LATER + 10), Tick(LATER + 20)]);
    assert!(matches!(&findings[..], [one] if cause(one).contains("ran out of memory")), "{findings:?}");
}

#[test]
fn late_damage_stays_open_for_ten_minutes_after_its_arrival() {
    let mut detector = detector();
    let backlog = [
        Tick(LATER),
        fatal_line("Verification of chunk 7 failed"),
        Line(30, "DB VERSION: 25.0"),
        Line(LATER, "Running."),
    ];
    let later = |seconds| [Tick(LATER + seconds), Line(LATER + seconds, "Running.")];
    let mut closes = |steps: &[Step]| {
        play(&mut detector, steps).iter().any(|one| matches!(one.condition, Condition::Cleared { .. }))
    };
    assert_eq!(
        [closes(&backlog), closes(&later(200)), closes(&later(400)), closes(&later(600))],
        [false, false, false, true]
    );
}
