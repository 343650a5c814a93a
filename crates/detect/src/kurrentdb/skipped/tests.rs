use tidegate_base::Random;

use super::*;
use crate::Ledger;
use crate::test_util::{at, cause, details, node, observe, restart, tick};

/// Returns the details of a group on `$all` without a consumer.
fn waiting(count: u64, checkpoint: u64) -> GroupDetails {
    GroupDetails {
        is_live: true,
        is_of_all: true,
        buffered: count,
        checkpoint: Some(checkpoint),
        checkpoint_prepare: Some(checkpoint - 1),
        ..GroupDetails::default()
    }
}

fn on_leader(leader_since: i64, details: GroupDetails) -> Details {
    Details::Read(GroupDetails { leader_since, ..details })
}

/// Observes results 15 s apart, from the scrape `first` on.
fn play(detector: &mut SubscriptionSkipped, first: i64, results: impl IntoIterator<Item = Details>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (scrape, result) in (first..).zip(results) {
        let labels = [("event_stream_id", "$all"), ("group_name", "archive")].into_iter().collect();
        let sample = Sample::carrying(Details::METRIC, node("a"), result, at(scrape * 15)).with_labels(labels);
        findings.extend(tick(detector, scrape * 15));
        findings.extend(observe(detector, &sample.into()));
    }
    findings
}

/// Returns the findings for a group with these waiting messages before a reload, and this state in both details after it.
fn reload(before: [u64; 2], after: GroupDetails) -> Vec<Finding> {
    let before = before.map(|count| on_leader(1, waiting(count, 500)));
    play(&mut SubscriptionSkipped::new(), 0, before.into_iter().chain([on_leader(2, after); 2]))
}

#[test]
fn the_missing_messages_are_the_lasting_backlog_less_those_seen_since() {
    let after = GroupDetails { delivered: 5, ..waiting(10, 900) };
    assert_eq!(details(&reload([80, 100], after)[0]).evidence[0].value.to_bits(), 65.0_f64.to_bits());
    let draining = reload([100, 80], after);
    assert!(cause(&draining[0]).contains("unknown, because the consumers were still working"), "{draining:?}");
    assert!(details(&draining[0]).evidence.iter().all(|reading| !reading.name.contains("skipped")));
    let found = reload([80, 100], after);
    assert_eq!(
        details(&found[0]).summary,
        "Subscription archive on stream $all in cluster orders may have skipped messages"
    );
    assert!(
        cause(&found[0]).contains("Deliveries since then: 5; unfinished messages: 10. So at least 65 are missing.")
    );
}

#[test]
fn lookalikes_open_nothing() {
    assert_eq!(reload([100, 50], waiting(0, 900)), [], "it drains");
    assert_eq!(reload([0, 100], waiting(0, 900)), [], "a burst");
    assert_eq!(reload([100, 100], waiting(100, 500)), [], "it has no filter");
    assert_eq!(reload([100, 100], GroupDetails { delivered: 100, ..waiting(0, 900) }), [], "it has received them");
    assert_eq!(reload([100, 100], GroupDetails { is_live: false, ..waiting(20, 500) }), [], "it is still reading");
}

#[test]
fn only_a_missed_request_before_the_reload_raises_nothing() {
    let (before, after) = (on_leader(1, waiting(100, 500)), on_leader(2, waiting(0, 900)));
    for (between, count) in [(Details::Missed, 0), (Details::Unread, 1), (Details::Failed, 1)] {
        assert_eq!(play(&mut SubscriptionSkipped::new(), 0, [before, before, between, after, after]).len(), count);
    }
    assert_eq!(play(&mut SubscriptionSkipped::new(), 0, [before, before, after, Details::Missed, after]).len(), 1);
}

#[test]
fn each_kind_of_exposure_has_its_repair() {
    let stream = GroupDetails { is_live: true, checkpoint: Some(90), last_event: Some(95), ..GroupDetails::default() };
    let new = GroupDetails { buffered: 50, checkpoint: None, starts_at_end: true, ..stream };
    for (exposed, words) in [
        (GroupDetails { retries: 20, ..stream }, "`$persistentsubscription-$all::archive-parked`"),
        (new, "create a second group that"),
    ] {
        let results = [exposed, exposed, stream, stream].into_iter().zip([1, 1, 2, 2]);
        let found =
            play(&mut SubscriptionSkipped::new(), 0, results.map(|(details, leader)| on_leader(leader, details)));
        assert!(details(&found[0]).remedy.contains(words), "{found:?}");
    }
    assert_eq!(GroupDetails { buffered: 5, ..stream }.exposure(), None, "they follow the checkpoint");
    assert_eq!(GroupDetails { in_flight: 5, ..waiting(0, 500) }.exposure(), None, "they are in flight");
}

#[test]
fn the_first_safe_checkpoint_outlasts_restarts_and_further_skips_until_the_issue_is_closed() {
    let mut ledger = Ledger::new(Random::seeded(1));
    let mut detector = SubscriptionSkipped::new();
    let mut story = Vec::new();
    for (leader, safe) in [(1, 100), (2, 200), (3, 300)] {
        play(&mut detector, leader * 100, [on_leader(leader, waiting(0, safe))]);
        let saved = detector.save_progress().expect("a checkpoint");
        detector = SubscriptionSkipped::new();
        for issue in ledger.open() {
            observe(&mut detector, &issue.clone().into());
        }
        detector.restore_progress(&saved, Duration::from_mins(5));
        let closed_by_hand = if leader == 3 { ledger.open().next().cloned() } else { None };
        if let Some(issue) = closed_by_hand {
            detector.forget_issue(&issue);
            ledger.close(&issue.key, "Closed by anna.", at(0));
        }
        let (before, after) = (on_leader(leader, waiting(50, 900)), on_leader(leader + 1, waiting(0, 950)));
        for event in play(&mut detector, leader * 100 + 20, [before, before, after, after])
            .into_iter()
            .filter_map(|one| ledger.apply(one))
        {
            assert!(event.remedy.ends_with(&format!("`tidegate close {}`", event.episode)), "{}", event.remedy);
            story.push(if event.is_closed() {
                "closed".to_owned()
            } else {
                event.remedy.split('`').nth(1).expect("code").to_owned()
            });
        }
    }
    assert_eq!(story, ["C:100/P:99", "closed", "C:100/P:99", "C:300/P:299"]);
    assert_eq!(tick(&mut detector, 1_000_000), [], "missing data changes nothing");
}

