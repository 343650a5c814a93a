//! `can_deliver`, on which the heartbeat depends, follows from the calls that the sink has seen.

mod rule;

use tidegate_base::Random;
use tidegate_event::Severity::{Critical, Warning};
use tidegate_sink::SinkErrorKind;

use self::rule::Rule;
use super::{Promise, outline};
use crate::simulation::net::journal::{Entry, Fact};
use crate::simulation::net::play::play;
use crate::simulation::net::random::Topic::{Clicks, Issues, Restarts, Services};
use crate::simulation::net::schedule::Behaviour::{Fail, RejectAll, RejectKind};
use crate::simulation::net::schedule::Response::{Acknowledge, Mute};
use crate::simulation::net::schedule::Step::{Behave, Click, NewKey, Raise, Restart, Wait};
use crate::simulation::net::schedule::{Destination, Gossip, Schedule, ServiceKind};

#[test]
fn can_deliver_follows_from_the_calls_of_the_sink() {
    Promise { schedule, violation }.check();
}

#[test]
fn can_deliver_follows_the_rule_in_rare_situations() {
    let chat = Destination::new(ServiceKind::Chat);
    let [backup, lag] = ["backup", "lag"].map(|kind| Raise((kind, "a"), Some(Warning)));
    let [end_backup, end_lag] = ["backup", "lag"].map(|kind| Raise((kind, "a"), None));
    let [critical_backup, critical_lag] = ["backup", "lag"].map(|kind| Raise((kind, "a"), Some(Critical)));
    let (reject, restart) = (Behave(0, RejectKind("backup")), Restart { downtime: 0, restore: 0 });
    let outage = Behave(0, Fail(SinkErrorKind::Unreachable));
    for (situation, destination, steps) in [
        ("an accepted close", chat, &[backup, lag, reject, end_backup, end_lag][..]),
        ("an ended alert", Destination::new(ServiceKind::Pager), &[reject, backup, lag, critical_backup, end_backup]),
        ("concurrent calls", Destination { concurrency: 4, ..chat }, &[backup, lag, reject, NewKey(0)]),
        ("a restart", chat, &[Behave(0, RejectAll), backup, critical_lag, reject, restart]),
        (
            "a new member",
            Destination { has_groups: true, ..chat },
            &[reject, backup, lag, Raise(("backup", "b"), Some(Warning))],
        ),
        ("a waiting close", chat, &[backup, reject, end_backup, backup, lag]),
        ("the end of an outage", chat, &[reject, backup, lag, outage, Wait(5), reject, Wait(5)]),
        ("a mute", chat, &[backup, outage, lag, Click(0, 0, Mute), reject, Click(0, 0, Acknowledge), Wait(22)]),
    ] {
        assert_eq!(violation(&Schedule::new(&[destination], steps)), None, "{situation}");
    }
}

fn schedule(random: &mut Random) -> Schedule {
    let topics = [&[Issues; 6][..], &[Services; 3], &[Clicks; 2], &[Restarts]].concat();
    let mut schedule = Schedule::random(random, &topics);
    schedule.destinations.truncate(1);
    schedule
}

fn violation(schedule: &Schedule) -> Option<String> {
    let entries = play(&Schedule { gossip: Gossip::Missing, has_latency: true, ..schedule.clone() });
    let mut rule = Rule::default();
    let mut can_deliver = true;
    for round in entries.chunk_by(|one, other| one.round == other.round) {
        for Entry { fact, .. } in round {
            match fact {
                Fact::Call(0, call) => rule.call(call),
                Fact::Probe(0, is_ok) => rule.probe(*is_ok),
                Fact::CanDeliver(0, value) => can_deliver = *value,
                _ => {}
            }
        }
        if can_deliver != rule.can_deliver() {
            let text = format!("can_deliver is {can_deliver} after round {}\n{}", round[0].round, outline(&entries));
            return Some(text);
        }
    }
    None
}
