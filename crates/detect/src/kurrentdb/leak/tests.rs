use super::*;
use crate::test_util::{at, cause, details, node, observe, open_issue, restart, verdicts};

fn detector() -> ClientLeak {
    ClientLeak::builder().build().expect("valid")
}

/// Observes one measurement a minute, with as many connections as calls.
fn play(detector: &mut ClientLeak, minutes: std::ops::Range<i64>, calls: impl Fn(f64) -> f64) -> Vec<Finding> {
    let mut findings = Vec::new();
    for minute in minutes {
        for (name, _) in METRICS {
            let sample = Sample::new(name, node("a"), calls(minute as f64), "1", at(minute * 60)).expect("finite");
            findings.extend(observe(detector, &sample.into()));
        }
    }
    findings
}

fn leak(minute: f64) -> f64 {
    // Bursts hide the growth.
    40.0 + minute * 2.0 + if (3.0..4.0).contains(&(minute % 7.0)) { 90.0 } else { 0.0 }
}

#[test]
fn hours_of_growth_open_one_issue() {
    let opened = play(&mut detector(), 0..271, leak);
    assert_eq!(verdicts(&opened), ["16200 met"]);
    assert_eq!(details(&opened[0]).summary, "Open calls on node a of cluster orders keep growing");
    assert_eq!(
        cause(&opened[0]),
        "The open calls have grown for at least 4 h, from 40 to 580. A client may leak them."
    );
}

#[test]
fn leak_of_an_hourly_job_opens() {
    let opened = play(&mut detector(), 0..400, |minute| 40.0 + (minute / 60.0).floor() * 100.0);
    assert_eq!(verdicts(&opened[..1]), ["19800 met"]);
}

#[test]
fn leak_right_after_the_other_clients_have_left_is_measured_from_the_new_level() {
    let calls = |minute: f64| if minute < 60.0 { 430.0 + minute / 10.0 } else { 40.0 + (minute - 60.0) * 3.0 };
    let opened = play(&mut detector(), 0..331, calls);
    assert_eq!(verdicts(&opened), ["19800 met"]);
    assert!(cause(&opened[0]).contains("from 40 to 850"), "{opened:?}");
}

#[test]
fn healthy_clients_are_quiet() {
    let cases: [fn(f64) -> f64; 4] = [
        |minute| if minute < 100.0 { 40.0 } else { 900.0 },
        // Too few, too small a share, and for too short a time.
        |minute| 10.0 + minute / 10.0,
        |minute| 5_000.0 + minute,
        |minute| 40.0 + minute.min(180.0) * 10.0,
    ];
    for (index, calls) in cases.into_iter().enumerate() {
        assert_eq!(play(&mut detector(), 0..1_440, calls), [], "case {index}");
    }
}

#[test]
fn issue_closes_when_the_calls_fall_or_stay_also_after_a_restart() {
    let opened = play(&mut detector(), 0..271, leak);
    let issue = Signal::from(open_issue(ClientLeak::KIND, node("a"), details(&opened[0]).clone()));
    for (calls, verdict, expected) in [
        (60.0, "18000 cleared", "The open calls have fallen to 60."),
        (600.0, "32400 cleared", "The open calls have not grown for 4 h, and are at 600."),
    ] {
        let mut restarted = detector();
        observe(&mut restarted, &issue);
        let last = play(&mut restarted, 300..900, |_| calls).pop().expect("a finding");
        assert_eq!((verdicts(std::slice::from_ref(&last)), cause(&last)), (vec![verdict.to_owned()], expected));
    }
}

#[test]
fn rise_of_clients_that_make_more_calls_is_a_leak_only_if_it_stays() {
    let office_hours = |minute: f64| leak((minute / 1_440.0).floor() * 400.0 + (minute % 1_440.0).min(400.0));
    for (exponent, minutes, opens) in [(1, 400, true), (2, 1_440, false), (2, 2_880, true)] {
        let mut detector = detector();
        let mut findings = Vec::new();
        for minute in 0..minutes {
            let total = Sample::new(LOAD[0].0, node("a"), (minute as f64).powi(exponent), "1", at(minute * 60))
                .expect("finite");
            observe(&mut detector, &total.with_labels([("kind", "total")].into_iter().collect()).into());
            findings.extend(play(&mut detector, minute..minute + 1, office_hours));
        }
        assert_eq!(!findings.is_empty(), opens);
    }
}

#[test]
fn restarts_pause_the_time_without_growth() {
    let mut running = detector();
    let mut findings = play(&mut running, 0..271, leak);
    // It runs for 50 minutes of each hour.
    for start in (281..581).step_by(60) {
        restart(&mut running, detector(), &findings, 600);
        findings.extend(play(&mut running, start..start + 50, |_| 580.0));
    }
    assert_eq!(verdicts(&findings).last().map(String::as_str), Some("33600 cleared"));
}
