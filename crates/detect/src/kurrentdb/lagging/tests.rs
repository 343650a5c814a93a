use super::*;
use crate::kinds::metrics::CONSUMER_COUNT;
use crate::test_util::{at, cause, cluster, details, observe, tick};

fn behind(checkpoint: i64, age: i64, gains: bool) -> Lag {
    Lag::Behind {
        checkpoint: Some(checkpoint.unsigned_abs()),
        event: "8@order-1".into(),
        age: Duration::from_secs(age.unsigned_abs()),
        done_in: gains.then_some(Duration::from_mins(20)),
    }
}

fn unreadable(has_new_events: bool) -> LagNote {
    LagNote::Unreadable { reason: "refused".into(), has_new_events }
}

fn detector() -> ConsumerLagging {
    ConsumerLagging::builder().build().unwrap()
}

fn play(detector: &mut ConsumerLagging, seconds: std::ops::Range<i64>, lag: impl Fn(i64) -> Lag) -> Vec<Finding> {
    play_with(detector, seconds, lag, |_| {})
}

fn play_with(
    detector: &mut ConsumerLagging,
    seconds: std::ops::Range<i64>,
    lag: impl Fn(i64) -> Lag,
    change: impl Fn(&mut LagReading),
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for second in seconds.step_by(15) {
        let mut reading = LagReading::new("summary".into(), "$all".into(), Duration::from_mins(5), lag(second));
        change(&mut reading);
        findings.extend(tick(detector, second));
        findings.extend(observe(detector, &reading.to_sample(&cluster(), at(second)).unwrap().into()));
    }
    findings.retain(|finding| !matches!(finding.condition, Condition::Unknown { .. }));
    findings
}

#[test]
fn stopped_consumer_is_an_error_until_it_catches_up() {
    let mut detector = detector();
    let opened = play(&mut detector, 0..330, |t| if t < 10 { Lag::None } else { behind(7, t - 10, false) });
    assert_eq!((opened[0].at, details(&opened[0]).severity), (at(315), Severity::Error));
    assert!(details(&opened[0]).summary.ends_with("has stopped and is 5 min 5 s behind"), "{opened:?}");
    assert!(cause(&opened[0]).contains("8@order-1"));
    let gaining = play(&mut detector, 330..345, |_| behind(9, 310, true));
    assert_eq!(details(&gaining[0]).severity, Severity::Warning);
    assert_eq!(cause(&play(&mut detector, 345..400, |_| Lag::None)[0]), "The consumer is up to date.");
}

#[test]
fn slow_consumer_is_a_warning() {
    let findings = play(&mut detector(), 0..1_800, |t| behind(t / 60, t / 2, false));
    assert_eq!(findings[0].at, at(780));
    assert!(findings.iter().all(|finding| details(finding).severity == Severity::Warning));
}

#[test]
fn lookalikes_open_nothing() {
    let quiet = |name: &str, lag: fn(i64) -> Lag| assert_eq!(play(&mut detector(), 0..1_800, lag), [], "{name}");
    quiet("a rebuild with rare checkpoints", |t| behind(t / 240, 90_000 - t, t >= 240));
    quiet("a deployment", |t| if t < 280 { behind(1, t, false) } else { Lag::None });
    quiet("expiring events", |_| behind(1, 60, false));
    quiet("a short moment beyond the end", |t| if t == 60 { Lag::Ahead { checkpoint: 9, end: 8 } } else { Lag::None });
    quiet("an outage", |t| match t {
        270..300 => Lag::Outage,
        ..330 => behind(1, t, false),
        _ => Lag::None,
    });
}

#[test]
fn flaky_store_and_restart_do_not_hide_a_stop() {
    let lag = |t| if t % 45 == 15 { Lag::Unreadable } else { behind(7, 900 + t, false) };
    let mut first = detector();
    assert_eq!(play(&mut first, 0..210, lag), []);
    assert_eq!(first.pending(&cluster()).len(), 1);
    let mut second = detector();
    second.restore_progress(&first.save_progress().unwrap(), Duration::ZERO);
    assert_eq!(play(&mut second, 210..400, lag)[0].at, at(300));
}

