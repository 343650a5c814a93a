//! Whether a cluster has a leader.

use std::collections::BTreeMap;

use tidegate_event::{ClusterState, Name, ViewError, ViewErrorKind};

use super::fault::{failure, failure_remedy, is_silent};
use super::words::{list, with_verb};
use crate::cluster::responses::{Response, Responses};
use crate::figure::capitalized;

/// The most different errors in a cause.
const MAX_ERRORS: usize = 3;

/// The state of a cluster as a whole, as far as a round shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Availability {
    /// One leader has a majority of the voting members.
    Leader(Name),
    /// No node could be read.
    Unknown(Vec<(Name, ViewError)>),
    NoLeader(NoLeader),
    Leaders(Vec<Name>),
}

/// A round in which no view has a leader with a majority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NoLeader {
    /// The most live voting members in a view.
    alive: usize,
    needed: usize,
    reporters: Vec<Name>,
    failed: Vec<(Name, ViewError)>,
    /// False if the nodes that were not read may be running, and are enough for a majority of their own.
    pub(super) is_certain: bool,
}

impl Availability {
    pub(super) fn of(responses: &Responses<'_>, state: &ClusterState) -> Self {
        let failed = || responses.failed.iter().map(|(node, error)| ((*node).clone(), (*error).clone())).collect();
        if responses.all.is_empty() {
            return Self::Unknown(failed());
        }
        let voters = state.size.reported.filter(|size| *size > 1).unwrap_or(state.size.voters);
        let voters = voters.max(state.size.of_processes.unwrap_or_default());
        let needed = voters / 2 + 1;
        let silent = responses.failed.iter().filter(|(_, error)| is_silent(error.kind)).count();
        match state.leaders.as_slice() {
            [] => Self::NoLeader(NoLeader {
                alive: responses.all.iter().map(Response::live_voters).max().unwrap_or_default(),
                needed,
                reporters: responses.all.iter().map(|response| response.node.clone()).collect(),
                failed: failed(),
                is_certain: voters.saturating_sub(responses.all.len() + silent) < needed,
            }),
            [leader] => Self::Leader(leader.clone()),
            leaders => Self::Leaders(leaders.to_vec()),
        }
    }

    /// Returns the leader, if there is exactly one with a majority.
    pub(super) fn leader(&self) -> Option<&Name> {
        match self {
            Self::Leader(leader) => Some(leader),
            _ => None,
        }
    }

    /// Returns the nodes that the [cause](Self::cause) is about.
    pub(super) fn nodes(&self) -> Vec<Name> {
        let names = |failed: &[(Name, ViewError)]| failed.iter().map(|(node, _)| node.clone()).collect::<Vec<_>>();
        match self {
            Self::Leader(leader) => vec![leader.clone()],
            Self::Unknown(failed) => names(failed),
            Self::NoLeader(round) => [names(&round.failed), round.reporters.clone()].concat(),
            Self::Leaders(leaders) => leaders.clone(),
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
            Self::NoLeader(round) if !round.is_certain => {
                format!("{cluster} may accept no writes: the nodes that can be read have no leader")
            }
            Self::NoLeader(NoLeader { alive, needed, .. }) if alive < needed => {
                let members = if *alive == 1 { "member is" } else { "members are" };
                format!("{cluster} accepts no writes: {alive} voting {members} alive, {needed} needed")
            }
            Self::NoLeader(_) => format!("{cluster} accepts no writes: it has no leader"),
            Self::Leaders(leaders) => format!("{cluster} has {} leaders: {}", leaders.len(), list(leaders)),
        }
    }

    /// Describes the observations in one sentence.
    pub(super) fn cause(&self) -> String {
        match self {
            Self::Leader(leader) => format!("The leader is {leader}, with a majority of the voting members."),
            Self::Unknown(failed) => format!("{}; it is unknown whether the cluster accepts writes.", errors(failed)),
            Self::NoLeader(NoLeader { reporters, failed, .. }) => {
                let reporters = with_verb(reporters, "list");
                let no_leader = format!("{reporters} no leader with a majority of the voting members.");
                if failed.is_empty() { no_leader } else { format!("{}; {no_leader}", errors(failed)) }
            }
            Self::Leaders(leaders) => format!("{} are each listed as leader with a majority.", list(leaders)),
        }
    }

    /// Returns the next step if the cluster is unavailable.
    pub(super) fn remedy(&self, is_single_node: bool) -> String {
        let failed = match self {
            Self::Unknown(failed) | Self::NoLeader(NoLeader { failed, .. }) => failed.as_slice(),
            Self::Leader(_) | Self::Leaders(_) => &[],
        };
        let nodes_with = |has_kind: &dyn Fn(ViewErrorKind) -> bool| -> Vec<Name> {
            failed.iter().filter(|(_, error)| has_kind(error.kind)).map(|(node, _)| node.clone()).collect()
        };
        // A node that does not respond at all is the more likely cause of an outage.
        let silent = nodes_with(&is_silent);
        let foreign = nodes_with(&|kind| kind == ViewErrorKind::ForeignCluster);
        match failed.first() {
            Some(_) if !silent.is_empty() && !foreign.is_empty() => format!(
                "If you have recovered this cluster on {}, keep the other nodes stopped, and list only the running ones in \
                 `nodes`. Otherwise: {}",
                list(&foreign),
                failure_remedy(ViewErrorKind::Refused, &silent)
            ),
            Some(_) if !silent.is_empty() => failure_remedy(ViewErrorKind::Refused, &silent),
            Some((_, first)) => failure_remedy(first.kind, &nodes_with(&|kind| kind == first.kind)),
            None if is_single_node => "Check the ClusterSize of the node, and the errors in its log.".to_owned(),
            None => "Check that more than half of the voting members run, and the network between them.".to_owned(),
        }
    }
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
