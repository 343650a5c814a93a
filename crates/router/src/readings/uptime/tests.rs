use super::*;

const DAY: i64 = 86_400;

/// Returns a time after a midnight.
fn at(second: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(1_795_478_400 + second, 0).expect("24 November 2026")
}

/// Plays rounds, each with its second and whether the issue is open before it. Returns the monitored, outage and
/// unreachable seconds of each day.
fn play(interval: i64, rounds: &[(i64, Impact, bool)]) -> Vec<[f64; 3]> {
    let mut meter = UptimeMeter::default();
    let mut uptime = Days::<DailyUptime>::default();
    for &(second, impact, has_issue) in rounds {
        uptime.add(&meter.add(at(second), impact, Some(TimeDelta::seconds(interval)), has_issue));
    }
    uptime.all().iter().map(|day| [day.monitored_seconds, day.outage_seconds, day.unreachable_seconds]).collect()
}

#[test]
fn outage_counts_from_its_first_round_once_its_issue_opens() {
    let rounds = [
        (0, Impact::None, false),
        (30, Impact::WriteWaits, false),
        (50, Impact::NoWrites, false),
        (55, Impact::NoWrites, true),
        (70, Impact::None, true),
        (73, Impact::None, true),
        (100, Impact::None, false),
    ];
    assert_eq!(play(30, &rounds), [[100.0, 43.0, 0.0]]);
}

#[test]
fn election_is_no_outage_even_if_one_follows() {
    let rounds = [
        (0, Impact::NoWrites, false),
        (2, Impact::None, false),
        (30, Impact::NoWrites, false),
        (50, Impact::None, true),
    ];
    assert_eq!(play(30, &rounds), [[50.0, 20.0, 0.0]]);
}

#[test]
fn long_outage_counts_without_an_issue() {
    let mut rounds: Vec<_> = (0..4).map(|round| (round * 30, Impact::NoWrites, false)).collect();
    rounds.extend([(120, Impact::None, false), (150, Impact::NoWrites, false), (152, Impact::None, false)]);
    assert_eq!(play(30, &rounds), [[152.0, 120.0, 0.0]]);
}

#[test]
fn unreachable_time_is_apart_and_is_divided_at_midnight() {
    let rounds = [
        (DAY - 30, Impact::NoWrites, true),
        (DAY - 10, Impact::Unreachable, true),
        (DAY + 20, Impact::NoReadableLeader, true),
        (DAY + 25, Impact::None, true),
    ];
    assert_eq!(play(30, &rounds), [[30.0, 20.0, 10.0], [25.0, 0.0, 25.0]]);
}

#[test]
fn time_without_rounds_is_not_monitored() {
    let rounds = [0, 30, 630, 660, 600, 610].map(|second| (second, Impact::NoWrites, true));
    assert_eq!(play(30, &rounds), [[70.0, 70.0, 0.0]]);
    assert_eq!(play(600, &rounds[..4]), [[660.0, 660.0, 0.0]], "the source polls rarely");
}

#[test]
fn only_thirty_days_are_kept() {
    let mut uptime = Days::<DailyUptime>::default();
    uptime.add(&Measured { monitored: Some(at(0)..at(40 * DAY + 1)), ..Measured::default() });
    assert_eq!((uptime.all().len(), uptime.all()[0].date), (30, at(11 * DAY).date_naive()));
    assert_eq!(uptime.until(at(45 * DAY).date_naive()).len(), 25);
}
