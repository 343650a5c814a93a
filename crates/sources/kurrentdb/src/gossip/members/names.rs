//! Links the polled addresses to the members.
//!
//! A configured address need not be a node: a DNS name or a Kubernetes Service leads to any of them. Such an address
//! names no member, and gets only gossip requests, so that no node is measured twice.

use serde::{Deserialize, Serialize};
use tidegate_event::{Name, ViewError, ViewErrorKind};

use super::{KnownMember, Members, Turnover};
use crate::address::Address;
use crate::gossip::entries::Entries;
use crate::gossip::response::{Gossip, GossipMember};
use crate::gossip::{GossipSettings, NodeGossip};
use crate::node::Node;

/// The reason why an address is not polled as a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::gossip) enum Standby {
    /// It leads to any node.
    Shared,
    /// Its member was removed or replaced.
    Removed,
    /// An earlier release has discovered it, and saved nothing else about it.
    Unconfirmed,
    /// It was polled with another configuration. It is kept only to close its issues.
    Outdated,
}

/// The addresses to poll.
impl Members {
    /// Returns the nodes of a round. The failure of one is a fault.
    pub(in crate::gossip) fn targets(&self, settings: &GossipSettings) -> Vec<Node> {
        let is_polled = |node: &&Node| match self.standby.get(&node.name) {
            Some(Standby::Shared) => settings.nodes.len() > 1 && self.has_unpolled(),
            reason => reason != Some(&Standby::Removed),
        };
        let discovered = self.iter().filter(|member| member.polled_as.iter().any(|name| !settings.lists(name)));
        let discovered = discovered.map(|member| settings.discovered(member.address.clone()));
        let nodes: Vec<Node> = settings.nodes.iter().filter(is_polled).cloned().chain(discovered).collect();
        if nodes.is_empty() { settings.nodes.clone() } else { nodes }
    }

    /// Returns the other addresses that may lead to the cluster.
    pub(in crate::gossip) fn fallbacks(&self, settings: &GossipSettings) -> Vec<Node> {
        let unconfirmed =
            self.standby.iter().filter(|(name, reason)| **reason == Standby::Unconfirmed && !settings.lists(name));
        let unconfirmed = unconfirmed.filter_map(|(name, _)| Some(settings.discovered(name.parse().ok()?)));
        settings.nodes.iter().filter(|node| self.standby.contains_key(&node.name)).cloned().chain(unconfirmed).collect()
    }

    pub(in crate::gossip) fn standby_names(&self) -> impl Iterator<Item = Name> {
        self.standby.keys().cloned()
    }

    pub(in crate::gossip) fn standby(&self, name: &Name) -> Option<Standby> {
        self.standby.get(name).copied()
    }

    pub(in crate::gossip) fn set_standby(&mut self, name: Name, reason: Standby) {
        self.standby.insert(name, reason);
    }

    fn has_unpolled(&self) -> bool {
        self.iter().any(|member| member.is_alive() && member.polled_as.is_none())
    }
}

/// Changes of the configuration.
impl Members {
    /// Stops polling the members that the settings no longer cover. `former`: the addresses that were configured.
    pub(in crate::gossip) fn reconfigure(&mut self, settings: &GossipSettings, former: &[Name]) {
        for member in &mut self.list {
            let address = member.address.name();
            // Deleting a replica from `nodes` removes it. A voter is still needed.
            let is_deleted = |name: &Name| member.is_read_only && former.contains(name);
            let stays =
                |name: &Name| settings.lists(name) || (settings.discover && *name == address && !is_deleted(name));
            self.standby.extend(member.polled_as.take_if(|name| !stays(name)).map(|name| (name, Standby::Outdated)));
        }
        // A newly configured address is a node until a round shows otherwise.
        self.standby.retain(|name, _| !settings.lists(name) || former.contains(name));
    }

    /// Removes the dead voters whose addresses were deleted from the configuration, and returns them.
    pub(in crate::gossip) fn remove_deleted(&mut self, settings: &GossipSettings, former: &[Name]) -> Vec<Address> {
        let is_deleted = |name: &Name| former.contains(name) && !settings.lists(name);
        let deleted = self.voters().filter(|member| !member.is_alive() && member.polled_as.iter().any(is_deleted));
        let deleted: Vec<Address> = deleted.map(|member| member.address.clone()).collect();
        for address in &deleted {
            self.take(address);
        }
        deleted
    }

