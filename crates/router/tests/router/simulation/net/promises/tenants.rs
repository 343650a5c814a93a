//! The only isolated tenant receives the same events at the same times as the operator would.

use serde_json::{Value, json};
use tidegate_base::Random;
use tidegate_event::{Notice, Severity};

use super::{Promise, differences, outline};
use crate::simulation::clock::Round;
use crate::simulation::net::journal::{Entry, calls, name};
use crate::simulation::net::play::play;
use crate::simulation::net::random::Topic::{Clicks, Issues, Machine, Nodes, Restarts};
use crate::simulation::net::schedule::Step::{Click, FailSaves, Fire, Node, Raise, Reload, SetClock, Wait};
use crate::simulation::net::schedule::{Destination, Gossip, NodeChange, Owner, Response, Schedule, ServiceKind};
use crate::simulation::search::pick;

#[test]
fn only_tenant_receives_the_events_that_the_operator_would() {
    Promise { schedule, violation }.check();
}

#[test]
fn tenant_and_operator_agree_in_rare_situations() {
    let raise = Raise(("backup", "a"), Some(Severity::Warning));
    let (acknowledge, take_back) = (Click(0, 0, Response::Acknowledge), Click(0, 0, Response::TakeBack));
    let outage = [Node(0, NodeChange::Stop), Wait(8), Node(0, NodeChange::Start), Wait(2)];
    for (situation, steps) in [
        ("a take-back that is not saved", &[raise, acknowledge, FailSaves(1), take_back, Wait(4)][..]),
        ("an edit after a reload", &[raise, Wait(22), acknowledge, Wait(4), Reload, raise, Wait(1)]),
        ("a step of the clock", &[raise, SetClock(240), Wait(1), acknowledge, Reload, take_back]),
        ("a clock that is set back", &[Fire(("Slow", "b")), Wait(1), acknowledge, SetClock(-240), Wait(1), take_back]),
        ("a recovered issue", &[&outage[..], &[Wait(12)], &outage, &[Wait(6), acknowledge]].concat()),
    ] {
        let schedule = Schedule::new(&[Destination::new(ServiceKind::Chat)], steps);
        assert_eq!(violation(&Schedule { gossip: Gossip::ForAllDetectors, ..schedule }), None, "{situation}");
    }
}

#[derive(Debug, PartialEq)]
struct Received {
    round: Round,
    destination: usize,
    alert: String,
    content: Value,
}

fn schedule(random: &mut Random) -> Schedule {
    let troubles = [&[][..], &[Machine], &[Restarts], &[Machine, Restarts]];
    let topics = [&[Issues; 4][..], &[Clicks; 4], &[Nodes], pick(random, &troubles)].concat();
    Schedule::random(random, &topics)
}

/// Returns the first difference. The later ones may follow from it.
fn violation(schedule: &Schedule) -> Option<String> {
    let [operator, tenant] = [Owner::Shared, Owner::Isolated].map(|owner| play(&schedule.owned_by(owner)));
    let [expected, found] = [&operator, &tenant].map(|entries| received(entries, schedule.destinations.len()));
    let same = expected.iter().zip(&found).take_while(|(expected, found)| expected == found).count();
    let pair = [expected.get(same), found.get(same)];
    let round = pair.into_iter().flatten().map(|it| it.round).min()?;
    let [one, other] = pair.map(|received| received.map_or(&Value::Null, |it| &it.content));
    let runs = [&operator, &tenant].map(|entries| outline(entries)).join("\n");
    Some(format!("round {round}, operator | tenant: {:?}\n{runs}", differences(one, other)))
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
            all.push(Received { round, destination, alert: name(issue), content });
        }
    }
    all.sort_by_key(|it| (it.round, it.destination, it.alert.clone()));
    all
}
