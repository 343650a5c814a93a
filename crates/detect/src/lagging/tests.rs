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

fn detector() -> ConsumerLagging {
    ConsumerLagging::builder().build().unwrap()
}

fn play(detector: &mut ConsumerLagging, seconds: std::ops::Range<i64>, lag: impl Fn(i64) -> Lag) -> Vec<Finding> {
    let mut findings = Vec::new();
    for second in seconds.step_by(15) {
        let reading = LagReading::new("summary".into(), "$all".into(), Duration::from_mins(5), lag(second));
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