    /// Closes the issues of the addresses that are no longer polled. Call it only for a healthy cluster.
    pub(in crate::gossip) fn end_outdated(&mut self, settings: &GossipSettings, turnover: &mut Turnover) {
        for (name, reason) in self.standby.extract_if(.., |name, _| !settings.lists(name)) {
            if matches!(reason, Standby::Unconfirmed | Standby::Outdated) {
                turnover.ended.push((name.clone(), format!("{name} is no longer among the monitored nodes.")));
            }
        }
    }
}

/// The results of a round.
impl Members {
    /// Learns which member each polled address leads to.
    pub(in crate::gossip) fn learn_names(
        &mut self,
        responses: &[NodeGossip],
        entries: &Entries<'_>,
        settings: &GossipSettings,
        turnover: &mut Turnover,
    ) {
        for member in self.list.iter().filter(|member| member.is_alive()) {
            self.standby.retain(|name, reason| *reason != Standby::Removed || *name != member.address.name());
        }
        let responders =
            responses.iter().filter_map(|(name, gossip)| Some((name, gossip.as_ref().ok()?.own_member()?)));
        let responders: Vec<(&Name, &GossipMember)> = responders.collect();
        for (name, own) in &responders {
            if settings.nodes.len() == 1 && !settings.named.contains(*name) && self.has_switched(name, own, entries) {
                tracing::warn!(cluster = %settings.cluster, address = %name,
                    "different nodes respond at this address; list a separate address for each node in `nodes`");
                self.share(name, own);
            } else {
                self.release(name, own, turnover);
            }
        }
        let (direct, aliases): (Vec<_>, Vec<_>) =
            responders.into_iter().partition(|(name, own)| **name == own.client.name());
        for (name, own) in &direct {
            self.set_name(name, own);
        }
        for (name, own) in aliases {
            let is_duplicate = direct.iter().any(|(_, other)| other.instance == own.instance);
            self.link_alias(name, own, is_duplicate, settings, turnover);
        }
        self.name_failing(responses);
    }

    /// Returns whether an alias has led to another process that the gossip still lists, as a load balancer does.
    fn has_switched(&self, name: &Name, own: &GossipMember, entries: &Entries<'_>) -> bool {
        let is_new = self.get(&own.client).is_none_or(|member| member.joined_at.is_some());
        let former = self.polled_at(name).filter(|former| former.address != own.client && former.alias().is_some());
        !is_new && former.is_some_and(|former| has_same_process(former, entries))
    }

    /// Takes a name from its member, if another member has responded there.
    fn release(&mut self, name: &Name, own: &GossipMember, turnover: &mut Turnover) {
        let Some(former) = self.polled_at(name).filter(|former| former.address != own.client) else { return };
        if !former.is_alive() && self.get(&own.client).is_some_and(|member| member.joined_at.is_some()) {
            let dead = former.address.clone();
            self.set_name(name, own);
            self.replace(&dead, &own.client, turnover);
        } else if former.address.name() != *name {
            self.unlink(name);
        }
    }

    /// Processes a response at another address than the advertised one. `is_duplicate`: the member has responded there too.
    fn link_alias(
        &mut self,
        name: &Name,
        own: &GossipMember,
        is_duplicate: bool,
        settings: &GossipSettings,
        turnover: &mut Turnover,
    ) {
        let is_shared = self.standby(name) == Some(Standby::Shared);
        // A member's own address can lead to another node for a while, such as with an outdated DNS entry.
        let is_node = settings.named.contains(name) || self.iter().any(|member| member.address.name() == *name);
        if (is_duplicate && !is_node) || (is_shared && settings.nodes.len() == 1) {
            self.share(name, own);
            let why =
                format!("{name} is not a node of its own. The nodes behind it have issues under their own names.");
            turnover.ended.extend((!is_shared).then(|| (name.clone(), why)));
        } else if self.polled_at(name).is_none_or(|member| member.address == own.client) {
            self.set_name(name, own);
        }
    }

