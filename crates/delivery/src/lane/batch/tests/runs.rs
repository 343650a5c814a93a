//! A lane delivers the same, whether it receives its events in batches or one by one.

use tidegate_event::{LogLevel, LogRecord, Resource, Sample};
use tidegate_sink::{Delivery, Reason, SinkErrorKind};

use super::*;

fn any_event(random: &mut Random) -> Arc<Event> {
    let resource = Resource::new().with_cluster(if random.below(8) == 0 { "other" } else { "shop" });
    match random.below(8) {
        0 => event(LogRecord::new(resource, "skipped", at(0)).with_level(LogLevel::Debug)),
        1 => event(LogRecord::new(resource, "long ".repeat(150), at(0))),
        2 => event(Sample::new("memory", resource, 1.0, "By", at(0)).unwrap()),
        _ => event(Sample::new("load", resource, 1.0, "1", at(0)).unwrap()),
    }
}

fn any_outcomes(count: usize, random: &mut Random) -> Vec<Outcome> {
    let mut outcomes = Vec::new();
    while outcomes.len() < count {
        let outcome = match random.below(8) {
            0 => Outcome::Rejected(Reason::new("invalid")),
            1 => SinkError::new(SinkErrorKind::Unconfirmed, "no response").into(),
            2 => SinkError::new(SinkErrorKind::Unreachable, "refused").into(),
            3 => Outcome::Untouched,
            _ => Outcome::Accepted(None),
        };
        outcomes.extend((0..=random.below(5)).map(|_| outcome.clone()));
    }
    outcomes
}

/// Runs a random schedule, and returns a description of each call and state.
fn play(seed: u64, batch_length: usize) -> Vec<String> {
    let mut random = Random::seeded(seed);
    let profile = Profile::new("archive").with_batch(7).with_batch_bytes(1_500).with_concurrency(2);
    let mut rig = Rig::with(profile, Policy::new().with_max_age(Duration::from_secs(40)));
    rig.lane.subscription = logs().with_clusters(["shop"]).with_min_level(LogLevel::Warning);
    let log: Vec<_> = (0..200).map(|_| any_event(&mut random)).collect();
    let mut running = Vec::new();
    let mut history = Vec::new();
    for _ in 0..150 {
        let position = rig.lane.position();
        match random.below(30) {
            0 => drop(rig.lane.rewind(Position::new(1), position.after(5), seed)),
            1..=6 => {
                // The read overlaps with the previous one.
                let start = usize::try_from(position.number()).unwrap().saturating_sub(2);
                for (index, events) in log[start..log.len().min(start + 20)].chunks(batch_length).enumerate() {
                    let batch = EventBatch::divide(events.to_vec()).remove(0);
                    rig.lane.offer_batch(Position::START.after(start + index * batch_length), batch, rig.now);
                }
            }
            13 => {
                let delivery =
                    Delivery::new(DeliveryId::new("archive", &history.len().to_string()), any_event(&mut random));
                let mut letter =
                    DeadLetter::new(&delivery, None, rig.lane.profile.destination(), Reason::new("invalid"), rig.now);
                letter.asked = Some(seed);
                rig.lane.offer_again(vec![letter], rig.now);
            }
            7..=12 => rig.pass(4_000),
            _ => {
                running.reverse();
                if let Some(sent @ Sent { .. }) = running.pop() {
                    rig.settle(&sent, Ok(any_outcomes(sent.batch.len(), &mut random)));
                }
            }
        }
        while let Ok(sent) = rig.run() {
            let deliveries: Vec<_> = sent.batch.iter().map(|one| (one.id, one.maybe_applied)).collect();
            history.push(format!("sent {deliveries:?}"));
            running.push(sent);
        }
        let lane = &rig.lane;
        let figures = (lane.cursor(), lane.waiting(), lane.room(), lane.lost(), lane.rejected(), lane.repeats());
        history.push(format!("{figures:?}"));
    }
    history
}

#[test]
fn batches_and_single_events_cause_the_same_calls() {
    for seed in 0..200 {
        let expected = play(seed, 1);
        assert!(expected.iter().any(|step| step.starts_with("sent")));
        assert_eq!(play(seed, 20), expected, "seed {seed}");
    }
}
