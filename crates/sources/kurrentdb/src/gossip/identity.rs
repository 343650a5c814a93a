//! Decides which responses come from the monitored cluster. The gossip has no cluster ID.
//!
//! Responses that list a common process form a group. A group with known voters is the known cluster. Other voters take its
//! place only if the configured addresses lead to them.

use std::cmp::Reverse;

use tidegate_event::Name;

use super::members::{KnownMember, Members};
use super::response::{Gossip, GossipMember};
use super::{GossipSettings, NodeGossip};

/// The responses of nodes that gossip with each other, each with its polled address.
#[derive(Debug)]
pub(super) struct Group<'a>(pub(super) Vec<(&'a Name, &'a Gossip)>);

/// The result for the responses of a round.
#[derive(Debug, Default)]
pub(super) struct Identification {
    /// Whether a known voter has responded, or a node that gossips with one.
    pub(super) has_known_voters: bool,
    /// The addresses that lead to the monitored cluster.
    pub(super) own: Vec<Name>,
    /// The addresses that lead to another one.
    pub(super) foreign: Vec<Name>,
    /// The addresses that lead to another cluster, if they decide that it is the monitored one.
    pub(super) successor: Vec<Name>,
}

/// The facts by which a cluster is recognised.
#[derive(Clone, Copy)]
pub(super) struct Identity<'a> {
    pub(super) settings: &'a GossipSettings,
    pub(super) members: &'a Members,
    /// The addresses that were added to the configuration, and have not led to the cluster yet.
    pub(super) added: &'a [Name],
    /// The processes of another cluster that has run at the same time as the known one.
    pub(super) strangers: &'a [Name],
}

impl Identity<'_> {
    pub(super) fn judge(self, responses: &[NodeGossip]) -> Identification {
        let (mut known, others): (Vec<_>, Vec<_>) =
            Group::all(responses).into_iter().partition(|group| self.has_known_process(group));
        let (restarted, mut others): (Vec<_>, Vec<_>) = others.into_iter().partition(|group| {
            self.has_restarted_voters(group) && !self.is_stranger(group) && !self.is_rival(group, &known)
        });
        known.extend(restarted);
        let mut verdict =
            Identification { has_known_voters: !known.is_empty(), own: names(&known), ..Identification::default() };
        others.retain(Group::is_cluster);
        if let Some(successor) = others.iter().find(|group| self.is_successor(group, &verdict)) {
            verdict.successor = names(std::slice::from_ref(successor));
        } else if !verdict.has_known_voters {
            match others.iter().position(|group| self.has_new_voters(group)) {
                Some(index) => verdict.own = names(&[others.remove(index)]),
                // These may be the first new pods, and cannot end the outage.
                None => others.retain(|group| group.has_leader() || self.is_stranger(group)),
            }
        }
        verdict.foreign = names(&others);
        verdict
    }

    /// Returns whether a group is certainly another cluster, and all configured addresses lead to it.
    fn is_successor(self, group: &Group<'_>, verdict: &Identification) -> bool {
        let is_other = verdict.has_known_voters || self.is_stranger(group) || self.is_new_in_file(group);
        // A voter that was installed again without its cluster settings leads alone.
        let is_former_voter = group.entries().all(|entry| self.is_at_known_voter(entry));
        let is_reinstalled = verdict.has_known_voters && group.entries().count() == 1 && is_former_voter;
        let (leading_there, others) = self.count_addresses(group);
        is_other
            && !is_reinstalled
            && leading_there > 0
            && others == 0
            && !verdict.own.iter().any(|name| self.settings.lists(name))
    }

    /// Returns whether a group can be the known cluster with new voters: most addresses or a known replica lead to it.
    ///
    /// Silent addresses count against it, so that one reused address never ends an outage.
    fn has_new_voters(self, group: &Group<'_>) -> bool {
        let (leading_there, others) = self.count_addresses(group);
        !self.is_stranger(group) && (leading_there > others || self.has_known_replica(group))
    }

    /// Counts the configured addresses that lead to a group, and the others that have led to the known voters.
    fn count_addresses(self, group: &Group<'_>) -> (usize, usize) {
        let configured = self.settings.nodes.iter().map(|node| &node.name);
        let (inside, outside): (Vec<&Name>, Vec<&Name>) = configured.partition(|name| group.responds_at(name));
        let is_replica = |name: &Name| self.members.polled_at(name).is_some_and(|member| member.is_read_only);
        // If only a voter's reused address responds, the added ones may be new names of the other voters.
        let is_reused = inside.len() == 1 && group.live_voters().any(|entry| self.is_at_known_voter(entry));
        let is_new = |name: &Name| self.added.contains(name) && !is_reused;
        (inside.len(), outside.iter().filter(|name| !is_new(name) && !is_replica(name)).count())
    }

    /// Returns whether all configured addresses are new, and lead to a group that waits for no known voter.
    fn is_new_in_file(self, group: &Group<'_>) -> bool {
        let is_awaited = |voter: &KnownMember| {
            group.has_seed(voter) || group.entries().any(|entry| !entry.alive && voter.is_at(entry))
        };
        self.added.len() == self.settings.nodes.len()
            && group.0.iter().all(|(name, _)| self.added.contains(name))
            && !self.members.voters().any(is_awaited)
    }

    fn is_at_known_voter(self, entry: &GossipMember) -> bool {
        self.members.voters().any(|voter| voter.is_at(entry))
    }

    fn is_stranger(self, group: &Group<'_>) -> bool {
        group.entries().any(|entry| self.strangers.contains(&entry.instance))
    }

    fn has_known_process(self, group: &Group<'_>) -> bool {
        // A replica that is left behind lists all voters as dead.
        group.live_voters().next().is_some()
            && group.entries().any(|entry| self.members.voters().any(|voter| voter.runs(entry)))
    }

    /// Returns whether new processes are the known voters: one continues its log, or they list two of their addresses.
    ///
    /// A restored copy has the same epochs, so a common epoch does not identify the cluster.
    fn has_restarted_voters(self, group: &Group<'_>) -> bool {
        let voters = || self.members.voters().filter(|voter| voter.last_seen.is_some());
        let listed = voters().filter(|voter| group.0.iter().any(|(_, view)| voter.is_listed_in(view))).count();
        // Behind forwarded ports, different clusters can advertise the same addresses.
        let has_addresses = listed >= voters().count().clamp(1, 2) && !self.is_new_in_file(group);
        group.is_cluster() && (has_addresses || voters().any(|voter| self.continues(voter, group)))
    }

    fn has_known_replica(self, group: &Group<'_>) -> bool {
        let mut replicas = self.members.iter().filter(|member| member.is_read_only);
        replicas.any(|replica| group.entries().any(|entry| replica.runs(entry)) || self.continues(replica, group))
    }

    /// Returns whether a node at the address of a member continues its log.
    fn continues(self, member: &KnownMember, group: &Group<'_>) -> bool {
        // A pod that restarts alone may keep only its DNS name.
        let has_name =
            self.settings.nodes.len() > 1 && group.entries().count() == 1 && group.responds_at(&member.name());
        group.entries().any(|entry| (has_name || member.is_at(entry)) && member.is_continued_by(entry))
    }

    /// Returns whether a group has unknown voters, although the known processes lead or hold the same addresses.
    fn is_rival(self, group: &Group<'_>, known: &[Group<'_>]) -> bool {
        let is_unknown =
            |entry: &GossipMember| !self.members.has_address(entry.internal.as_ref().unwrap_or(&entry.client));
        let is_taken =
            |entry: &GossipMember| known.iter().flat_map(Group::live_voters).any(|own| own.client == entry.client);
        group.live_voters().any(|entry| is_unknown(entry) && (is_taken(entry) || known.iter().any(Group::has_leader)))
    }
}

