//! Whether a cluster has a leader.

use std::collections::BTreeMap;

use tidegate_event::internal::{Sign, Trouble};
use tidegate_event::{ClusterState, Name, NodeState, Presence, ViewError, ViewErrorKind};

use super::fault::{CHECK_MEMBERS, FIRST_STATES, failure, is_silent, of_failure, of_leaders};
use super::words::{list, with_verb};
use crate::figure::capitalized;
use crate::kurrentdb::cluster::responses::{Response, Responses};
use crate::kurrentdb::plan::{needs_order, running_voters};

/// The most different errors in a cause.
const MAX_ERRORS: usize = 3;

/// The state of a cluster as a whole, as far as a round shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Availability {
    /// One node leads a majority of the voting members, or stays the leader.
    Leader(Name),
    /// These nodes list themselves as the leader without a majority, but not yet for long.
    Unproven(Vec<Name>),
    /// No node could be read.
    Unknown(Vec<(Name, ViewError)>),
    NoLeader(NoLeader),
    Leaders(Vec<Name>),
}

/// A round in which no view has a leader with a majority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NoLeader {
    /// The most live voting members in a view, or the responding ones if those are more.
    alive: usize,
    needed: usize,
    /// The responding voters that do not list each other as alive.
    apart: Vec<Name>,
    reporters: Vec<Name>,
    failed: Vec<(Name, ViewError)>,
    /// False if the nodes that were not read may be running, and are enough for a majority of their own.
    pub(super) is_certain: bool,
    /// Whether only replicas respond, and list no majority as alive. They may be cut off together with tidegate.
    has_only_replicas: bool,
}

impl Availability {
    pub(super) fn of(responses: &Responses<'_>, state: &ClusterState) -> Self {
        let failed = || responses.failed.iter().map(|(node, error)| ((*node).clone(), (*error).clone())).collect();
        if responses.all.is_empty() {
            return Self::Unknown(failed());
        }
        let voters = state.size.for_election();
        let needed = voters / 2 + 1;
        let silent = responses.failed.iter().filter(|(_, error)| is_silent(error.kind)).count();
        let responding: Vec<&NodeState> = state.voters().filter(|node| node.presence == Presence::Up).collect();
        let unproven = responding.iter().filter(|node| state.lacks_majority(node)).map(|node| node.member.clone());
        let unproven: Vec<Name> = unproven.collect();
        match state.leaders.as_slice() {
            [] if !unproven.is_empty() => Self::Unproven(unproven),
            [] => {
                let alive = responses.all.iter().map(Response::live_voters).fold(responding.len(), usize::max);
                let is_replica = |response: &Response<'_>| response.own_member().is_some_and(|own| own.read_only);
                let has_only_replicas = alive < needed && responses.all.iter().all(is_replica);
                Self::NoLeader(NoLeader {
                    alive,
                    needed,
                    apart: apart(&responding),
                    reporters: responses.all.iter().map(|response| response.node.clone()).collect(),
                    failed: failed(),
                    is_certain: !has_only_replicas && voters.saturating_sub(responses.all.len() + silent) < needed,
                    has_only_replicas,
                })
            }
            [leader] => Self::Leader(leader.clone()),
            leaders => Self::Leaders(leaders.to_vec()),
        }
    }

    /// Returns the leader, if there is exactly one.
    pub(super) fn leader(&self) -> Option<&Name> {
        match self {
            Self::Leader(leader) => Some(leader),
            _ => None,
        }
    }

    /// Returns whether the cluster has several voters and no leader, and a majority of them may have stopped.
    pub(super) fn lacks_majority(&self, state: &ClusterState) -> bool {
        self.needs_order(state) && running_voters(state) <= state.size.for_election() / 2
    }

    /// Returns whether the order of the starts decides on the next leader.
    pub(super) fn needs_order(&self, state: &ClusterState) -> bool {
        matches!(self, Self::NoLeader(_) | Self::Unknown(_)) && needs_order(state)
    }

    /// Returns the nodes that the [cause](Self::cause) is about.
    pub(super) fn nodes(&self) -> Vec<Name> {
        let names = |failed: &[(Name, ViewError)]| failed.iter().map(|(node, _)| node.clone()).collect::<Vec<_>>();
        match self {
            Self::Leader(leader) => vec![leader.clone()],
            Self::Unknown(failed) => names(failed),
            Self::NoLeader(round) => [names(&round.failed), round.reporters.clone()].concat(),
            Self::Unproven(leaders) | Self::Leaders(leaders) => leaders.clone(),
        }
    }

    /// Describes the state in a few words. `cluster`: such as `cluster orders`.
    pub(super) fn headline(&self, cluster: &str) -> String {
        match self {
            Self::Leader(_) => format!("{cluster} has a leader"),
            Self::Unknown(failed) => match common_kind(failed) {
                _ if failed.iter().all(|(_, error)| is_silent(error.kind)) => format!("no node of {cluster} responds"),
                Some(kind) => format!("no node of {cluster} can be read: each {}", failure(kind)),
                None => format!("no node of {cluster} can be read"),
            },
            Self::NoLeader(NoLeader { has_only_replicas: true, failed, .. }) => {
                let are_silent = failed.iter().all(|(_, error)| is_silent(error.kind));
                format!("no voting node of {cluster} {}", if are_silent { "responds" } else { "can be read" })
            }
            Self::NoLeader(round) if !round.is_certain => {
                format!("{cluster} may accept no writes: the nodes that can be read have no leader")
            }
            Self::NoLeader(NoLeader { alive, needed, .. }) if alive < needed => {
                let members = if *alive == 1 { "member is" } else { "members are" };
                format!("{cluster} accepts no writes: {alive} voting {members} alive, {needed} needed")
            }
            Self::NoLeader(NoLeader { apart, .. }) if !apart.is_empty() => {
                format!("{cluster} accepts no writes: nodes {} cannot reach each other", list(apart))
            }
            Self::NoLeader(_) => format!("{cluster} accepts no writes: it has no leader"),
            Self::Unproven(leaders) if leaders.len() == 1 => {
                format!("{cluster} may accept no writes: its leader {} shows no majority", list(leaders))
            }
            Self::Unproven(leaders) | Self::Leaders(leaders) => {
                format!("{cluster} has {} leaders: {}", leaders.len(), list(leaders))
            }
        }
    }