#[test]
fn group_on_all_with_repeated_messages_also_gets_the_repair_for_a_replay() {
    for (retries, has_repair) in [(20, true), (0, false)] {
        let before = on_leader(1, GroupDetails { retries, ..waiting(5, 500) });
        let after = on_leader(2, waiting(0, 500));
        let found = play(&mut SubscriptionSkipped::new(), 0, [before, before, after, after]);
        assert_eq!(
            [details(&found[0]).remedy.contains("`$tb`"), cause(&found[0]).contains("replayed")],
            [has_repair; 2]
        );
    }
}

#[test]
fn the_cause_mentions_a_long_gap_before_the_reload() {
    let (before, after) = (on_leader(1, waiting(100, 500)), on_leader(2, waiting(0, 900)));
    for gap in [0, 4] {
        let results = [vec![before; 2], vec![Details::Unread; gap], vec![after; 2]].concat();
        let found = play(&mut SubscriptionSkipped::new(), 0, results);
        assert_eq!(cause(&found[0]).contains("may have finished them between"), gap > 0);
    }
}

#[test]
fn reload_on_the_same_leader_is_found_without_any_delivery() {
    let before = on_leader(1, GroupDetails { last_event: Some(700), ..waiting(50, 500) });
    let after = on_leader(1, waiting(0, 900));
    assert_eq!(play(&mut SubscriptionSkipped::new(), 0, [before, before, after, after]).len(), 1);
}

#[test]
fn busy_group_has_skipped_if_its_checkpoint_had_passed_a_full_buffer() {
    // The number of details, the distance of the checkpoint from the end of the log, and the deliveries in each scrape.
    for (count, distance, speed, opens) in
        [(5, 0, 10, true), (4, 0, 10, false), (5, 1_001, 10, false), (5, 0, 500, false)]
    {
        let full = |scrape: u64| {
            let end = 9_000 + scrape * 1_000;
            GroupDetails {
                is_live: false,
                log_end: Some(end),
                delivered: scrape * speed,
                ..waiting(500, end - distance)
            }
        };
        let results = (0..count + 2).map(|scrape| on_leader(i64::from(scrape >= count), full(scrape)));
        let found = play(&mut SubscriptionSkipped::new(), 0, results);
        assert_eq!(found.len(), usize::from(opens), "{count} {distance} {speed}");
    }
}

#[test]
fn backlog_beyond_the_buffer_has_no_figure() {
    let before = on_leader(1, GroupDetails { is_live: false, ..waiting(500, 500) });
    let after = on_leader(2, waiting(33, 900));
    let found = play(&mut SubscriptionSkipped::new(), 0, [before, before, after, after]);
    assert!(cause(&found[0]).contains("at least 500") && !cause(&found[0]).contains("467"), "{found:?}");
    assert!(details(&found[0]).evidence.is_empty());
}

#[test]
fn skip_of_a_pinned_group_blames_no_replay() {
    let stream = GroupDetails { is_live: true, checkpoint: Some(90), last_event: Some(95), ..GroupDetails::default() };
    let (before, after) = (on_leader(1, GroupDetails { buffered: 20, ..stream }), on_leader(2, stream));
    let found = play(&mut SubscriptionSkipped::new(), 0, [before, before, after, after]);
    let remedy = &details(&found[0]).remedy;
    assert!(!cause(&found[0]).contains("replay"), "{found:?}");
    assert!(remedy.contains("create a second group") && remedy.contains("If someone has replayed"), "{remedy}");
}

/// Returns the number of findings, with a restart after each result. The agent is down for `pause` seconds.
fn with_restarts(pause: u32, results: impl IntoIterator<Item = GroupDetails>) -> usize {
    let (mut detector, mut findings) = (SubscriptionSkipped::new(), Vec::new());
    for (scrape, details) in (0..).zip(results) {
        findings.extend(play(&mut detector, scrape * (1 + i64::from(pause) / 15), [Details::Read(details)]));
        restart(&mut detector, SubscriptionSkipped::new(), &findings, pause.into());
    }
    findings.len()
}

#[test]
fn only_a_long_downtime_hides_a_skip() {
    let (before, after) = (waiting(100, 500), GroupDetails { leader_process: 2, ..waiting(0, 900) });
    assert_eq!([0, 30, 60].map(|pause| with_restarts(pause, [before, before, after, after])), [1, 1, 0]);
}

#[test]
fn reload_of_the_agent_is_no_reload_of_a_busy_group() {
    for (process, findings) in [(0, 0), (2, 1)] {
        let full = |scrape: u64| GroupDetails {
            leader_since: i64::from(scrape < 5),
            leader_process: if scrape < 5 { 0 } else { process },
            is_live: false,
            log_end: Some(9_000 + scrape * 1_000),
            ..waiting(500, 9_000 + scrape * 1_000)
        };
        assert_eq!(with_restarts(0, (0..7).map(full)), findings);
    }
}
