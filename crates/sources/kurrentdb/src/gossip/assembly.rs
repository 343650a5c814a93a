use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use tidegate_detect::ConsensusCheck;
use tidegate_event::{ClusterViews, Member, Name, NodeView, Resource, View, ViewError, ViewErrorKind};

use super::comparison::Comparison;
use super::own_cluster::{Identity, OwnCluster};
use super::replacements::Replacements;
use super::response::{Gossip, GossipMember};
use crate::address::Address;

/// The number of consecutive healthy rounds with the same number of voters after which that number is expected.
const ROUNDS_TO_LEARN: u32 = 3;

/// A node and its gossip, or the reason why it has none.
pub(crate) type NodeGossip = (Name, Result<Gossip, ViewError>);

#[derive(Debug)]
pub(crate) struct AssembledViews {
    pub(crate) views: ClusterViews,
    pub(crate) check: ConsensusCheck,
    /// The unique client addresses of the members, and whether any node considers the member alive.
    pub(crate) members: BTreeMap<Address, bool>,
    /// The best entry of each member, by its name in the views.
    pub(crate) entries: BTreeMap<Name, GossipMember>,
}

/// Builds the cluster views of each round for the detector. Remembers the size and the identity of the cluster and the
/// names of its members.
#[derive(Debug)]
pub(crate) struct ViewAssembler {
    cluster: Resource,
    configured_voters: Option<u32>,
    learned_voters: Option<u32>,
    /// The number of voters in the last round, if healthy, and of consecutive rounds with that number.
    steady: (u32, u32),
    own_cluster: OwnCluster,
    replacements: Replacements,
    estimates_size: bool,
    /// The names of the polled nodes, by the address that they advertise to clients.
    names: BTreeMap<Address, Name>,
    /// The polled addresses at which different members have responded.
    shared: BTreeSet<Name>,
}

impl ViewAssembler {
    /// `learned`: the expected number of voters, learned before a restart.
    pub(crate) fn new(cluster: Resource, configured: Option<u32>, learned: Option<u32>) -> Self {
        Self {
            cluster,
            configured_voters: configured,
            learned_voters: learned,
            steady: (0, 0),
            own_cluster: OwnCluster::default(),
            replacements: Replacements::default(),
            estimates_size: true,
            names: BTreeMap::new(),
            shared: BTreeSet::new(),
        }
    }

    /// Sets whether dead members can count as replaced while the size of the cluster is unknown.
    pub(crate) fn with_estimate(self, estimates_size: bool) -> Self {
        Self { estimates_size, ..self }
    }

    pub(crate) fn learned_voters(&self) -> Option<u32> {
        self.learned_voters
    }

    /// Returns whether the member with this client address is polled, under any name.
    pub(crate) fn is_polled(&self, client: &Address) -> bool {
        self.names.contains_key(client)
    }

    /// Returns whether a new member has taken the place of the one with this client address.
    pub(crate) fn is_replaced(&self, client: &Address) -> bool {
        self.replacements.is_replaced(client)
    }

    /// Forgets the name of a node that is no longer polled.
    pub(crate) fn forget(&mut self, node: &Name) {
        self.names.retain(|_, name| name != node);
    }

    pub(crate) fn assemble(&mut self, at: DateTime<Utc>, mut responses: Vec<NodeGossip>) -> AssembledViews {
        self.reject_foreign(&mut responses);
        self.forget_removed(&mut responses);
        let comparison = Comparison::new(successes(&responses));
        self.learn_names(&comparison, &responses);
        self.name_responders(&mut responses);
        let members = client_addresses(&comparison, &responses);
        let entries = self.best_entries(&comparison, &responses);
        let mut distinct = Vec::new();
        let mut view = |gossip: &Gossip| {
            let properties = comparison.properties(gossip);
            let digest = distinct.iter().position(|known| *known == properties).unwrap_or_else(|| {
                distinct.push(properties);
                distinct.len() - 1
            });
            self.view(&comparison, gossip, digest as u128)
        };
        let node_view = |(node, gossip): NodeGossip| NodeView { node, view: gossip.map(|gossip| view(&gossip)) };
        let nodes: Vec<NodeView> = responses.into_iter().map(node_view).collect();
        let expected = self.configured_voters.or_else(|| self.expected_voters(&nodes));
        let views = ClusterViews { resource: self.cluster.clone(), at, expected, nodes };
        let check = ConsensusCheck::of(&views);
        self.learn_voters(&views, check.is_bad());
        AssembledViews { views, check, members, entries }
    }

    /// Replaces the responses of other clusters by an error.
    fn reject_foreign(&mut self, responses: &mut [NodeGossip]) {
        let identities: Vec<Identity> = successes(responses).map(Identity::new).collect();
        let is_complete = identities.len() == responses.len();
        let foreign = self.own_cluster.foreign_responses(&identities, is_complete);
        let successes = responses.iter_mut().map(|(_, gossip)| gossip).filter(|gossip| gossip.is_ok());
        for (_, response) in successes.enumerate().filter(|(index, _)| foreign.contains(index)) {
            if let Ok(gossip) = response {
                let message = describe_foreign(gossip);
                *response = Err(ViewError { kind: ViewErrorKind::ForeignCluster, message });
            }
        }
    }

    /// Deletes the members that were removed or replaced. KurrentDB lists them as dead for 30 minutes.
    fn forget_removed(&mut self, responses: &mut [NodeGossip]) {
        let size = self.configured_voters.or(self.learned_voters).and_then(|size| usize::try_from(size).ok());
        let views: Vec<&Gossip> = successes(responses).collect();
        if size.is_some() || self.estimates_size {
            self.replacements.update(&views, size, responses.len(), |client| self.names.contains_key(client));
        }
        for gossip in responses.iter_mut().filter_map(|(_, gossip)| gossip.as_mut().ok()) {
            gossip.members.retain(|member| {
                let is_removed_replica = !member.alive && member.read_only && !self.is_polled(&member.client);
                !is_removed_replica && !self.is_replaced(&member.client)
            });
        }
    }