    fn share(&mut self, name: &Name, own: &GossipMember) {
        self.unlink(name);
        self.standby.insert(name.clone(), Standby::Shared);
        if let Some(member) = self.get_mut(&own.client) {
            member.unused_alias = Some(name.clone());
        }
    }

    /// Names a member, unless it has a better name: its own address, or an alias at which its process has responded.
    fn set_name(&mut self, name: &Name, own: &GossipMember) {
        let Some(member) = self.get_mut(&own.client) else { return };
        let address = member.address.name();
        let has_responded = member.responded.as_ref() == Some(&own.instance);
        let is_better = |other: &Name| other != name && (*other == address || has_responded);
        if *name == address || !member.polled_as.as_ref().is_some_and(is_better) {
            member.polled_as = Some(name.clone());
            member.responded = Some(own.instance.clone());
            self.standby.remove(name);
        }
    }

    /// Names the members that have never responded, if one of their addresses is polled.
    fn name_failing(&mut self, responses: &[NodeGossip]) {
        for (name, _) in responses.iter().filter(|(_, gossip)| gossip.is_err()) {
            let has_address = |member: &&mut KnownMember| member.addresses().any(|address| address.name() == *name);
            if self.polled_at(name).is_none()
                && self.standby(name).is_none()
                && let Some(member) = self.list.iter_mut().find(has_address)
            {
                member.polled_as.get_or_insert_with(|| name.clone());
            }
        }
        for member in self.list.iter_mut().filter(|member| !member.is_alive() && member.polled_as.is_none()) {
            let name = member.address.name();
            if self.standby.get(&name) == Some(&Standby::Unconfirmed) {
                self.standby.remove(&name);
                member.polled_as = Some(name);
            }
        }
    }

    /// Gives the responses at standby addresses the names of their members, and drops those that add nothing. A
    /// response at the address of another member becomes a failure of that member.
    pub(in crate::gossip) fn rename_responses(&self, responses: &mut Vec<NodeGossip>) {
        for (name, response) in &mut *responses {
            if let Some(own) = response.as_ref().ok().and_then(Gossip::own_member)
                && self
                    .polled_at(name)
                    .is_some_and(|member| member.address != own.client && member.address.name() == *name)
            {
                let message = format!("its address leads to node {}", self.name_of(&own.client));
                *response = Err(ViewError { kind: ViewErrorKind::Malformed, message });
            }
        }
        let is_standby = |(name, gossip): &mut NodeGossip| match self.standby(name) {
            Some(Standby::Shared) => gossip.is_ok(),
            reason => reason.is_some(),
        };
        let standby: Vec<NodeGossip> = responses.extract_if(.., is_standby).collect();
        for (address, gossip) in standby {
            let Ok(gossip) = gossip else { continue };
            let name = gossip.own_member().and_then(|own| self.get(&own.client)).map_or(address, KnownMember::name);
            if !responses.iter().any(|(other, gossip)| *other == name && gossip.is_ok()) {
                responses.retain(|(other, _)| *other != name);
                responses.push((name, Ok(gossip)));
            }
        }
    }

    /// Returns the name of the member with this address in the views.
    pub(in crate::gossip) fn name_of(&self, address: &Address) -> Name {
        self.get(address).map_or_else(|| address.name(), KnownMember::name)
    }

    pub(in crate::gossip) fn polled_at(&self, name: &Name) -> Option<&KnownMember> {
        self.iter().find(|member| member.polled_as.as_ref() == Some(name))
    }

    fn unlink(&mut self, name: &Name) {
        for member in &mut self.list {
            member.polled_as.take_if(|polled| polled == name);
            member.unused_alias.take_if(|alias| alias == name);
        }
    }
}

/// Returns whether the gossip lists a member with the process that has last responded at its polled address.
fn has_same_process(member: &KnownMember, entries: &Entries<'_>) -> bool {
    entries.get(&member.address).is_some_and(|entry| Some(&entry.best.instance) == member.responded.as_ref())
}
