//! The advice for nodes whose start would erase events. It replaces all other advice about them.

use tidegate_event::internal::{Kind, is_name_of, node_names};
use tidegate_event::{ClusterState, IssueKey, Name};

use crate::ClusterConsensus;
use crate::consensus::list;
use crate::kinds::commands::STATUS;
use crate::remedy::plain_name;

pub(crate) const MANUAL: &str = "\"Recover a cluster\" in the manual";

/// Returns whether the advice differs between two states.
pub fn has_changed(before: &ClusterState, after: &ClusterState) -> bool {
    before.lone_leader != after.lone_leader || before.last_copies() != after.last_copies()
}

/// Returns the advice about the members, the dead seeds and the outdated addresses; `None` if all may start.
pub fn for_members(state: &ClusterState) -> Option<String> {
    for_nodes(state, state.nodes.iter().map(|node| &node.name).chain(&state.size.suspects).chain(&state.setup.outdated))
        .or_else(|| state.lone_leader.as_ref().map(keep_stopped))
}

/// Returns the advice about some nodes, under any of their names; `None` if they may start.
pub fn for_nodes<'a>(state: &ClusterState, names: impl IntoIterator<Item = &'a Name>) -> Option<String> {
    let copies = state.last_copies();
    if copies.is_empty() && state.lone_leader.is_none() {
        return None;
    }
    let names: Vec<&Name> = names.into_iter().collect();
    let is_named = |node: &&Name| names.iter().any(|name| is_name_of(name, node));
    let copies: Vec<Name> = copies.into_iter().filter(is_named).cloned().collect();
    if !copies.is_empty() {
        return Some(keep_copies(&copies));
    }
    let leader = state.lone_leader.as_ref()?;
    // Any other name, such as that of a machine, may be the leader's.
    let is_other =
        |name: &&Name| state.removed.contains(name) || state.resolve(name).is_some_and(|node| node.name != *leader);
    names.iter().any(is_other).then(|| keep_stopped(leader))
}

/// Returns the remedy that replaces that of a built-in issue.
pub(crate) fn for_issue(state: &ClusterState, issue: &IssueKey) -> Option<String> {
    let kind = Kind::of(issue)?.name;
    let resource = issue.resource();
    match (kind, &resource.node, &resource.part) {
        (_, Some(_), _) => for_nodes(state, node_names(issue)),
        (ClusterConsensus::KIND, _, None) => for_members(state),
        (ClusterConsensus::UNAVAILABLE, ..) => {
            let Some(leader) = &state.lone_leader else {
                let advice = for_nodes(state, node_names(issue))?;
                return Some(format!("{advice} To end the outage, check only the other nodes: {STATUS}."));
            };
            let advice = for_members(state)?;
            let leader = plain_name(leader);
            Some(format!("Check the server and the disk of {leader}, and start only that node: {STATUS}. {advice}"))
        }
        _ => None,
    }
}

pub(crate) fn keep_copies(nodes: &[Name]) -> String {
    let (its, it) = if nodes.len() == 1 { ("its", "It") } else { ("each node's", "Each") };
    format!(
        "Stop {}, disable {its} automatic restart, and copy {its} data directory. {it} may have the last copy of lost events, \
         and erases them when it starts. Then follow {MANUAL}.",
        list(nodes)
    )
}

fn keep_stopped(leader: &Name) -> String {
    let leader = plain_name(leader);
    format!(
        "Keep all nodes except {leader} stopped until they have a copy of its data directory. It has led alone, as with \
         ClusterSize=1, so they could elect a leader without its new events. Follow {MANUAL}."
    )
}
