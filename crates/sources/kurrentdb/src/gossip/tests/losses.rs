//! The positions that show a loss of events, and those that only look like one.

use tidegate_detect::EventsLost;
use tidegate_event::{ClusterChange, Severity};

use super::*;
use crate::address::Address;
use crate::gossip::Outcome;
use crate::gossip::response::{Epoch, GossipMember};
use crate::node::Node;

/// Returns a healthy round in which the selected entries have this epoch, its position and this commit position.
fn round(epoch: &str, start: i64, committed: u64, is_selected: fn(&GossipMember) -> bool) -> Vec<NodeGossip> {
    let mut all = responses(&HEALTHY);
    let entries = all.iter_mut().flat_map(|(_, gossip)| gossip).flat_map(|gossip| &mut gossip.members);
    for entry in entries.filter(|entry| is_selected(entry)) {
        entry.epoch = Some(Epoch { number: 1, id: epoch.to_owned(), position: start });
        (entry.indexed, entry.written, entry.flushed) = (Some(committed), Some(committed), Some(committed));
    }
    all
}

fn restarted(mut round: Vec<NodeGossip>) -> Vec<NodeGossip> {
    for entry in round.iter_mut().flat_map(|(_, gossip)| gossip).flat_map(|gossip| &mut gossip.members) {
        entry.instance = format!("2{}", entry.instance).into();
    }
    round
}

/// Plays two epochs that commit up to 500, and then `later`. Returns the ranges of the confirmed losses.
fn losses(later: impl IntoIterator<Item = Vec<NodeGossip>>) -> Vec<(u64, u64)> {
    let mut pipeline = Pipeline::new(Some(3));
    let mut found = Vec::new();
    for responses in [round("a", 0, 100, |_| true), round("b", 200, 500, |_| true)].into_iter().chain(later) {
        let Round { state, outcome, .. } = pipeline.track(responses);
        let confirmed = state.losses.last().filter(|_| state.changes.contains(&ClusterChange::EventsLost));
        found.extend(confirmed.map(|loss| (loss.from, loss.to)));
        assert!(state.losses.len() == found.len() || outcome == Outcome::Bad, "a sign is checked again soon");
    }
    found
}

#[test]
fn an_unknown_epoch_below_the_commit_position_is_one_loss() {
    assert_eq!(losses(vec![round("c", 499, 900, |_| true); 4]), [(499, 500)]);
    assert_eq!(losses(vec![round("c", 500, 900, |_| true); 4]), []);
}

#[test]
fn a_further_election_does_not_cancel_the_sign() {
    assert_eq!(losses([round("c", 400, 450, |_| true), round("d", 600, 700, |_| true)].map(restarted)), [(400, 500)]);
}

#[test]
fn an_outdated_leader_shows_no_loss_and_hides_none() {
    let (known, unknown) = (round("a", 0, 100, |_| true), round("x", 150, 160, |_| true));
    assert_eq!(losses([unknown.clone(), round("b", 200, 500, |_| true)]), []);
    assert_eq!(losses([unknown, round("c", 600, 700, |_| true)]), []);
    assert_eq!(losses([vec![known; 2], vec![round("c", 300, 300, |_| true); 2]].concat()), [(300, 500)]);
}

#[test]
fn a_leader_counts_only_by_its_own_response_and_with_its_majority_or_after_it_has_stayed() {
    let unfollowed = round("c", 0, 0, GossipMember::is_live_leader);
    assert_eq!(losses(vec![unfollowed.clone(); 2]), []);
    assert_eq!(losses(vec![unfollowed; 3]), [(0, 500)]);
    let mut followers = round("c", 0, 0, |_| true);
    followers.retain(|(_, gossip)| !gossip.iter().filter_map(Gossip::own_member).any(GossipMember::is_live_leader));
    assert_eq!(losses(vec![followers; 3]), []);
}

#[test]
fn a_follower_confirms_the_sign_if_its_leader_has_ended() {
    let sign = round("c", 0, 0, |_| true);
    let mut outage = sign.clone();
    for entry in outage.iter_mut().flat_map(|(_, gossip)| gossip).flat_map(|gossip| &mut gossip.members) {
        "Unknown".clone_into(&mut entry.state);
    }
    assert_eq!(losses([sign.clone(), outage.clone()]), [(0, 500)]);
    assert_eq!(losses([sign.clone(), outage, sign.clone(), sign]), [(0, 500)]);
}

fn address(node: u8) -> Address {
    format!("node{node}.kdb.example.net:2113").parse().expect("an address")
}

/// Restarts the tracker from its cursor with these configured nodes.
fn reload(pipeline: &mut Pipeline, nodes: [u8; 3]) {
    let nodes = nodes.map(|node| Node::new(address(node), false)).into();
    let settings = GossipSettings { nodes, discover: true, ..GossipSettings::clone(&pipeline.tracker.settings) };
    pipeline.tracker = ClusterTracker::new(Arc::new(settings), pipeline.tracker.take_cursor().as_ref());
}

/// Returns a round of nodes 1 to `polled` in which the live members respond. Nodes 4 and 5 have started empty.
fn round_of(polled: u8, states: [(u8, &str); 3]) -> Vec<NodeGossip> {
    let members = states.map(|(node, state)| {
        let mut entry = gossip(HEALTHY[0]).members.remove(0);
        (entry.instance, entry.client, entry.internal) = (address(node).name(), address(node), Some(address(node)));
        (entry.state, entry.alive) = (state.to_owned(), state != "Shutdown");
        if node > 3 {
            entry.epoch = Some(Epoch { number: 0, id: "empty".to_owned(), position: 0 });
            (entry.indexed, entry.written, entry.flushed) = (Some(280), Some(500), Some(500));
        }
        entry
    });
    let mut all = responses(&vec!["-"; polled.into()]);
    for (name, response) in &mut all {
        if let Some(own) = members.iter().find(|entry| entry.alive && entry.client.name() == *name) {
            *response = Ok(Gossip { server: Some(own.client.clone()), seeds: Vec::new(), members: members.to_vec() });
        }
    }
    all
}

#[test]
fn a_loss_is_critical_if_two_empty_replacements_list_the_third_voter_as_dead() {
    let mut pipeline = Pipeline::new(Some(3));
    let (mut detector, mut findings) = (EventsLost::new(), Vec::new());
    let mut play = |pipeline: &mut Pipeline, polled, states| {
        for _ in 0..3 {
            let Round { state, views, .. } = pipeline.track(round_of(polled, states));
            for signal in Arc::new(state).into_signals(views) {
                detector.observe(&signal, &mut findings);
            }
        }
    };
    let outage = [(1, "Unknown"), (2, "Shutdown"), (3, "Shutdown")];
    reload(&mut pipeline, [1, 2, 3]);
    play(&mut pipeline, 3, [(1, "Leader"), (2, "Follower"), (3, "Follower")]);
    play(&mut pipeline, 3, outage);
    reload(&mut pipeline, [1, 4, 5]);
    play(&mut pipeline, 5, outage);
    play(&mut pipeline, 5, [(1, "Shutdown"), (4, "Leader"), (5, "Follower")]);
    let Some(Finding { condition: Condition::Met(loss), .. }) = findings.first() else { panic!("no loss") };
    assert_eq!(loss.severity, Severity::Critical, "{}", loss.cause);
    assert!(loss.cause.contains("node1."), "{}", loss.cause);
}
