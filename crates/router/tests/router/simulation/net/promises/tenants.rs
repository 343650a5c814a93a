//! The only isolated tenant receives the same events at the same times as the operator would.

use serde_json::{Value, json};
use tidegate_base::Random;
use tidegate_event::{Notice, Severity};

use super::{KnownFault, Promise, Violation, differences, outline};
use crate::simulation::clock::Round;
use crate::simulation::net::journal::{Call, Entry, Fact, calls, kind, name};
use crate::simulation::net::play::play;
use crate::simulation::net::random::Topic::{Clicks, Issues, Machine, Nodes, Restarts};
use crate::simulation::net::schedule::Step::{Click, FailSaves, Node, Raise, Reload, Restart, SetClock, Wait};
use crate::simulation::net::schedule::{Destination, Gossip, NodeChange, Owner, Response, Schedule, ServiceKind, Step};
use crate::simulation::search::pick;

#[test]
fn only_tenant_receives_the_events_that_the_operator_would() {
    Promise { schedule, violations, known_faults: &[UNSAVED_TAKE_BACK, CLOCK_STEP, WORST_STATE] }.check();
}

const CHAT: Destination = Destination::new(ServiceKind::Chat);
const RAISE: Step = Raise(("backup", "a"), Some(Severity::Warning));
const ACKNOWLEDGE: Step = Click(0, 0, Response::Acknowledge);

const UNSAVED_TAKE_BACK: KnownFault = KnownFault {
    situation: "a tenant's take-back applies although it could not be saved",
    example: || Schedule::new(&[CHAT], &[RAISE, ACKNOWLEDGE, FailSaves(1), Click(0, 0, Response::TakeBack), Wait(4)]),
};

const CLOCK_STEP: KnownFault = KnownFault {
    situation: "after a step of the clock, only the operator's response saves the issue with its new times",
    example: || {
        let take_back = Click(0, 0, Response::TakeBack);
        Schedule::new(&[CHAT], &[RAISE, SetClock(240), Wait(1), ACKNOWLEDGE, Reload, take_back])
    },
};

const WORST_STATE: KnownFault = KnownFault {
    situation: "a tenant's response to an issue that has recovered lacks the worst state of the episode",
    example: || {
        let outage = [Node(0, NodeChange::Stop), Wait(8), Node(0, NodeChange::Start), Wait(2)];
        let steps = [&outage[..], &[Wait(12)], &outage, &[Wait(6), ACKNOWLEDGE]].concat();
        Schedule { gossip: Gossip::ForAllDetectors, ..Schedule::new(&[CHAT], &steps) }
    },
};

#[derive(Debug, PartialEq)]
struct Received {
    round: Round,
    destination: usize,
    alert: String,
    /// Whether it changes an open alert, and notifies nobody.
    is_edit: bool,
    content: Value,
}

impl Received {
    fn position(&self) -> (Round, usize, &str) {
        (self.round, self.destination, &self.alert)
    }
}

/// The parts of an event that decide who is notified.
const MEANING: [&str; 4] = ["/notice", "/event/state", "/event/severity", "/event/key/acknowledgement"];

#[derive(Clone, Copy)]
enum Difference {
    /// Both runs have the request, and only `key.problem` differs.
    WorstState,
    /// Both runs have the request, with the same [meaning](MEANING).
    TextOrTime,
    /// Only one run has an edit.
    Edit,
    Other,
}

fn schedule(random: &mut Random) -> Schedule {
    // A known fault ends the comparison, so some schedules leave out its causes.
    let troubles = [&[][..], &[Machine], &[Restarts], &[Machine, Restarts]];
    let topics = [&[Issues; 4][..], &[Clicks; 4], &[Nodes], pick(random, &troubles)].concat();
    Schedule::random(random, &topics)
}

/// Returns the first difference. The later ones may follow from it.
fn violations(schedule: &Schedule) -> Vec<Violation> {
    let [operator, tenant] = [Owner::Shared, Owner::Isolated].map(|owner| play(&schedule.owned_by(owner)));
    let [expected, found] = [&operator, &tenant].map(|entries| received(entries, schedule.destinations.len()));
    let same = expected.iter().zip(&found).take_while(|(expected, found)| expected == found).count();
    let pair = [expected.get(same), found.get(same)];
    let Some(first) = pair.into_iter().flatten().min_by_key(|it| it.position()) else {
        return Vec::new();
    };
    let [one, other] = pair.map(|received| received.map_or(&Value::Null, |it| &it.content));
    let differences = differences(one, other);
    let is_same_request = matches!(pair, [Some(one), Some(other)] if one.position() == other.position());
    let changes_meaning = |path: &String| MEANING.iter().any(|part| path == part);
    let difference = match is_same_request {
        true if differences.keys().all(|path| path == "/event/key/problem") => Difference::WorstState,
        true if !differences.keys().any(changes_meaning) => Difference::TextOrTime,
        false if first.is_edit => Difference::Edit,
        _ => Difference::Other,
    };
    let violation = explain(difference, first, &tenant).map_or_else(
        || {
            let runs = [&operator, &tenant].map(|entries| outline(entries)).join("\n");
            Violation::New(format!("round {}, operator | tenant: {differences:?}\n{runs}", first.round))
        },
        Violation::Known,
    );
    vec![violation]
}

/// Returns the known fault that can have caused the first difference.
fn explain(difference: Difference, first: &Received, entries: &[Entry]) -> Option<&'static KnownFault> {
    let before: Vec<&Fact> =
        entries.iter().take_while(|entry| entry.round <= first.round).map(|entry| &entry.fact).collect();
    let since_click = &before[before.iter().position(|fact| matches!(fact, Fact::Reply(Click(..), _)))?..];
    let is_unsaved = |fact: &&Fact| matches!(fact, Fact::Reply(Click(_, _, Response::TakeBack), reply) if reply.starts_with("Failed"));
    let has_restart = since_click.iter().any(|fact| matches!(fact, Fact::Step(Reload | Restart { .. })));
    let has_clock_step = before.iter().any(|fact| matches!(fact, Fact::Step(SetClock(_))));
    let acknowledges =
        |call: &Call| call.issue().acknowledgement().is_some() && first.alert.starts_with(kind(call.issue()));
    let was_acknowledged = before.iter().any(|fact| matches!(fact, Fact::Call(_, call) if acknowledges(call)));
    match difference {
        _ if was_acknowledged && since_click.iter().any(is_unsaved) => Some(&UNSAVED_TAKE_BACK),
        Difference::WorstState => Some(&WORST_STATE),
        Difference::TextOrTime | Difference::Edit if has_clock_step => Some(&CLOCK_STEP),
        _ if was_acknowledged && has_clock_step && has_restart => Some(&CLOCK_STEP),
        _ => None,
    }
}

/// Returns the events of all destinations, sorted by round.
fn received(entries: &[Entry], destinations: usize) -> Vec<Received> {
    let mut all = Vec::new();
    for destination in 0..destinations {
        for (round, call) in calls(entries, destination) {
            let issue = call.issue();
            let mut content = json!({ "notice": issue.notice().map(Notice::as_str), "event": issue });
            // The episode is random.
            content["event"]["episode"].take();
            let is_edit = call.delivery.prior.is_some() && issue.notice().is_none() && !issue.is_closed();
            all.push(Received { round, destination, alert: name(issue), is_edit, content });
        }
    }
    all.sort_by(|one, other| one.position().cmp(&other.position()));
    all
}
