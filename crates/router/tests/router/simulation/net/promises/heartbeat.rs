//! `can_deliver`, on which the heartbeat depends, follows from the calls that the sink has seen.

mod faults;
mod rule;

use tidegate_base::Random;

use self::faults::{Excuses, KNOWN_FAULTS};
use self::rule::Rule;
use super::{Promise, Violation, outline};
use crate::simulation::net::journal::{Entry, Fact};
use crate::simulation::net::play::play;
use crate::simulation::net::random::Topic::{Clicks, Issues, Restarts, Services};
use crate::simulation::net::schedule::{Gossip, Schedule};

#[test]
fn can_deliver_follows_from_the_calls_of_the_sink() {
    Promise { schedule, violations, known_faults: KNOWN_FAULTS }.check();
}

fn schedule(random: &mut Random) -> Schedule {
    let topics = [&[Issues; 6][..], &[Services; 3], &[Clicks; 2], &[Restarts]].concat();
    let mut schedule = Schedule::random(random, &topics);
    schedule.destinations.truncate(1);
    schedule
}

fn violations(schedule: &Schedule) -> Vec<Violation> {
    let entries = play(&Schedule { gossip: Gossip::Missing, has_latency: true, ..schedule.clone() });
    let (mut rule, mut excuses) = (Rule::default(), Excuses::default());
    let mut can_deliver = true;
    let mut violations = Vec::new();
    for round in entries.chunk_by(|one, other| one.round == other.round) {
        for entry @ Entry { fact, .. } in round {
            match fact {
                Fact::Call(0, call) => rule.call(call),
                Fact::Probe(0, is_ok) => rule.probe(*is_ok),
                Fact::CanDeliver(0, value) => can_deliver = *value,
                _ => {}
            }
            excuses.observe(entry, &rule);
        }
        if can_deliver == rule.can_deliver() {
            continue;
        }
        let Some(fault) = excuses.explain(can_deliver, &rule) else {
            let text = format!("can_deliver is {can_deliver} after round {}\n{}", round[0].round, outline(&entries));
            violations.push(Violation::New(text));
            break;
        };
        violations.push(Violation::Known(fault));
    }
    violations
}
