use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::{ClusterState, ClusterViews, Member, MemberRole, Name, NodeState, Presence, Reading};

use super::availability::Availability;
use super::commits::Commits;
use super::difference::first_difference;
use super::fault::{ClusterFault, NodeFault, of_leaders};
use super::links::Links;
use super::node_faults::{NodeFaults, node_faults};
use crate::kurrentdb::cluster::derive_state;
use crate::kurrentdb::cluster::responses::{Response, Responses, is_live_leader, reported};

/// The result of checking one round of gossip by the rules of [`ClusterConsensus`](crate::ClusterConsensus).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsensusCheck {
    pub(super) availability: Availability,
    pub(super) commits: Commits,
    pub(super) node_faults: NodeFaults,
    /// The nodes that may have a fault, although this round does not prove one.
    pub(super) undecided: BTreeSet<Name>,
    /// The nodes that are down since the leader had no room for them.
    pub(super) surplus: BTreeSet<Name>,
    /// `None` while a node has a fault, which makes the views differ too. Only missing voters show despite a replica's fault.
    pub(super) cluster_fault: Option<ClusterFault>,
    /// The state of each member: from its own view if it has responded.
    states: BTreeMap<Name, Name>,
    /// Whether no view has the expected number of voting members.
    lacks_members: bool,
    queried: usize,
    responded: usize,
    distinct_views: usize,
    leaders: usize,
    catching_up: usize,
}

impl ConsensusCheck {
    /// Checks one round of gossip.
    pub fn of(views: &ClusterViews) -> Self {
        Self::with_state(views, &derive_state(views))
    }

    pub(crate) fn with_state(views: &ClusterViews, state: &ClusterState) -> Self {
        Self::after(views, state, &mut Links::default())
    }

    /// Checks a round together with the reports of earlier rounds, and adds its own to them.
    pub(super) fn after(views: &ClusterViews, state: &ClusterState, links: &mut Links) -> Self {
        links.add(state, views.at.timestamp_millis());
        let responses = Responses::of(views);
        let availability = Availability::of(&responses, state);
        let (mut node_faults, undecided) = node_faults(&responses, state, links);
        links.add_faults(node_faults.keys());
        if matches!(availability, Availability::NoLeader(_)) {
            // While the other nodes run, a node that finds none of them has a fault of its own.
            let is_alone = availability.lacks_majority(state);
            let waits = |fault: &&mut NodeFault| fault.seeks_leader() && (is_alone || **fault != NodeFault::SeedsOnly);
            node_faults.values_mut().filter(waits).for_each(|fault| *fault = NodeFault::Waiting);
        }
        node_faults.extend(lone_leader_fault(state));
        let lacks_members = responses.all.iter().all(|response| response.voters() < state.size.fewest().max(1));
        let expected = views.expected.map(|voters| voters as usize).or(lacks_members.then_some(state.size.voters));
        let is_replica = |name: &Name| state.node(name).is_some_and(|node| node.is_read_only);
        let shows_cluster = node_faults.is_empty() || (lacks_members && node_faults.keys().all(is_replica));
        let cluster_fault = if shows_cluster { cluster_fault(&responses, expected, state) } else { None };
        let is_catching_up = |member: &Member| member.alive && member.role == MemberRole::CatchingUp;
        Self {
            availability,
            commits: Commits::None,
            node_faults,
            undecided,
            surplus: BTreeSet::new(),
            cluster_fault,
            states: state.nodes.iter().flat_map(states).collect(),
            lacks_members,
            queried: views.nodes.len(),
            responded: responses.all.len(),
            distinct_views: responses.groups().len(),
            leaders: reported(&responses.all, is_live_leader).len(),
            catching_up: reported(&responses.all, is_catching_up).len(),
        }
    }

    pub(super) fn is_single_node(&self) -> bool {
        self.states.len() == 1 && self.queried == 1 && !self.lacks_members
    }

    /// Returns whether there is a problem. A single bad round does not open an issue; see
    /// [`with_open_rounds`](crate::ClusterConsensusBuilder::with_open_rounds).
    pub fn is_bad(&self) -> bool {
        !self.node_faults.is_empty() || self.cluster_fault.is_some()
    }

    /// Describes all problems, or the agreement if there are none.
    pub fn cause(&self) -> String {
        if let Some(fault) = &self.cluster_fault {
            return fault.cause();
        }
        if self.is_bad() {
            let sentences: Vec<String> = self.node_faults.iter().map(|(node, fault)| fault.cause(node)).collect();
            return sentences.join(" ");
        }
        match self.queried {
            1 => self.with_leader("The node responds"),
            queried => self.with_leader(&format!("All {queried} nodes report the same view")),
        }
    }

    /// Returns the leader, if there is exactly one.
    pub(crate) fn leader(&self) -> Option<&Name> {
        self.availability.leader()
    }

