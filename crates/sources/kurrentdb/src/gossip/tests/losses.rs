//! The positions that show a loss of events, and those that only look like one.

use tidegate_event::ClusterChange;

use super::*;
use crate::gossip::Outcome;
use crate::gossip::response::{Epoch, GossipMember};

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
fn a_leader_counts_only_with_its_majority_and_its_own_response() {
    assert_eq!(losses(vec![round("c", 0, 0, GossipMember::is_live_leader); 3]), []);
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
