//! The rule on the details of a group: messages are unfinished, and none finishes.

use tidegate_event::Labels;
use tidegate_event::internal::stated;

use super::*;
use crate::kurrentdb::consumer_reading::GroupDetails;

/// The state of a group in each round.
type Script = fn(u64) -> GroupDetails;

const LIVE: GroupDetails = GroupDetails {
    leader_since: 0,
    leader_process: 0,
    is_live: true,
    is_of_all: false,
    starts_at_end: false,
    checkpoint_prepare: None,
    log_end: None,
    buffered: 0,
    retries: 0,
    in_flight: 0,
    parked: 0,
    delivered: 100,
    checkpoint: Some(100),
    last_event: Some(100),
    timeout: 30_000,
    max_retries: 10,
    min_checkpoint: 10,
};
const BEHIND: GroupDetails =
    GroupDetails { is_live: false, buffered: 500, in_flight: 10, last_event: Some(900), ..LIVE };

/// Observes a round every 15 s. `group` returns the state in a round, and `payloads` the samples that follow its metrics.
fn run_with(
    detector: &mut Stalled,
    rounds: std::ops::Range<u32>,
    group: impl Fn(u64) -> GroupDetails,
    payloads: impl Fn(u64, GroupDetails, DateTime<Utc>) -> Vec<Sample>,
) -> Vec<Finding> {
    run_on("$ce-order", detector, rounds, group, payloads)
}

fn run_on(
    stream: &str,
    detector: &mut Stalled,
    rounds: std::ops::Range<u32>,
    group: impl Fn(u64) -> GroupDetails,
    payloads: impl Fn(u64, GroupDetails, DateTime<Utc>) -> Vec<Sample>,
) -> Vec<Finding> {
    let labels: Labels = [("event_stream_id", stream), ("group_name", "billing")].into_iter().collect();
    let mut findings = Vec::new();
    for round in rounds {
        let (group, at) = (group(round.into()), at(i64::from(round) * 15));
        let metrics = [
            ("items_processed", group.delivered),
            ("in_flight_messages", group.in_flight),
            ("parked_messages", group.parked),
            ("checkpointed_event_number", group.checkpoint.unwrap_or_default()),
            ("last_known_event_number", group.last_event.unwrap_or_default()),
            ("connections", 1),
        ];
        let metric =
            |(name, value)| Sample::new(format!("kurrentdb.persistent_sub_{name}"), node("a"), value as f64, "1", at);
        for sample in
            metrics.map(|one| metric(one).expect("finite")).into_iter().chain(payloads(round.into(), group, at))
        {
            detector.receive(&sample.with_labels(labels.clone()).into(), &mut findings);
        }
    }
    findings
}

fn carrying(details: Details, at: DateTime<Utc>) -> Sample {
    Sample::carrying(Details::METRIC, node("a"), details, at)
}

fn run(detector: &mut Stalled, rounds: std::ops::Range<u32>, group: impl Fn(u64) -> GroupDetails) -> Vec<Finding> {
    run_with(detector, rounds, group, |_, group, at| vec![carrying(Details::Read(group), at)])
}

fn throwing(round: u64) -> GroupDetails {
    GroupDetails { delivered: 100 + round * 150, ..BEHIND }
}

fn has_closed(findings: &[Finding]) -> bool {
    findings.iter().any(|finding| matches!(finding.condition, Condition::Cleared { .. }))
}

