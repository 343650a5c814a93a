//! Converts the responses of a round to the views that detectors compare.

use std::collections::BTreeSet;

use tidegate_event::{ClusterSize, Name, NodeView, SizeSource, View};

use super::NodeGossip;
use super::comparison::Comparison;
use super::members::Members;
use super::response::{Gossip, GossipMember};

pub(super) fn build(comparison: &Comparison, responses: &[NodeGossip], members: &Members) -> Vec<NodeView> {
    let name = |member: &GossipMember| members.name_of(comparison.address(member));
    let mut distinct = Vec::new();
    let mut view = |node: &Name, gossip: &Gossip| {
        let properties = comparison.properties(gossip);
        let digest = distinct.iter().position(|known| *known == properties).unwrap_or_else(|| {
            distinct.push(properties);
            distinct.len() - 1
        });
        // Behind a gateway, all members advertise the same address.
        let own = gossip.members.iter().filter(|member| Some(&member.client) == gossip.server.as_ref()).map(name);
        View {
            digest: digest as u128,
            own: own.min_by_key(|own| own != node),
            seeds: u32::try_from(gossip.seeds.len()).unwrap_or(u32::MAX),
            members: gossip.members.iter().map(|member| comparison.member(member, name(member))).collect(),
        }
    };
    let node_view = |(node, gossip): &NodeGossip| NodeView {
        node: node.clone(),
        view: gossip.as_ref().map(|gossip| view(node, gossip)).map_err(Clone::clone),
    };
    responses.iter().map(node_view).collect()
}

/// Returns the number of voters that each view must list; `None` if the size is only an estimate.
pub(super) fn expected_voters(size: &ClusterSize, learned: Option<usize>, nodes: &[NodeView]) -> Option<u32> {
    let views = nodes.iter().flat_map(|node| &node.view).filter(|view| !view.members.is_empty());
    let counts: BTreeSet<usize> = views.map(|view| view.members.iter().filter(|one| !one.read_only).count()).collect();
    match size.source {
        SizeSource::Estimated => None,
        // The cluster may be growing, and different views are a fault of their own.
        SizeSource::Learned if counts.len() > 1 && counts.first().copied() >= learned => None,
        // A configured size that the nodes contradict gets a warning instead.
        SizeSource::Configured if counts.first() > Some(&size.voters) && !has_clone(nodes) => None,
        _ => size.fewest().try_into().ok(),
    }
}

/// Returns whether a node is in the state in which a leader keeps the voters beyond its size.
fn has_clone(nodes: &[NodeView]) -> bool {
    let mut members = nodes.iter().flat_map(|node| &node.view).flat_map(|view| &view.members);
    members.any(|member| member.alive && &*member.state == "Clone")
}
