use super::*;
use crate::kurrentdb::consumer_reading::ConsumerReading;
use crate::kurrentdb::stalled::round::Samples;

const TEN_MINUTES: i64 = 600_000;

/// A group that has finished its stream.
fn drained() -> GroupDetails {
    GroupDetails {
        is_live: true,
        delivered: 100,
        checkpoint: Some(100),
        last_event: Some(100),
        timeout: 30_000,
        max_retries: 10,
        min_checkpoint: 10,
        ..GroupDetails::default()
    }
}

/// A group with a full buffer and a consumer.
fn behind() -> GroupDetails {
    GroupDetails { is_live: false, buffered: 500, in_flight: 10, last_event: Some(900), ..drained() }
}

/// A group with one consumer, and a round every 15 s.
#[derive(Default)]
struct Run {
    progress: Progress,
    samples: Samples,
    rounds: i64,
}

impl Run {
    /// Adds the metrics of `group`, and its details if it `has_details`.
    fn add(&mut self, group: GroupDetails, has_details: bool) -> (SubscriptionRound, Step) {
        self.samples.advance(self.rounds * 15_000);
        self.rounds += 1;
        let position = if group.is_of_all { "commit_position" } else { "number" };
        for (name, value) in [
            ("items_processed", group.delivered),
            ("in_flight_messages", group.in_flight),
            ("parked_messages", group.parked),
            ("connections", 1),
            (&format!("checkpointed_event_{position}"), group.checkpoint.unwrap_or_default()),
            (&format!("last_known_event_{position}"), group.last_event.unwrap_or_default()),
        ] {
            self.samples.current.set(&format!("kurrentdb.persistent_sub_{name}"), value as f64);
        }
        self.samples.details = has_details.then(|| Box::new(Details::Read(group)));
        let round = self.samples.complete(ConsumerReading::subscription);
        let step = self.progress.add(&round);
        (round, step)
    }
}

#[test]
fn comparison_of_each_kind_of_change() {
    use Comparison::{Finished, First, MayBeWorking, Overdue, Reloaded, TooSoon};
    let (behind, drained) = (behind(), drained());
    let live = GroupDetails { in_flight: 1, ..drained };
    // The situation, the earlier details with their age in rounds, and the new ones.
    for (situation, before, age, now, expected) in [
        ("the first details", behind, None, behind, First { has_finished: false }),
        ("the first, drained", live, None, drained, First { has_finished: true }),
        (
            "the first, drained by parking",
            live,
            None,
            GroupDetails { parked: 1, ..drained },
            First { has_finished: false },
        ),
        ("a new leader", behind, Some(1), GroupDetails { leader_since: 1, ..drained }, Reloaded),
        ("the next round", behind, Some(3), GroupDetails { buffered: 1, ..behind }, TooSoon),
        ("drained in the next round", live, Some(1), drained, Finished),
        ("fewer messages", behind, Some(4), GroupDetails { buffered: 499, ..behind }, Finished),
        ("a checkpoint", behind, Some(4), GroupDetails { delivered: 150, checkpoint: Some(150), ..behind }, Finished),
        ("it throws", behind, Some(4), GroupDetails { delivered: 121, ..behind }, Overdue),
        ("it is slow", behind, Some(4), GroupDetails { delivered: 120, ..behind }, MayBeWorking),
        ("it hangs", behind, Some(4), behind, Overdue),
        ("it repeats its only message", live, Some(4), GroupDetails { delivered: 102, ..live }, Overdue),
    ] {
        let last = age.map(|age| Last { details: before, at: 0, age, is_overdue: None });
        assert_eq!(Comparison::of(&now, 0, last.as_ref(), Counts::of_details(&before), 11.0), expected, "{situation}");
    }
}

#[test]
fn timers_for_each_kind_of_evidence() {
    let (behind, drained) = (behind(), drained());
    let (working, reading) = (GroupDetails { in_flight: 1, ..drained }, GroupDetails { is_live: false, ..drained });
    let with_input = |group| GroupDetails { last_event: Some(101), ..group };
    // Two rounds, whether they have details, and the seconds at which `busy_since` and `waiting_since` have started.
    for (situation, rounds, has_details, expected) in [
        ("drained", [working, drained], true, [None, None]),
        ("unfinished messages", [behind, behind], true, [Some(0), Some(0)]),
        ("it reads ahead", [reading, reading], true, [None, None]),
        ("a message is in flight", [working, working], false, [Some(0), Some(0)]),
        ("nothing changes", [drained, drained], false, [None, None]),
        ("an event is not delivered", [drained, with_input(drained)], false, [Some(15), Some(15)]),
        ("the message has finished", [working, drained], false, [None, None]),
        (
            "a checkpoint",
            [behind, GroupDetails { delivered: 150, checkpoint: Some(150), ..behind }],
            false,
            [Some(15); 2],
        ),
    ] {
        let mut run = Run::default();
        for group in rounds {
            run.add(group, has_details);
        }
        let times = [run.progress.busy_since, run.progress.waiting_since];
        assert_eq!(times.map(|time| time.map(|time| time / 1_000)), expected, "{situation}");
    }
}

#[test]
fn example_in_the_comment_of_the_module() {
    let mut run = Run::default();
    for number in 0..=9 {
        let checkpoint = Some(if number == 9 { 250 } else { 100 });
        let (round, step) = run.add(GroupDetails { delivered: 100 + number * 150, checkpoint, ..behind() }, true);
        assert_eq!(step.has_finished, number == 9);
        assert_eq!(run.progress.stalled_since(&round, 0), (4..=8).contains(&number).then_some(0), "round {number}");
    }
    assert_eq!(run.progress.waiting_since, Some(135_000));
}

#[test]
fn first_round_with_a_stall() {
    fn parking(round: u64, percent: u64) -> GroupDetails {
        let (delivered, checkpoint) = (100 + round * 100, Some(100 + round * 100));
        GroupDetails { delivered, checkpoint, parked: round * percent, last_event: Some(900 + round * 100), ..behind() }
    }
    fn throwing_on_all(round: u64, min_checkpoint: u64) -> GroupDetails {
        let (delivered, last_event) = (100 + round * 5, Some(900 + round * 1_000));
        GroupDetails {
            is_of_all: true,
            is_live: true,
            buffered: round,
            delivered,
            last_event,
            min_checkpoint,
            ..behind()
        }
    }
    type Script = fn(u64) -> GroupDetails;
    let rows: [(&str, Script, Option<u64>); 4] = [
        ("it works off a backlog, and parks 5 % itself", |round| parking(round, 5), None),
        // A known limit: with 11 attempts for each message, the server would park the same share. The stall is false.
        ("it works off a backlog, and parks 9 % itself", |round| parking(round, 9), Some(40)),
        ("it throws on $all", |round| throwing_on_all(round, 10), Some(40)),
        // A known limit: it looks like a slow consumer until a checkpoint is due, after 1,000 deliveries.
        ("it throws on $all, with a minCheckPointCount of 1,000", |round| throwing_on_all(round, 1_000), Some(204)),
    ];
    for (situation, script, expected) in rows {
        let mut run = Run::default();
        let is_stalled = |number: &u64| {
            let (round, _) = run.add(script(*number), true);
            run.progress.stalled_since(&round, TEN_MINUTES).is_some()
        };
        assert_eq!((0..300).find(is_stalled), expected, "{situation}");
    }
}