#[test]
fn short_outages_do_not_hide_a_stop() {
    let findings = play(&mut detector(), 0..400, |t| if t % 60 == 45 { Lag::Outage } else { behind(7, t, false) });
    assert_eq!(findings[0].at, at(330));
}

#[test]
fn checkpoint_beyond_the_end_is_an_error() {
    let findings =
        play(&mut detector(), 0..600, |t| if t < 500 { Lag::Ahead { checkpoint: 90, end: 8 } } else { Lag::None });
    assert_eq!((findings[0].at, details(&findings[0]).severity), (at(30), Severity::Error));
    assert!(cause(&findings[1]).contains("has skipped events"));
}

#[test]
fn issue_of_a_removed_consumer_closes() {
    let mut detector = detector();
    play(&mut detector, 0..400, |t| behind(7, 900 + t, false));
    observe(&mut detector, &Sample::new(CONSUMER_COUNT, cluster(), 0.0, "1", at(400)).unwrap().into());
    assert_eq!(cause(&tick(&mut detector, 470)[0]), "The consumer was removed from the configuration.");
}

#[test]
fn checkpoint_that_is_no_longer_valid_is_an_error() {
    let findings = play(&mut detector(), 0..60, |_| Lag::Lost { checkpoint: 90 });
    assert_eq!((findings[0].at, details(&findings[0]).severity), (at(30), Severity::Error));
    assert_eq!(cause(&findings[0]), "Its checkpoint 90 is no longer the position of an event in $all.");
}

#[test]
fn restart_with_a_wrong_clock_keeps_the_error_open() {
    let mut first = detector();
    assert!(!play(&mut first, 0..400, |t| behind(7, t, false)).is_empty());
    let mut second = detector();
    second.restore_progress(&first.save_progress().unwrap(), Duration::ZERO);
    let findings = play(&mut second, 405..800, |t| behind(7, t - 405, false));
    assert!(findings.iter().all(|finding| matches!(finding.condition, Condition::Met(_))), "{findings:?}");
    assert_eq!(cause(&play(&mut second, 810..820, |_| Lag::None)[0]), "The consumer is up to date.");
}

#[test]
fn note_sets_the_severity_and_the_text_of_a_stop() {
    for (note, severity, words) in [
        (unreadable(true), Severity::Error, "the real lag is unknown: refused"),
        (unreadable(false), Severity::Warning, "No event has arrived since the first failed read."),
        (LagNote::Unsaved("no row".into()), Severity::Warning, "never read a checkpoint: no row"),
        (LagNote::Unstarted, Severity::Warning, "The checkpoint is readable, and still at the start of"),
    ] {
        let mut detector = detector();
        let opened =
            play_with(&mut detector, 0..330, |t| behind(7, t, false), |reading| reading.note = Some(note.clone()));
        assert_eq!((opened[0].at, details(&opened[0]).severity), (at(315), severity));
        assert!(cause(&opened[0]).contains(words), "{opened:?}");
        assert_eq!(details(&play(&mut detector, 330..345, |t| behind(7, t, false))[0]).severity, Severity::Error);
    }
}

#[test]
fn stopped_projection_is_an_error_after_writes_also_across_a_restart() {
    let stopped = |has_writes| {
        move |reading: &mut LagReading| {
            reading.note = Some(LagNote::Unlinked { projection: "$by_category".into(), has_writes });
        }
    };
    let (mut first, mut second) = (detector(), detector());
    assert_eq!(play_with(&mut first, 0..600, |_| Lag::None, stopped(false)), []);
    assert_eq!(play_with(&mut first, 600..750, |_| Lag::None, stopped(true)), []);
    second.restore_progress(&first.save_progress().unwrap(), Duration::ZERO);
    let opened = play_with(&mut second, 750..990, |_| Lag::None, stopped(true));
    assert_eq!((opened.len(), opened[0].at, details(&opened[0]).severity), (1, at(900), Severity::Error));
    assert!(details(&opened[0]).summary.contains("$by_category"));
    assert_eq!(cause(&play(&mut second, 990..1_000, |_| Lag::None)[0]), "The consumer is up to date.");
}