#[test]
fn consumer_that_finishes_nothing_opens_after_ten_minutes() {
    let cases: [(&str, Script, &str); 9] = [
        (
            "it parks slowly, while other messages time out",
            |round| {
                let (parked, delivered) = (round * 2, 100 + round * 6);
                GroupDetails { parked, delivered, checkpoint: Some(100 + (parked + 7) / 10 * 10), ..BEHIND }
            },
            "repeats or parks them",
        ),
        (
            "it throws, and a checkpoint needs many messages",
            |round| {
                let (delivered, last_event) = (100 + round * 5, Some(110 + round * 3));
                GroupDetails {
                    in_flight: 10,
                    buffered: round * 3,
                    delivered,
                    last_event,
                    min_checkpoint: 1_000,
                    ..LIVE
                }
            },
            "does not acknowledge messages",
        ),
        (
            "it hangs and reconnects, which adds deliveries",
            |round| {
                let (delivered, checkpoint, last_event) = (100 + round * 30, Some(100 + round), Some(110 + round * 3));
                GroupDetails {
                    in_flight: 10,
                    buffered: round * 2,
                    parked: round,
                    delivered,
                    checkpoint,
                    last_event,
                    ..LIVE
                }
            },
            "repeats or parks them",
        ),
        ("its handler throws", throwing, "does not acknowledge messages"),
        (
            "it throws at the only event",
            |round| GroupDetails { in_flight: 1, delivered: 100 + round, last_event: Some(101), ..LIVE },
            "does not acknowledge messages",
        ),
        (
            "it parks each message",
            |round| {
                let done = 100 + round * 20;
                GroupDetails { parked: round * 20, delivered: done, checkpoint: Some(done), ..BEHIND }
            },
            "repeats or parks them",
        ),
        (
            "it gets nothing",
            |_| GroupDetails { in_flight: 0, ..BEHIND },
            "Its checkpoint is at 100, the last event at 900.",
        ),
        ("it hangs", |_| BEHIND, "has received messages, but does not acknowledge them"),
        (
            "a filter moves its checkpoint",
            |round| GroupDetails { checkpoint: Some(900 + round), ..BEHIND },
            "although at least 510 messages are unfinished",
        ),
    ];
    for (name, group, words) in cases {
        let findings = run(&mut subscription_detector(), 0..100, group);
        assert_eq!(verdicts(&findings)[0], "615 met", "{name}");
        assert!(cause(&findings[0]).contains(words) && !has_closed(&findings), "{name}: {findings:?}");
    }
}

#[test]
fn healthy_groups_are_quiet() {
    let cases: [(&str, Script); 6] = [
        ("a replay", |round| GroupDetails { retries: 900 - round, in_flight: 10, delivered: 100 + round, ..LIVE }),
        ("an expired backlog", |_| GroupDetails { last_event: Some(900), ..LIVE }),
        ("a steady flow without checkpoints", |round| GroupDetails {
            in_flight: 3,
            delivered: 100 + round,
            last_event: Some(100 + round),
            ..LIVE
        }),
        ("a full buffer before a rare checkpoint", |round| GroupDetails {
            delivered: 100 + round * 20,
            min_checkpoint: 5_000,
            ..BEHIND
        }),
        ("a full buffer, and a few parked messages", |round| GroupDetails {
            delivered: 100 + round * 900,
            checkpoint: Some(100 + round * 890),
            parked: round,
            ..BEHIND
        }),
        ("a filter that finds nothing yet", |_| GroupDetails { is_live: false, ..LIVE }),
    ];
    for (name, group) in cases {
        assert_eq!(run(&mut subscription_detector(), 0..240, group), [], "{name}");
    }
}

#[test]
fn checkpoint_is_progress_unless_the_retries_of_parked_messages_explain_the_deliveries() {
    for (max_retries, opens) in [(10, false), (50, true)] {
        let parking = |round| GroupDetails {
            delivered: round * 5_100,
            parked: round * 100,
            checkpoint: Some(100 + round * 4_100),
            max_retries,
            ..BEHIND
        };
        assert_eq!(!run(&mut subscription_detector(), 0..60, parking).is_empty(), opens, "{max_retries}");
    }
}

#[test]
fn long_job_opens_at_its_timeout() {
    let job = |_| GroupDetails { in_flight: 1, timeout: 3_600_000, ..LIVE };
    assert_eq!(verdicts(&run(&mut subscription_detector(), 0..250, job)), ["3615 met"]);
}

#[test]
fn reload_is_no_progress_and_an_acknowledgement_is() {
    let mut detector = subscription_detector();
    assert!(!run(&mut detector, 0..50, throwing).is_empty());
    let reloaded =
        |round: u64| GroupDetails { leader_since: 1, buffered: 20 * (round - 50).min(20), ..throwing(round - 50) };
    assert!(!has_closed(&run(&mut detector, 50..80, reloaded)));
    let working = |round| GroupDetails { buffered: 400 - round, ..reloaded(round) };
    let findings = run(&mut detector, 80..86, working);
    assert_eq!(cause(findings.last().expect("a close")), "The subscription makes progress again.");
}