    /// Returns whether the cluster has no leader, or commits nothing.
    pub(super) fn is_outage(&self) -> bool {
        self.leader().is_none() || self.commits.stop().is_some()
    }

    /// Returns the nodes that an outage is about.
    pub(super) fn outage_nodes(&self) -> Vec<Name> {
        self.commits.stop().map_or_else(|| self.availability.nodes(), |stop| [&stop.nodes[..], &stop.down].concat())
    }

    /// Returns the nodes that an issue of the whole cluster is about. The first fault of a node hides one of the cluster.
    pub(super) fn nodes(&self) -> Vec<Name> {
        match &self.cluster_fault {
            Some(ClusterFault::Leaders(nodes) | ClusterFault::Voters { reporters: nodes, .. }) => nodes.clone(),
            Some(ClusterFault::Differ { groups, .. }) => groups.concat(),
            None => self.first_fault().map(|(node, _)| node.clone()).into_iter().collect(),
        }
    }

    /// Returns the fault that stands for all. A node that only waits for a leader comes last.
    pub(super) fn first_fault(&self) -> Option<(&Name, &NodeFault)> {
        self.node_faults.iter().min_by_key(|(_, fault)| **fault == NodeFault::Waiting)
    }

    /// Describes a node without a fault; `None` if the round shows nothing about it.
    pub(super) fn recovery(&self, node: &Name) -> Option<String> {
        match self.states.get(node) {
            Some(state) => Some(self.with_leader(&format!("{node} is in state {state}"))),
            None if self.lacks_members || self.availability.leader().is_none() => None,
            None => Some(format!("No node lists {node} as a member any more.")),
        }
    }

    /// Returns whether the cluster has a leader, but too few voting members.
    pub(super) fn is_incomplete(&self) -> bool {
        self.lacks_members && self.availability.leader().is_some()
    }

    fn with_leader(&self, clause: &str) -> String {
        match self.availability.leader() {
            Some(leader) => format!("{clause}; the leader is {leader}."),
            None => format!("{clause}."),
        }
    }

    pub(super) fn evidence(&self) -> Vec<Reading> {
        let reading = |name: &str, count: usize, unit: &str| Reading::new(name, count as f64, unit);
        let mut evidence = vec![
            reading("tidegate.consensus.nodes_asked", self.queried, "{node}"),
            reading("tidegate.consensus.nodes_answered", self.responded, "{node}"),
        ];
        // An alert lists only unusual values. Without a view, they are unknown.
        if self.distinct_views > 1 {
            evidence.push(reading("tidegate.consensus.distinct_views", self.distinct_views, "{view}").with_limit(1.0));
        }
        if self.responded > 0 && self.leaders != 1 {
            evidence.push(reading("tidegate.consensus.leaders", self.leaders, "{node}").with_limit(1.0));
        }
        if self.catching_up > 0 {
            evidence.push(reading("tidegate.consensus.members_catching_up", self.catching_up, "{node}"));
        }
        evidence
    }
}

fn lone_leader_fault(state: &ClusterState) -> Option<(Name, NodeFault)> {
    // Several leaders are an issue of the cluster.
    let (Some(leader), Some(_)) = (state.leader(), &state.lone_leader) else { return None };
    let responds = |name: &&Name| state.node(name).is_some_and(|node| node.presence == Presence::Up);
    let unreached = leader.unreached_peers.iter().filter(responds).cloned().collect();
    let trouble = Box::new(of_leaders(state, std::slice::from_ref(&leader.name), state.size.is_assumed()));
    Some((leader.name.clone(), NodeFault::NoMajority { trouble, unreached }))
}

fn cluster_fault(responses: &Responses<'_>, expected: Option<usize>, state: &ClusterState) -> Option<ClusterFault> {
    let leaders: Vec<Name> = reported(&responses.all, is_live_leader).into_keys().cloned().collect();
    if leaders.len() > 1 {
        return Some(ClusterFault::Leaders(leaders));
    }
    if let Some(expected) = expected
        && let Some(found) = responses.all.iter().map(Response::voters).find(|found| *found != expected)
    {
        let reporters = responses.all.iter().filter(|response| response.voters() == found);
        let reporters = reporters.map(|response| response.node.clone()).collect();
        return Some(ClusterFault::Voters { found, expected, reporters, suspects: state.size.suspects.clone() });
    }
    let groups = responses.groups();
    (groups.len() > 1).then(|| ClusterFault::Differ { groups, difference: first_difference(&responses.all) })
}

/// Returns the state of a live node under both its names.
fn states(node: &NodeState) -> impl Iterator<Item = (Name, Name)> {
    [&node.name, &node.member].into_iter().filter_map(|name| Some((name.clone(), node.state.clone()?)))
}
