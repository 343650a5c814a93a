//! Finds the dead members whose place a new one has taken.
//!
//! A node that returns with another address is a new member. Nothing links it to the former one, which stays in the gossip
//! for 30 minutes. So the dead members beyond the size of the cluster count as replaced.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::response::{Gossip, GossipMember};
use crate::address::Address;

#[derive(Debug, Default)]
pub(super) struct Replacements {
    /// The client addresses of the replaced members.
    former: BTreeSet<Address>,
    /// Those of the polled voters. A dead one leaves the gossip, and may be replaced later.
    voters: BTreeSet<Address>,
    /// The smallest size that fits the first round with a leader.
    estimate: Option<usize>,
}

impl Replacements {
    pub(super) fn is_replaced(&self, client: &Address) -> bool {
        self.former.contains(client)
    }

    /// Processes the responses of a round. `size`: the number of voters, if known. `polled`: the number of polled nodes.
    pub(super) fn update(
        &mut self,
        views: &[&Gossip],
        size: Option<usize>,
        polled: usize,
        is_polled: impl Fn(&Address) -> bool,
    ) {
        let members = || views.iter().flat_map(|gossip| &gossip.members);
        let is_alive = |client: &Address| members().any(|member| member.alive && member.client == *client);
        let is_listed = |client: &Address| views.is_empty() || members().any(|member| member.client == *client);
        self.former.retain(|client| is_listed(client) && !is_alive(client));
        self.estimate = self.estimate.or_else(|| views.iter().filter_map(|gossip| estimate(gossip, polled)).max());
        let Some(size) = size.or(self.estimate) else { return };
        self.voters.extend(members().filter(|member| !member.read_only).map(|member| member.client.clone()));
        self.voters.retain(&is_polled);
        if views.iter().any(|gossip| live_voters(gossip) >= size) {
            self.former.extend(self.voters.iter().filter(|client| !is_listed(client)).cloned());
        }
        for gossip in views {
            let mut voters: Vec<&GossipMember> =
                gossip.members.iter().filter(|member| !member.read_only && !self.is_replaced(&member.client)).collect();
            let excess = voters.len().saturating_sub(size);
            voters.retain(|member| !is_alive(&member.client));
            // The time of a dead member's entry is that of its death. Members from before the start are replaced in that
            // order. Of the others, the new member is most likely the one that has just died.
            voters.sort_by_key(|member| (is_polled(&member.client).then_some(Reverse(member.stamp)), member.stamp));
            self.former.extend(voters.iter().take(excess).map(|member| member.client.clone()));
        }
    }
}

/// Returns the smallest size of the cluster, if the view has a leader. Nearly all clusters have an odd size.
fn estimate(gossip: &Gossip, polled: usize) -> Option<usize> {
    let alive = live_voters(gossip);
    let replicas = gossip.members.iter().filter(|member| member.read_only).count();
    gossip.members.iter().any(GossipMember::is_live_leader).then(|| (alive | 1).max(polled.saturating_sub(replicas)))
}

fn live_voters(gossip: &Gossip) -> usize {
    gossip.members.iter().filter(|member| member.alive && !member.read_only).count()
}