impl<'a> Group<'a> {
    fn all(responses: &'a [NodeGossip]) -> Vec<Self> {
        let mut groups: Vec<Self> = Vec::new();
        for (name, gossip) in responses.iter().filter_map(|(name, gossip)| Some((name, gossip.as_ref().ok()?))) {
            let is_listed = |entry: &GossipMember| gossip.members.iter().any(|other| other.instance == entry.instance);
            let linked = groups.extract_if(.., |group| group.entries().any(is_listed));
            let merged = linked.flat_map(|group| group.0).chain([(name, gossip)]).collect();
            groups.push(Self(merged));
        }
        groups
    }

    /// Returns the cluster that has most of the polled addresses, for a source that remembers none.
    pub(super) fn likeliest(responses: &'a [NodeGossip]) -> Option<Self> {
        let mut groups: Vec<Self> = Self::all(responses).into_iter().filter(Self::is_cluster).collect();
        groups.sort_by_cached_key(|group| {
            let has =
                |name: &Name| group.responds_at(name) || group.entries().any(|entry| entry.client.name() == *name);
            Reverse((group.0.len(), responses.iter().filter(|(name, _)| has(name)).count(), group.has_leader()))
        });
        // Nodes without cluster settings each lead alone, and none of them is likelier than the others.
        let is_single = |group: &Self| group.entries().count() == 1;
        if groups.first().is_some_and(is_single) {
            return Some(Self(groups.into_iter().filter(is_single).flat_map(|group| group.0).collect()));
        }
        groups.into_iter().next()
    }

    /// Returns false for a node that still looks for its peers, and for replicas without voters.
    fn is_cluster(&self) -> bool {
        let has_peers = self.0.iter().any(|(_, gossip)| gossip.members.len() > 1);
        self.has_leader() || (has_peers && self.live_voters().next().is_some())
    }

    fn has_leader(&self) -> bool {
        self.entries().any(GossipMember::is_live_leader)
    }

    fn has_seed(&self, member: &KnownMember) -> bool {
        self.0.iter().any(|(_, gossip)| member.is_seed_in(gossip))
    }

    fn responds_at(&self, name: &Name) -> bool {
        self.0.iter().any(|(other, _)| *other == name)
    }

    fn entries(&self) -> impl Iterator<Item = &'a GossipMember> {
        self.0.iter().flat_map(|(_, gossip)| &gossip.members)
    }

    fn live_voters(&self) -> impl Iterator<Item = &'a GossipMember> {
        self.entries().filter(|entry| entry.alive && !entry.read_only)
    }
}

fn names(groups: &[Group<'_>]) -> Vec<Name> {
    groups.iter().flat_map(|group| &group.0).map(|(name, _)| Name::clone(name)).collect()
}