#[test]
fn group_without_current_details_is_undecided() {
    let mut detector = subscription_detector();
    let rarely = |round: u64, group, at| {
        vec![carrying(if round.is_multiple_of(60) { Details::Read(group) } else { Details::Unread }, at)]
    };
    assert_eq!(verdicts(&run_with(&mut detector, 0..62, throwing, rarely)), ["915 met"]);
    let idle = run_with(&mut detector, 62..119, |round| GroupDetails { in_flight: 0, ..throwing(round) }, rarely);
    assert!(!has_closed(&idle), "{idle:?}");
}

#[test]
fn restart_of_the_agent_keeps_the_time_without_progress() {
    let (mut first, mut second) = (subscription_detector(), subscription_detector());
    run(&mut first, 0..30, throwing);
    second.restore_progress(&first.save_progress().expect("progress"), Duration::ZERO);
    assert_eq!(verdicts(&run(&mut second, 30..50, throwing))[0], "615 met");
}

#[test]
fn stopped_projection_opens_after_missed_writes_and_closes_only_when_it_runs() {
    let stopped = |has_missed_writes| {
        move |_, group, at| {
            let groups = Some("These groups use the same projection: a, b.".into());
            let unlinked = Unlinked { projection: "$by_category".into(), has_missed_writes, groups };
            vec![carrying(Details::Read(group), at), Sample::carrying(Unlinked::METRIC, node("a"), unlinked, at)]
        }
    };
    let mut detector = subscription_detector();
    assert_eq!(run_with(&mut detector, 0..80, |_| LIVE, stopped(false)), []);
    let opened = run_with(&mut detector, 80..130, |_| LIVE, stopped(true));
    assert_eq!(verdicts(&opened), ["1815 met"]);
    assert!(details(&opened[0]).summary.ends_with("gets no new events, because $by_category is not advancing"));
    assert!(stated(&opened[0].key).incident.is_some());

    let mut restarted = subscription_detector();
    let issue = open_issue("subscription-stalled", opened[0].key.resource().clone(), details(&opened[0]).clone());
    observe(&mut restarted, &issue.into());
    assert!(!has_closed(&run_with(&mut restarted, 130..140, |_| LIVE, stopped(false))));
    let findings = run(&mut restarted, 140..143, |_| LIVE);
    assert_eq!(cause(findings.last().expect("a close")), "The system projection runs again.");
}

/// Returns a drained group that has acknowledged some messages, and has parked others after `attempts` deliveries.
fn drained(acknowledged: u64, parked: u64, attempts: u64) -> GroupDetails {
    let events = 100 + acknowledged + parked;
    let delivered = 100 + acknowledged + parked * attempts;
    GroupDetails { parked, delivered, last_event: Some(events), checkpoint: Some(events / 10 * 10), ..LIVE }
}

#[test]
fn group_that_parks_each_message_is_stalled_until_it_acknowledges_one() {
    for attempts in [1, 11] {
        let mut detector = subscription_detector();
        let opened = run(&mut detector, 0..200, |round| drained(0, round.min(100), attempts));
        assert_eq!(verdicts(&opened)[0], "630 met", "{attempts}");
        assert!(cause(&opened[0]).contains("and has parked messages. Its consumer does not acknowledge"));
        assert!(!has_closed(&opened), "{opened:?}");

        let (mut restarted, last) = (subscription_detector(), opened.last().expect("an update"));
        let issue = open_issue("subscription-stalled", last.key.resource().clone(), details(last).clone());
        observe(&mut restarted, &issue.into());
        assert!(!has_closed(&run(&mut restarted, 200..220, |round| drained(0, round, attempts))));
        assert!(has_closed(&run(&mut restarted, 220..222, |_| drained(1, 220, attempts))));
    }
}

#[test]
fn some_bad_messages_are_no_stall() {
    let cases: [(&str, Script); 4] = [
        ("one batch", |round| drained(0, round.min(4) * 50, 11)),
        ("two messages", |round| drained(0, round / 100, 11)),
        ("each second one, by the server", |round| drained(round, round, 11)),
        ("each second one, by the consumer", |round| drained(round, round, 1)),
    ];
    for (name, group) in cases {
        assert_eq!(run(&mut subscription_detector(), 0..240, group), [], "{name}");
    }
}

#[test]
fn consumer_that_returns_at_a_reload_closes_the_issue_despite_old_parked_messages() {
    let mut detector = subscription_detector();
    assert!(!run(&mut detector, 0..50, |_| GroupDetails { parked: 5, ..BEHIND }).is_empty());
    assert!(has_closed(&run(&mut detector, 50..53, |_| GroupDetails {
        parked: 5,
        delivered: 7,
        leader_since: 1,
        ..LIVE
    })));
}

