//! Reduces the entries in the views of a round to one for each member.

use std::collections::BTreeMap;

use super::comparison::Comparison;
use super::members::Members;
use super::response::{Gossip, GossipMember};
use super::{NodeGossip, successes};
use crate::address::Address;

/// The entries by the address of their member.
pub(super) type Entries<'a> = BTreeMap<&'a Address, Entry<'a>>;

pub(super) struct Entry<'a> {
    /// The member's own entry, or else the latest one that lists it as alive, or else the latest.
    pub(super) best: &'a GossipMember,
    /// Whether it has responded, or no view lists it as dead.
    pub(super) is_alive_for_all: bool,
}

pub(super) fn collect<'a>(comparison: &'a Comparison, responses: &'a [NodeGossip]) -> Entries<'a> {
    let mut entries = Entries::new();
    for member in successes(responses).flat_map(|gossip| &gossip.members) {
        let entry = entries.entry(comparison.address(member)).or_insert(Entry { best: member, is_alive_for_all: true });
        entry.is_alive_for_all &= member.alive;
        entry.best = std::cmp::max_by_key(entry.best, member, |one| (one.alive, one.stamp, one.flushed));
    }
    for own in successes(responses).filter_map(Gossip::own_member) {
        entries.insert(comparison.address(own), Entry { best: own, is_alive_for_all: own.alive });
    }
    entries
}

pub(super) fn live_voters<'a>(entries: &'a Entries<'_>) -> impl Iterator<Item = &'a GossipMember> {
    entries.values().map(|entry| entry.best).filter(|entry| entry.alive && !entry.read_only)
}

/// Merges the entries of a node that has kept its address for clients, but has a new internal one.
///
/// The server lists the former pod as a dead member for 30 minutes. Members behind a gateway share an address too, but
/// are different nodes.
pub(super) fn merge_superseded(gossip: &mut Gossip, members: &Members) {
    let count = |client: &Address| gossip.members.iter().filter(|member| member.client == *client).count();
    let clients = gossip.members.iter().map(|member| &member.client);
    let shared: Vec<Address> =
        clients.filter(|client| count(client) > 1 && !is_gateway(client, gossip, members)).cloned().collect();
    for client in shared {
        let mut same: Vec<GossipMember> = gossip.members.extract_if(.., |member| member.client == client).collect();
        same.sort_by_key(|member| (member.alive, member.recency()));
        let Some(mut latest) = same.pop() else { continue };
        latest.superseded.extend(same.into_iter().filter_map(|member| member.internal));
        gossip.members.push(latest);
    }
}

fn is_gateway(client: &Address, gossip: &Gossip, members: &Members) -> bool {
    let sharing = || gossip.members.iter().filter(|member| member.client == *client);
    let is_known = |member: &&GossipMember| member.internal.iter().any(|internal| members.get(internal).is_some());
    let has_other_voters = gossip.members.iter().any(|member| !member.read_only && member.client != *client);
    let has_two_running = sharing().filter(|member| member.alive).count() > 1;
    sharing().filter(is_known).count() > 1 || (has_two_running && (!has_other_voters || members.get(client).is_none()))
}
