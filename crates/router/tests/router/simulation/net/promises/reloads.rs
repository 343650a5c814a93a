//! A reload without a change moves no open, close, escalation or heartbeat by more than one poll.
//!
//! A reload retries a failing service, listener or source at once. So the promise does not cover the attempts during a failure,
//! nor the time at which the router notices its end.
//!
//! `crates/simulated/tests/suite/reloads.rs` checks this for each built-in detector, and also checks restarts. The agent's
//! suite has a test for the timer of the heartbeat.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_base::Random;

use super::{Promise, outline};
use crate::simulation::clock::Round;
use crate::simulation::net::journal::{Entry, Fact, firing, kind};
use crate::simulation::net::play::play;
use crate::simulation::net::random::Topic::{Clicks, Issues, Nodes, Services, Timers};
use crate::simulation::net::schedule::{Behaviour, POLL, Schedule, Step};
use crate::simulation::search::pick;

#[test]
fn reload_moves_nothing_by_more_than_a_poll() {
    Promise { schedule, violation }.check();
}

/// Something whose time a reload must keep. A number is the index of a destination.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Milestone {
    Opened(String),
    Closed(String),
    /// The first attempt to send an episode, on its own or in a group.
    Sent(usize, String),
    CanDeliver(usize, bool),
}

impl Milestone {
    fn kind(&self) -> Option<&str> {
        match self {
            Self::Opened(name) | Self::Closed(name) | Self::Sent(_, name) => name.split(' ').next(),
            Self::CanDeliver(..) => None,
        }
    }
}

/// The failures in a run, after which the time of a retry matters.
#[derive(Default)]
struct Failures {
    /// The round in which each service has begun to fail.
    services: BTreeMap<usize, Round>,
    /// The first round in which a failing service has changed its behaviour.
    service_changed: Option<Round>,
    /// The first round in which a failing listener has recovered.
    listener_recovered: Option<Round>,
    /// The same for the source.
    source_recovered: Option<Round>,
}

impl Failures {
    fn of(entries: &[Entry], destinations: usize) -> Self {
        let (mut failures, mut listeners) = (Self::default(), BTreeSet::new());
        let mut has_failed_source = false;
        for Entry { round, fact } in entries {
            match *fact {
                Fact::Step(Step::Behave(to, _)) if failures.services.contains_key(&(to % destinations)) => {
                    failures.service_changed.get_or_insert(*round);
                }
                Fact::Step(Step::Behave(to, Behaviour::Fail(_))) => {
                    _ = failures.services.insert(to % destinations, *round);
                }
                Fact::Step(Step::ListenerFails(to, true)) => _ = listeners.insert(to % destinations),
                Fact::Step(Step::ListenerFails(to, false)) if listeners.contains(&(to % destinations)) => {
                    failures.listener_recovered.get_or_insert(*round);
                }
                Fact::Step(Step::SourceFails(true)) => has_failed_source = true,
                Fact::Step(Step::SourceFails(false)) if has_failed_source => {
                    _ = failures.source_recovered.get_or_insert(*round);
                }
                _ => {}
            }
        }
        failures
    }

    fn depends_on_retries(&self, round: Round, milestone: &Milestone) -> bool {
        let has_passed = |start: Option<Round>| start.is_some_and(|start| start <= round);
        match (milestone, milestone.kind()) {
            (Milestone::Sent(to, _), _) if has_passed(self.services.get(to).copied()) => true,
            (_, Some("listener-unavailable")) if has_passed(self.listener_recovered) => true,
            (_, Some("source-unavailable")) if has_passed(self.source_recovered) => true,
            (Milestone::Sent(..) | Milestone::CanDeliver(..), _) | (_, Some("sink-unavailable")) => {
                has_passed(self.service_changed)
            }
            (Milestone::Opened(_) | Milestone::Closed(_), _) => false,
        }
    }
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
        // A reload moves the polls, so only one of the runs might see a shorter state.
        let end = round + rounds.max(POLL);
        while round < end {
            let pause = (interval - round % interval).min(end - round);
            round += pause;
            schedule.steps.push(Step::Wait(pause));
            schedule.steps.extend((round % interval == 0).then_some(Step::Reload));
        }
    }
    schedule
}

fn violation(schedule: &Schedule) -> Option<String> {
    let mut steady = schedule.clone();
    steady.steps.retain(|step| *step != Step::Reload);
    let [with, without] = [schedule, &steady].map(play);
    let end = schedule.rounds();
    let [found, expected] = [&with, &without].map(|entries| milestones(entries));
    let failures = Failures::of(&without, schedule.destinations.len());
    let mut moved = Vec::new();
    for (all, others, run) in [(&expected, &found, "without"), (&found, &expected, "with")] {
        for (round, milestone) in all.iter().filter(|(round, _)| round + POLL <= end) {
            if !failures.depends_on_retries(*round, milestone)
                && !is_of_brief_failure(all, *round, milestone)
                && !others.iter().any(|(other_round, other)| other == milestone && other_round.abs_diff(*round) <= POLL)
            {
                moved.push((*round, milestone, run));
            }
        }
    }
    // The later differences may follow from the first.
    let (round, milestone, run) = moved.into_iter().min()?;
    let runs = [&with, &without].map(|entries| outline(entries)).join("\n");
    Some(format!("only {run} reloads: {milestone:?} in round {round}\n{runs}"))
}

/// Returns whether a milestone belongs to a `sink-unavailable` that lasts at most one poll. Only a tick opens that issue, so a
/// reload that moves the ticks decides whether it opens at all.
fn is_of_brief_failure(all: &[(Round, Milestone)], round: Round, milestone: &Milestone) -> bool {
    let is_failure = |it: &Milestone| it.kind() == Some("sink-unavailable");
    let closes_soon = |name: &String, opened: Round| {
        let close = Milestone::Closed(name.clone());
        all.iter().any(|(at, it)| *it == close && *at <= opened + POLL && (opened..=*at).contains(&round))
    };
    let is_brief = |(at, it): &(Round, Milestone)| matches!(it, Milestone::Opened(name) if is_failure(it) && closes_soon(name, *at));
    is_failure(milestone) && all.iter().any(is_brief)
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
