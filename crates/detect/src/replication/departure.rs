//! Recognises nodes that have left their cluster.

use std::collections::BTreeSet;

use tidegate_event::{ClusterViews, MemberRole, Name, View};

/// Returns the cause for closing the issue of `node`, if a round shows that it has left.
///
/// A node may have another name in the gossip than in the configuration. So one that does not respond has left only if
/// each member in the leader's view is a node that responded.
pub(super) fn cause(node: &Name, views: &ClusterViews) -> Option<&'static str> {
    let Some(polled) = views.nodes.iter().find(|polled| polled.node == *node) else {
        return Some("The node is no longer monitored.");
    };
    if polled.view.is_ok() {
        return None;
    }
    let responses = || views.nodes.iter().filter_map(|polled| polled.view.as_ref().ok());
    let responded: BTreeSet<&Name> = responses().filter_map(|view| view.own.as_ref()).collect();
    let leads = |view: &&View| view.own_member().is_some_and(|member| member.role == MemberRole::Leader);
    let leader = responses().find(leads)?;
    let has_left = leader.members.iter().all(|member| responded.contains(&member.node));
    has_left.then_some("The node does not respond, and the leader no longer lists it as a member.")
}