    /// Learns the client addresses of the polled nodes, so that every view uses the configured names.
    fn learn_names(&mut self, comparison: &Comparison, responses: &[NodeGossip]) {
        for (node, response) in responses {
            let Ok(Gossip { server: Some(server), members, .. }) = response else { continue };
            if !comparison.is_unique(server) || self.shared.contains(node) {
                continue;
            }
            let has_name = |member: &GossipMember| self.names.get(&member.client) == Some(node);
            if members.iter().any(|member| member.alive && member.client != *server && has_name(member)) {
                tracing::warn!(cluster = %self.cluster, address = %node,
                    "different nodes respond at this address; list each node in `nodes`, or set `discover = true`");
                self.shared.insert(node.clone());
                self.forget(node);
                continue;
            }
            // The node may advertise another address than before.
            self.names.retain(|client, name| name != node || client == server);
            self.names.entry(server.clone()).or_insert_with(|| node.clone());
        }
    }

    /// Names the responses at shared addresses after the members that have sent them.
    fn name_responders(&self, responses: &mut [NodeGossip]) {
        for (node, response) in responses.iter_mut().filter(|(node, _)| self.shared.contains(node)) {
            if let Ok(Gossip { server: Some(server), .. }) = response
                && !self.is_polled(server)
            {
                *node = server.to_string().into();
            }
        }
    }

    /// Returns the own entry of each member, or else the latest that another node has.
    fn best_entries(&self, comparison: &Comparison, responses: &[NodeGossip]) -> BTreeMap<Name, GossipMember> {
        let mut entries: Vec<&GossipMember> = successes(responses).flat_map(|gossip| &gossip.members).collect();
        entries.sort_by_key(|member| (member.stamp, member.flushed));
        entries.extend(successes(responses).filter_map(Gossip::own_member));
        // A later entry replaces an earlier one.
        let mut best = BTreeMap::new();
        for member in entries {
            best.insert(self.name(comparison, member), member);
        }
        best.into_iter().map(|(name, member)| (name, member.clone())).collect()
    }

    fn name(&self, comparison: &Comparison, member: &GossipMember) -> Name {
        let polled = self.names.get(&member.client).filter(|_| comparison.is_unique(&member.client));
        polled.cloned().unwrap_or_else(|| comparison.name(member))
    }

    fn view(&self, comparison: &Comparison, gossip: &Gossip, digest: u128) -> View {
        let name = |member: &GossipMember| self.name(comparison, member);
        let members: Vec<Member> =
            gossip.members.iter().map(|member| comparison.member(member, name(member))).collect();
        let own = gossip.members.iter().find(|member| Some(&member.client) == gossip.server.as_ref()).map(name);
        View { digest, own, seeds: gossip.seeds, members }
    }

    /// Returns the expected number of voters, from the learned one. Fewer are a fault; more are a cluster that has
    /// grown.
    fn expected_voters(&self, nodes: &[NodeView]) -> Option<u32> {
        let learned = self.learned_voters?;
        let views = nodes.iter().filter_map(|node| node.view.as_ref().ok()).filter(|view| !view.members.is_empty());
        let counts: BTreeSet<u32> = views.map(count_voters).collect();
        match counts.first() {
            Some(fewest) if *fewest > learned && counts.len() == 1 => Some(*fewest),
            // The cluster may be growing, and different views are a fault of their own.
            Some(fewest) if *fewest >= learned && counts.len() > 1 => None,
            _ => Some(learned),
        }
    }

    fn learn_voters(&mut self, views: &ClusterViews, is_bad: bool) {
        let mut successes = views.nodes.iter().filter_map(|node| node.view.as_ref().ok());
        let Some(view) = successes.next().filter(|_| !is_bad) else {
            self.steady = (0, 0);
            return;
        };
        let voters = count_voters(view);
        let rounds = if self.steady.0 == voters { self.steady.1.saturating_add(1) } else { 1 };
        self.steady = (voters, rounds);
        if rounds >= ROUNDS_TO_LEARN && self.learned_voters.is_none_or(|learned| learned < voters) {
            self.learned_voters = Some(voters);
        }
    }
}

fn successes(responses: &[NodeGossip]) -> impl Iterator<Item = &Gossip> + Clone {
    responses.iter().filter_map(|(_, gossip)| gossip.as_ref().ok())
}

/// Counts the voting members in `view`, including dead ones.
pub(super) fn count_voters(view: &View) -> u32 {
    let voters = view.members.iter().filter(|member| !member.read_only).count();
    u32::try_from(voters).unwrap_or(u32::MAX)
}

fn client_addresses(comparison: &Comparison, responses: &[NodeGossip]) -> BTreeMap<Address, bool> {
    let mut addresses = BTreeMap::new();
    let members = successes(responses).flat_map(|gossip| &gossip.members);
    for member in members.filter(|member| comparison.is_unique(&member.client) && member.client.port() > 0) {
        *addresses.entry(member.client.clone()).or_default() |= member.alive;
    }
    addresses
}

/// Describes another cluster by its members and leader.
fn describe_foreign(gossip: &Gossip) -> String {
    let leader = gossip.members.iter().find(|member| member.is_live_leader());
    let members: Vec<String> = gossip.members.iter().take(9).map(|member| member.client.to_string()).collect();
    let leader = leader.map_or_else(|| "no leader".to_owned(), |leader| format!("leader {}", leader.client));
    format!("its members are {} with {leader}, none of them known to the other nodes", members.join(", "))
}
