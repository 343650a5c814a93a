//! Rejects the responses of other clusters, before the tracker or the discovery uses them.

use tidegate_event::{Name, ViewError, ViewErrorKind};

use super::ClusterTracker;
use crate::gossip::comparison::short;
use crate::gossip::entries::merge_superseded;
use crate::gossip::members::Standby;
use crate::gossip::own_cluster::Identity;
use crate::gossip::response::{Gossip, GossipMember};
use crate::gossip::size::SizeMemory;
use crate::gossip::{NodeGossip, successes};

impl ClusterTracker {
    /// Leaves one entry for each member, and replaces the responses of other clusters by an error.
    pub(crate) fn screen(&mut self, responses: &mut Vec<NodeGossip>) {
        for gossip in responses.iter_mut().flat_map(|(_, gossip)| gossip) {
            merge_superseded(gossip, &self.members);
        }
        if !self.has_responses && self.members.iter().next().is_some() {
            self.check_memory(responses);
        }
        let identities: Vec<Identity> = successes(responses).map(Identity::new).collect();
        let foreign = self.own_cluster.foreign_responses(&identities, identities.len() == responses.len());
        let successes = responses.iter_mut().map(|(_, gossip)| gossip).filter(|gossip| gossip.is_ok());
        successes.enumerate().filter(|(index, _)| foreign.contains(index)).for_each(|(_, response)| reject(response));
    }

    /// Handles the addresses that were reassigned while the source was closed. The configured ones decide the cluster.
    fn check_memory(&mut self, responses: &mut Vec<NodeGossip>) {
        let is_configured =
            |name: &Name| self.settings.lists(name) && self.members.standby(name) != Some(Standby::Removed);
        let configured = responses.iter().filter(|(name, _)| is_configured(name)).flat_map(|(_, gossip)| gossip);
        let processes: Vec<Name> = configured.flat_map(|one| &one.members).map(|one| one.instance.clone()).collect();
        let is_confirmed = |gossip: &Gossip| gossip.members.iter().any(|member| processes.contains(&member.instance));
        let mut may_be_other = self.has_new_addresses;
        for (_, response) in responses.iter_mut().filter(|(name, _)| !is_configured(name)) {
            match response {
                Ok(gossip) if is_confirmed(gossip) => {}
                Ok(gossip) if self.is_unfamiliar(gossip) => reject(response),
                Ok(_) => may_be_other = true,
                Err(_) => {}
            }
        }
        let mut configured = responses.iter().filter(|(name, _)| is_configured(name)).flat_map(|(_, gossip)| gossip);
        if may_be_other && !processes.is_empty() && configured.all(|gossip| self.is_unfamiliar(gossip)) {
            responses.retain(|(name, _)| is_configured(name));
            self.members.forget(&self.settings);
            self.size.saved = SizeMemory::default();
        }
    }

    /// Returns whether a response has a leader, but shares no process and at most one address with the saved members.
    fn is_unfamiliar(&self, gossip: &Gossip) -> bool {
        gossip.members.iter().any(GossipMember::is_live_leader)
            && gossip.members.iter().filter(|member| self.members.has_address(&member.client)).count() <= 1
            && !gossip.members.iter().any(|member| self.history.has_process(short(&member.instance)))
    }
}

/// Replaces a response by an error that describes its cluster.
fn reject(response: &mut Result<Gossip, ViewError>) {
    let Ok(gossip) = response else { return };
    let leader = gossip.members.iter().find(|member| member.is_live_leader());
    let members: Vec<String> = gossip.members.iter().take(9).map(|member| member.client.to_string()).collect();
    let leader = leader.map_or_else(|| "no leader".to_owned(), |leader| format!("leader {}", leader.client));
    let message =
        format!("its members are {} with {leader}, none of them known to the other nodes", members.join(", "));
    *response = Err(ViewError { kind: ViewErrorKind::ForeignCluster, message });
}