    /// Describes the observations in one sentence.
    pub(super) fn cause(&self) -> String {
        match self {
            Self::Leader(leader) => format!("The leader is {leader}."),
            Self::Unproven(leaders) => {
                format!("{} no majority of the voting members as followers.", with_verb(leaders, "list"))
            }
            Self::Unknown(failed) => format!("{}; it is unknown whether the cluster accepts writes.", errors(failed)),
            Self::NoLeader(NoLeader { has_only_replicas: true, reporters, failed, .. }) => {
                let errors = if failed.is_empty() { String::new() } else { format!("{}. ", errors(failed)) };
                let replicas = list(reporters);
                format!("{errors}Only replicas respond ({replicas}); it is unknown whether the cluster accepts writes.")
            }
            Self::NoLeader(NoLeader { reporters, failed, apart, .. }) => {
                let reporters = with_verb(reporters, "list");
                let apart = if apart.is_empty() {
                    String::new()
                } else {
                    format!("; {} respond, but do not list each other as alive", list(apart))
                };
                let no_leader = format!("{reporters} no leader with a majority of the voting members{apart}.");
                if failed.is_empty() { no_leader } else { format!("{}; {no_leader}", errors(failed)) }
            }
            Self::Leaders(leaders) => format!("{} each act as the leader, so their logs may differ.", list(leaders)),
        }
    }

    /// Returns the trouble of a cluster that is unavailable.
    pub(super) fn trouble(&self, state: &ClusterState, is_single_node: bool) -> Trouble {
        let repair = |text: &str| Trouble::default().with_repair(text);
        let failed = match self {
            Self::Unproven(leaders) | Self::Leaders(leaders) => return of_leaders(state, leaders, false),
            Self::NoLeader(NoLeader { alive, needed, apart, .. }) if alive >= needed && !apart.is_empty() => {
                let nodes = list(apart);
                return repair(&format!(
                    "Check the network between {nodes} (ports 2113 and 1112), and their certificates."
                ));
            }
            Self::Unknown(failed) | Self::NoLeader(NoLeader { failed, .. }) => failed.as_slice(),
            Self::Leader(_) => &[],
        };
        let nodes_with = |has_kind: &dyn Fn(ViewErrorKind) -> bool| -> Vec<Name> {
            failed.iter().filter(|(_, error)| has_kind(error.kind)).map(|(node, _)| node.clone()).collect()
        };
        // A node that does not respond at all is the more likely cause of an outage.
        let mut silent = nodes_with(&is_silent);
        silent.sort();
        let foreign = nodes_with(&|kind| kind == ViewErrorKind::ForeignCluster);
        let sign = if self.needs_order(state) { Sign::Outage } else { Sign::Silent };
        match failed.first() {
            Some(_) if !silent.is_empty() => Trouble { foreign, ..Trouble::new(sign, silent) },
            Some((_, first)) => of_failure(first.kind, &nodes_with(&|kind| kind == first.kind)),
            None if is_single_node => repair("Check the ClusterSize of the node, and the errors in its log."),
            None if sign == Sign::Outage => Trouble::new(sign, []),
            None => Trouble { guess: Some(CHECK_MEMBERS.into()), ..Trouble::default() },
        }
    }
}

/// Returns the nodes that do not list each other as alive. A node that is starting has not looked for its peers yet.
fn apart(responding: &[&NodeState]) -> Vec<Name> {
    let started =
        || responding.iter().filter(|node| node.state.as_deref().is_none_or(|state| !FIRST_STATES.contains(&state)));
    let misses = |node: &NodeState, other: &NodeState| node.unreached_peers.contains(&other.name);
    let apart = started().filter(|node| started().any(|other| misses(node, other) && misses(other, node)));
    apart.map(|node| node.name.clone()).collect()
}

fn common_kind(failed: &[(Name, ViewError)]) -> Option<ViewErrorKind> {
    let kind = failed.first()?.1.kind;
    failed.iter().all(|(_, error)| error.kind == kind).then_some(kind)
}

/// Lists the errors, each with its nodes.
fn errors(failed: &[(Name, ViewError)]) -> String {
    let mut by_message: BTreeMap<&str, Vec<Name>> = BTreeMap::new();
    for (node, error) in failed {
        by_message.entry(error.message.trim_end_matches('.')).or_default().push(node.clone());
    }
    let clause = |(message, nodes): (&&str, &Vec<Name>)| format!("cannot read {}: {message}", list(nodes));
    let clauses: Vec<String> = by_message.iter().take(MAX_ERRORS).map(clause).collect();
    capitalized(&clauses.join("; "))
}
