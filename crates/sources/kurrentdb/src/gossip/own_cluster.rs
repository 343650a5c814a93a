//! Detects responses that belong to another cluster, such as after an address was reassigned.
//!
//! Gossip contains no cluster ID. Responses belong to one cluster if they share the process of a member, an epoch or the
//! addresses of two members, directly or through others.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use tidegate_event::Name;

use super::response::{Gossip, GossipMember};
use crate::address::Address;

/// The number of epochs remembered. Each election starts one.
const EPOCH_LIMIT: usize = 64;
/// The number of consecutive rounds without a response from the known cluster after which another one can replace it.
const ROUNDS_TO_REPLACE: u32 = 5;

/// The properties that identify a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Identity {
    /// The IDs of the members' processes.
    instances: BTreeSet<Name>,
    /// The addresses of the members. A single one may have been reassigned to another cluster.
    addresses: BTreeSet<Address>,
    epochs: BTreeSet<(i64, String)>,
    /// Without a leader, a node may still be looking for its cluster.
    has_leader: bool,
}

impl Identity {
    pub(crate) fn new(gossip: &Gossip) -> Self {
        let epochs = gossip.members.iter().filter_map(|member| member.epoch.as_ref()?.identity());
        Self {
            instances: gossip.members.iter().map(|member| member.instance.clone()).collect(),
            addresses: gossip.members.iter().map(|member| member.client.clone()).collect(),
            epochs: epochs.map(|(number, id)| (number, id.to_owned())).collect(),
            has_leader: gossip.members.iter().any(GossipMember::is_live_leader),
        }
    }

    fn overlaps(&self, other: &Self) -> bool {
        !self.instances.is_disjoint(&other.instances)
            || !self.epochs.is_disjoint(&other.epochs)
            || self.addresses.intersection(&other.addresses).count() > 1
    }

    /// Returns whether two identities that do not overlap belong to different clusters for sure: this one has a leader,
    /// or an epoch of the same number with another ID.
    fn contradicts(&self, other: &Self) -> bool {
        let differs = |(number, id): &(i64, String)| other.epochs.iter().any(|(n, i)| n == number && i != id);
        self.has_leader || self.epochs.iter().any(differs)
    }

    /// Returns whether the cluster has a leader and an epoch, as after its first election.
    fn is_established(&self) -> bool {
        self.has_leader && !self.epochs.is_empty()
    }

    fn merge(mut self, other: &Self) -> Self {
        self.instances.extend(other.instances.iter().cloned());
        self.addresses.extend(other.addresses.iter().cloned());
        self.epochs.extend(other.epochs.iter().cloned());
        self.has_leader |= other.has_leader;
        self
    }
}

/// Remembers the monitored cluster from one round to the next.
#[derive(Debug, Default)]
pub(crate) struct OwnCluster {
    /// The last known identity; empty until an established cluster has responded.
    known: Identity,
    /// The identity of the other clusters that responded together with the own one.
    others: Identity,
    /// The number of consecutive rounds in which only other clusters responded.
    missed_rounds: u32,
}

impl OwnCluster {
    /// Returns the indexes of the responses that belong to another cluster. `is_complete`: every node has responded.
    ///
    /// The own cluster is the known one. If none is known, it is the one of most nodes, or of the first node if equal.
    ///
    /// If the known cluster does not respond, it may be down, or it may have been set up anew. Another cluster replaces
    /// it only if every node has responded, or after [`ROUNDS_TO_REPLACE`].
    pub(crate) fn foreign_responses(&mut self, responses: &[Identity], is_complete: bool) -> Vec<usize> {
        let groups = group_by_cluster(&self.known, responses);
        if let Some(own) = groups.iter().find(|group| group.is_known) {
            let foreign = foreign(&groups, &own.identity);
            self.missed_rounds = 0;
            self.learn(responses, &foreign);
            return foreign;
        }
        let Some(largest) = self.largest(&groups) else { return Vec::new() };
        if self.known == Identity::default() {
            let foreign = foreign(&groups, &largest.identity);
            if largest.identity.is_established() {
                self.learn(responses, &foreign);
            }
            return foreign;
        }
        self.missed_rounds = self.missed_rounds.saturating_add(1);
        let can_replace =
            is_complete || (self.missed_rounds >= ROUNDS_TO_REPLACE && !largest.identity.overlaps(&self.others));
        if !can_replace || !largest.identity.is_established() {
            return foreign(&groups, &self.known);
        }
        let foreign = foreign(&groups, &largest.identity);
        *self = Self::default();
        self.learn_own(responses, &foreign);
        foreign
    }

    /// Returns the group of most responses. Prefers clusters that have never responded together with the own one.
    fn largest<'a>(&self, groups: &'a [Group]) -> Option<&'a Group> {
        groups.iter().max_by_key(|group| {
            (!group.identity.overlaps(&self.others), group.indexes.len(), Reverse(group.indexes.first().copied()))
        })
    }

    fn learn(&mut self, responses: &[Identity], foreign: &[usize]) {
        if !foreign.is_empty() {
            let others = foreign.iter().filter_map(|index| responses.get(*index));
            self.others = others.fold(Identity::default(), Identity::merge);
        }
        self.learn_own(responses, foreign);
    }

    /// Replaces the known identity by that of the own responses, and adds the epochs known before.
    fn learn_own(&mut self, responses: &[Identity], foreign: &[usize]) {
        let epochs = std::mem::take(&mut self.known.epochs);
        let own = responses.iter().enumerate().filter(|(index, _)| !foreign.contains(index));
        let known = Identity { epochs, ..Identity::default() };
        self.known = own.map(|(_, response)| response).fold(known, Identity::merge);
        while self.known.epochs.len() > EPOCH_LIMIT {
            self.known.epochs.pop_first();
        }
    }
}

/// Returns the indexes of the responses that cannot belong to the cluster `own`, in order.
fn foreign(groups: &[Group], own: &Identity) -> Vec<usize> {
    let others = groups.iter().filter(|group| !group.identity.overlaps(own) && group.identity.contradicts(own));
    let mut indexes: Vec<usize> = others.flat_map(|group| group.indexes.iter().copied()).collect();
    indexes.sort_unstable();
    indexes
}

/// The responses of one cluster.
struct Group {
    /// The indexes of the responses, in order.
    indexes: Vec<usize>,
    identity: Identity,
    is_known: bool,
}

/// Groups the responses that overlap, directly or through others.
fn group_by_cluster(known: &Identity, responses: &[Identity]) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for (index, identity) in responses.iter().enumerate() {
        let is_known = identity.overlaps(known);
        let mut merged = Group { indexes: vec![index], identity: identity.clone(), is_known };
        let (same, others): (Vec<_>, Vec<_>) =
            groups.into_iter().partition(|group| (group.is_known && is_known) || group.identity.overlaps(identity));
        for group in same {
            merged.indexes.extend(group.indexes);
            merged.is_known |= group.is_known;
            merged.identity = merged.identity.merge(&group.identity);
        }
        merged.indexes.sort_unstable();
        groups = others;
        groups.push(merged);
    }
    groups
}