#[test]
fn only_an_issue_that_opens_during_the_failure_of_a_store_shares_its_incident() {
    let fail = |reading: &mut LagReading| {
        reading.note = Some(unreadable(true));
        reading.incident = Some(LagIncident { id: "store@1".into(), text: "".into() });
    };
    for (failure, is_shared) in [(150, true), (450, false)] {
        let mut detector = detector();
        play(&mut detector, 0..failure, |t| behind(7, t, false));
        let findings = play_with(&mut detector, failure..600, |t| behind(7, t, false), fail);
        assert_eq!(tidegate_event::internal::stated(&findings[0].key).incident.is_some(), is_shared);
        assert_eq!(play_with(&mut detector, 600..700, |_| Lag::None, fail), [], "a recovery needs a checkpoint");
    }
}

#[test]
fn crash_loop_is_an_error_and_one_rebuild_is_quiet() {
    let rebuild = |t| if t < 60 { Lag::None } else { behind(t, 90_000 - t, true) };
    assert_eq!(play(&mut detector(), 0..1_800, rebuild), []);
    // Later readings catch it slightly further on.
    let crashing = |t| if t < 60 { Lag::None } else { behind(t % 120 + t / 900, 9_000 + t, true) };
    let findings = play(&mut detector(), 0..3_600, crashing);
    assert_eq!(findings[0].at, at(405));
    assert!(cause(&findings[0]).ends_with("has fallen more than once, and has not passed 105."), "{findings:?}");
    assert!(findings.iter().all(|finding| details(finding).severity == Severity::Error), "{findings:?}");
}

#[test]
fn consumer_that_has_caught_up_may_rebuild_again() {
    let rebuilds = |t: i64| if t % 900 < 30 { Lag::None } else { behind(t % 900, 9_000, true) };
    assert_eq!(play(&mut detector(), 0..3_600, rebuilds), []);
}

#[test]
fn open_error_stays_one_while_the_checkpoint_is_unknown() {
    for note in [unreadable(false), LagNote::Unsaved("refused".into())] {
        let mut detector = detector();
        play(&mut detector, 0..330, |t| behind(7, t, false));
        let change = |reading: &mut LagReading| reading.note = Some(note.clone());
        assert_eq!(play_with(&mut detector, 330..400, |_| Lag::None, change), []);
        let findings = play_with(&mut detector, 405..900, |t| behind(7, t, false), change);
        let last = details(findings.last().unwrap());
        assert_eq!((last.severity, last.evidence[0].value), (Severity::Error, 885.0));
    }
}

#[test]
fn consumer_that_stays_dead_after_the_outage_of_its_store_opens_a_new_issue_once() {
    let (mut detector, mut ledger) = (detector(), crate::Ledger::new(tidegate_base::Random::seeded(1)));
    let mut findings = Vec::new();
    for start in [0, 900] {
        let fail = |reading: &mut LagReading| reading.note = Some(unreadable(true));
        findings.extend(play_with(&mut detector, start..start + 450, |t| behind(7, t, false), fail));
        findings.extend(play(&mut detector, start + 450..start + 900, |t| behind(7, t, false)));
    }
    let events = findings.into_iter().filter_map(|finding| ledger.apply(finding));
    let story: Vec<_> = events.filter(|event| event.is_closed() || event.sequence == 1).collect();
    let story: Vec<_> = story.iter().map(|event| (event.at, event.is_closed(), event.stability())).collect();
    let steady = tidegate_event::Stability::Steady;
    assert_eq!(story, [(at(315), false, steady), (at(570), true, steady), (at(570), false, steady)]);
}

#[test]
fn only_the_issue_of_a_consumer_that_catches_up_is_marked() {
    let lag = |t: i64| behind(t.clamp(400, 500), 900 + t, (405..560).contains(&t));
    let findings = play(&mut detector(), 0..900, lag);
    let mut marks: Vec<_> = findings.iter().map(|one| tidegate_event::internal::stated(&one.key).catching_up).collect();
    marks.dedup();
    assert_eq!(marks, [false, true, false]);
}

#[test]
fn saved_ignoring_loads_as_stopped() {
    assert_eq!(serde_json::from_str::<Problem>(r#""Ignoring""#).unwrap(), Problem::Stopped);
}