#[test]
fn consumer_that_finishes_during_missing_data_closes_the_issue_despite_old_parked_messages() {
    let mut detector = subscription_detector();
    assert!(!run(&mut detector, 0..50, |_| GroupDetails { parked: 5, buffered: 5, ..LIVE }).is_empty());
    assert!(has_closed(&run(&mut detector, 60..63, |_| GroupDetails { parked: 5, ..LIVE })));
}

#[test]
fn group_that_is_drained_after_a_reload_closes_unless_it_has_parked_all_messages() {
    for (parked, closes) in [(3, true), (20, false)] {
        let mut detector = subscription_detector();
        assert!(!run(&mut detector, 0..50, |_| GroupDetails { buffered: 20, ..LIVE }).is_empty());
        let reloaded = |_| GroupDetails { parked, delivered: 50, leader_since: 1, ..LIVE };
        assert_eq!(has_closed(&run(&mut detector, 50..60, reloaded)), closes, "{parked}");
    }
}

/// Observes the streams of one service.
fn run_service(detector: &mut Stalled, rounds: std::ops::Range<u32>, streams: &[(&str, Script)]) -> Vec<Finding> {
    let read = |_, group, at| vec![carrying(Details::Read(group), at)];
    let turns = rounds.flat_map(|round| streams.iter().map(move |stream| (round, stream)));
    turns.flat_map(|(round, (stream, group))| run_on(stream, detector, round..round + 1, group, read)).collect()
}

#[test]
fn message_that_was_parked_long_ago_adds_no_stream_to_an_alert() {
    let streams: [(&str, Script); 2] = [
        ("busy", |round| drained(round.min(200), round.saturating_sub(200), 11)),
        ("quiet", |round| drained(0, round.min(1), 11)),
    ];
    let findings = run_service(&mut subscription_detector(), 0..250, &streams);
    assert!(!findings.is_empty() && findings.iter().all(|finding| !cause(finding).contains("quiet")), "{findings:?}");
}

#[test]
fn alert_lists_no_stream_that_may_be_healthy_and_closes_despite_quiet_ones() {
    let streams: [(&str, Script); 4] = [
        ("quiet since the alert", |round| drained(0, round.clamp(20, 45) - 20, 11)),
        ("busy", |round| drained(round.saturating_sub(100), round.min(100), 11)),
        ("quiet", |round| drained(0, round.min(1), 11)),
        ("jobs", |_| GroupDetails { in_flight: 1, timeout: 3_600_000, ..LIVE }),
    ];
    let findings = run_service(&mut subscription_detector(), 0..110, &streams);
    let (open, last) = findings.split_at(findings.len() - 1);
    assert!(has_closed(last), "{last:?}");
    assert!(open.iter().all(|finding| details(finding).summary.ends_with("also on 1 other stream")), "{open:?}");
}

#[test]
fn stream_with_one_parked_message_shares_the_alert_only_if_it_had_failed_already() {
    let cases: [(Script, bool); 2] = [
        (|round| drained(0, round.div_ceil(25), 11), true),
        (|round| GroupDetails { buffered: round.saturating_sub(50), ..drained(0, round.min(1), 11) }, false),
    ];
    for (quiet, is_shared) in cases {
        let streams: [(&str, Script); 3] = [("busy", |_| BEHIND), ("quiet", quiet), ("quiet too", quiet)];
        let (mut detector, mut restarted) = (subscription_detector(), subscription_detector());
        let mut findings = run_service(&mut detector, 0..60, &streams);
        let mut issue =
            open_issue("subscription-stalled", findings[0].key.resource().clone(), details(&findings[0]).clone());
        issue.key = findings[0].key.clone();
        observe(&mut restarted, &issue.into());
        restarted.restore_progress(&detector.save_progress().expect("progress"), Duration::ZERO);
        findings.extend(run_service(&mut restarted, 60..110, &streams));
        let [first, second, third] = streams.map(|(stream, _)| {
            let is_own =
                |finding: &&Finding| finding.key.resource().part.as_ref().is_some_and(|part| part.ends_with(stream));
            stated(&findings.iter().find(is_own).expect("an issue").key).incident.clone().expect("an incident")
        });
        assert_eq!((first == second, second == third), (is_shared, true));
    }
}
