//! A reload without a change moves no open, close, escalation or heartbeat by more than one poll.
//!
//! `crates/simulated/tests/suite/reloads.rs` checks this for each built-in detector, and also checks restarts. The agent's
//! suite has a test for the timer of the heartbeat.

use std::collections::BTreeSet;

use tidegate_base::Random;
use tidegate_event::Severity;
use tidegate_sink::SinkErrorKind;

use super::{KnownFault, Promise, Violation, outline};
use crate::simulation::clock::Round;
use crate::simulation::net::journal::{Entry, Fact, firing, kind};
use crate::simulation::net::play::play;
use crate::simulation::net::random::Topic::{Clicks, Issues, Nodes, Services, Timers};
use crate::simulation::net::schedule::{Behaviour, Destination, MINUTE, POLL, Schedule, ServiceKind, Step};
use crate::simulation::search::pick;

#[test]
fn reload_moves_nothing_by_more_than_a_poll() {
    Promise { schedule, violations, known_faults: &[EXPIRY, FAILING_SERVICE, FAILING_LISTENER] }.check();
}

/// Returns a schedule for one chat, with a reload each minute after `steps`.
fn with_reloads(steps: &[Step]) -> Schedule {
    let steps = [steps, &[Step::Wait(MINUTE), Step::Reload].repeat(12)].concat();
    Schedule::new(&[Destination::new(ServiceKind::Chat)], &steps)
}

const EXPIRY: KnownFault = KnownFault {
    situation: "a reload postpones the expiry of a Prometheus alert",
    example: || with_reloads(&[Step::Fire(("Slow", "a")), Step::Abandon(("Slow", "a"))]),
};

const FAILING_SERVICE: KnownFault = KnownFault {
    situation: "a reload forgets that a service fails, which moves `sink-unavailable`, its escalation and the heartbeat",
    example: || {
        let fails = Step::Behave(0, Behaviour::Fail(SinkErrorKind::Unreachable));
        with_reloads(&[fails, Step::Raise(("backup", "a"), Some(Severity::Warning))])
    },
};

const FAILING_LISTENER: KnownFault = KnownFault {
    situation: "a reload begins the two minutes again after which `listener-unavailable` opens, and moves its close",
    example: || with_reloads(&[Step::ListenerFails(0, true)]),
};

/// Something whose time a reload must keep. A number is the index of a destination.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Milestone {
    Opened(String),
    Closed(String),
    /// The first attempt to send an episode, on its own or in a group.
    Sent(usize, String),
    CanDeliver(usize, bool),
}

/// Returns a schedule with reloads at a regular interval.
fn schedule(random: &mut Random) -> Schedule {
    let topics = [&[Nodes, Clicks][..], &[Timers], &[Issues, Issues, Clicks], &[Issues, Issues, Services]];
    let topics = pick(random, &topics);
    let mut schedule = Schedule::random(random, topics);
    let interval = pick(random, &[3, 7, 29]);
    let mut round = 0;
    for step in std::mem::take(&mut schedule.steps) {
        let Step::Wait(rounds) = step else {
            schedule.steps.push(step);
            continue;
        };
        let end = round + rounds;
        while round < end {
            let pause = (interval - round % interval).min(end - round);
            round += pause;
            schedule.steps.push(Step::Wait(pause));
            schedule.steps.extend((round % interval == 0).then_some(Step::Reload));
        }
    }
    schedule
}

fn violations(schedule: &Schedule) -> Vec<Violation> {
    let mut steady = schedule.clone();
    steady.steps.retain(|step| *step != Step::Reload);
    let [with, without] = [schedule, &steady].map(play);
    let end = schedule.rounds();
    let [found, expected] = [&with, &without].map(|entries| milestones(entries));
    let mut moved = Vec::new();
    for (all, others, run) in [(&expected, &found, "without"), (&found, &expected, "with")] {
        for (round, milestone) in all.iter().filter(|(round, _)| round + POLL <= end) {
            if !others.iter().any(|(other_round, other)| other == milestone && other_round.abs_diff(*round) <= POLL) {
                moved.push((*round, milestone, run));
            }
        }
    }
    // The later differences may follow from the first.
    let Some((round, milestone, run)) = moved.into_iter().min() else { return Vec::new() };
    let has_step = |is_wanted: fn(Step) -> bool| {
        let mut earlier = without.iter().take_while(|entry| entry.round <= round);
        earlier.any(|entry| matches!(entry.fact, Fact::Step(step) if is_wanted(step)))
    };
    let has_failing_service = has_step(|step| matches!(step, Step::Behave(_, it) if it != Behaviour::Accept));
    let has_failing_listener = has_step(|step| matches!(step, Step::ListenerFails(_, true)));
    let has_abandoned_alert = has_step(|step| matches!(step, Step::Abandon(_)));
    let kind = match milestone {
        Milestone::Opened(name) | Milestone::Closed(name) | Milestone::Sent(_, name) => name.split(' ').next(),
        Milestone::CanDeliver(..) => None,
    };
    let fault = match (milestone, kind) {
        (Milestone::Opened(_) | Milestone::Closed(_), Some("Slow")) if has_abandoned_alert => &EXPIRY,
        (_, Some("listener-unavailable")) if has_failing_listener => &FAILING_LISTENER,
        (Milestone::CanDeliver(..) | Milestone::Sent(..), _) | (_, Some("sink-unavailable")) if has_failing_service => {
            &FAILING_SERVICE
        }
        _ => {
            let runs = [&with, &without].map(|entries| outline(entries)).join("\n");
            return vec![Violation::New(format!("only {run} reloads: {milestone:?} in round {round}\n{runs}"))];
        }
    };
    vec![Violation::Known(fault)]
}

fn milestones(entries: &[Entry]) -> Vec<(Round, Milestone)> {
    let (mut all, mut sent) = (Vec::new(), BTreeSet::new());
    for Entry { round, fact } in entries {
        let mut add = |milestone| all.push((*round, milestone));
        match fact {
            Fact::Opened(name) => add(Milestone::Opened(name.clone())),
            Fact::Closed(name) => add(Milestone::Closed(name.clone())),
            Fact::CanDeliver(to, value) => add(Milestone::CanDeliver(*to, *value)),
            Fact::Call(to, call) => {
                for (node, _, start) in firing(call.issue()) {
                    let name = format!("{} {node}", kind(call.issue()));
                    if sent.insert((*to, name.clone(), start)) {
                        add(Milestone::Sent(*to, name));
                    }
                }
            }
            Fact::Step(_) | Fact::Reply(..) | Fact::Probe(..) => {}
        }
    }
    all
}
