//! The addresses that a round of gossip polls.
//!
//! A configured address need not be a node: a DNS name or a Kubernetes Service leads to any of them. Once the node behind
//! it responds at its own address, such an *entry address* is no longer polled, so that no node is measured twice.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use tidegate_event::{ClusterViews, Name, Resource, Signal};

use super::response::{Gossip, GossipMember};
use super::{AssembledViews, NodeGossip, PolledNode, ViewAssembler};
use crate::address::Address;
use crate::node::Node;
use crate::node_client::NodeClient;

/// The most nodes of a cluster that are polled, configured and discovered ones together.
pub(crate) const NODE_LIMIT: usize = 32;

#[derive(Debug)]
pub(crate) struct Targets {
    cluster: Resource,
    configured: Vec<Node>,
    discover: bool,
    nodes: Vec<PolledNode>,
    entries: Vec<PolledNode>,
    /// The configured nodes whose place a new member has taken. They are among the entry addresses.
    pub(crate) replaced: BTreeSet<Name>,
    /// The last advertised address that was tried in place of the configured one.
    tried: Option<Address>,
    /// The nodes that were discovered before the source was opened, and may have left since.
    former: BTreeSet<Name>,
    /// The configured nodes that other sources monitor under the same name, so that they are no entry addresses.
    named: BTreeSet<Name>,
    /// Whether an earlier run has discovered nodes. It has then closed the issues of its entry addresses.
    has_discovered: bool,
    /// Whether the last discovered node was left out because of [`NODE_LIMIT`].
    is_full: bool,
    /// The names whose issues must close, with the reason.
    ended: Vec<(Name, String)>,
}

impl Targets {
    pub(crate) fn new(
        cluster: Resource,
        configured: Vec<Node>,
        discover: bool,
        former: BTreeSet<Name>,
        named: BTreeSet<Name>,
    ) -> Self {
        Self {
            has_discovered: !former.is_empty(),
            named,
            nodes: configured.iter().cloned().map(PolledNode::new).collect(),
            cluster,
            configured,
            discover,
            entries: Vec::new(),
            replaced: BTreeSet::new(),
            tried: None,
            former,
            is_full: false,
            ended: Vec::new(),
        }
    }

    /// Leaves out the configured nodes that were replaced before the start, unless no other is left.
    pub(crate) fn without_replaced(mut self, replaced: BTreeSet<Name>) -> Self {
        self.replaced = replaced;
        if self.nodes.iter().any(|polled| !self.replaced.contains(&polled.node.name)) {
            self.entries = self.nodes.extract_if(.., |polled| self.replaced.contains(&polled.node.name)).collect();
        }
        self
    }

    pub(crate) fn nodes(&self) -> Vec<Node> {
        self.nodes.iter().map(|polled| polled.node.clone()).collect()
    }

    /// Returns the nodes that are not configured, but may have issues.
    pub(crate) fn discovered(&self) -> BTreeSet<Name> {
        let discovered = self.nodes.iter().filter(|polled| !self.configured.contains(&polled.node));
        discovered.map(|polled| polled.node.name.clone()).chain(self.former.iter().cloned()).collect()
    }

    /// Polls all nodes at the same time. Returns one result for each node, not for each address.
    pub(crate) async fn poll(&mut self, client: &NodeClient, assembler: &mut ViewAssembler) -> Vec<NodeGossip> {
        let poll = async |polled: &mut PolledNode| (polled.node.name.clone(), polled.poll(client).await);
        let mut responses = join_all(self.nodes.iter_mut().map(poll)).await;
        // If no node responds, all may have been replaced.
        if self.discover && responses.iter().all(|(_, gossip)| gossip.is_err()) {
            self.poll_entries(client, &mut responses).await;
        }
        self.try_advertised(client, &mut responses).await;
        for entry in self.take_entries(&mut responses) {
            assembler.forget(&entry);
        }
        responses
    }

    /// Adds the responses at the entry addresses, as those of the nodes that have sent them.
    async fn poll_entries(&mut self, client: &NodeClient, responses: &mut Vec<NodeGossip>) {
        let results = join_all(self.entries.iter_mut().map(|entry| entry.poll(client))).await;
        for gossip in results.into_iter().flatten() {
            let Some(address) = gossip.own_member().map(|own| own.client.clone()) else { continue };
            let name = Name::from(address.to_string());
            if !self.is_polled(&address) {
                self.add(address, client);
            }
            responses.retain(|(node, _)| *node != name);
            responses.push((name, Ok(gossip)));
        }
    }

    /// Polls the node behind the only configured address at the address that it advertises.
    async fn try_advertised(&mut self, client: &NodeClient, responses: &mut Vec<NodeGossip>) {
        let ([configured], Some((node, Ok(gossip)))) = (self.configured.as_slice(), responses.first()) else { return };
        let Some(own) =
            gossip.own_member().filter(|_| self.discover && *node == configured.name && !self.named.contains(node))
        else {
            return;
        };
        let address = own.client.clone();
        if gossip.members.len() == 1 || self.is_polled(&address) || self.tried.as_ref() == Some(&address) {
            return;
        }
        self.tried = Some(address.clone());
        let mut direct = PolledNode::new(Node::new(address.clone(), configured.is_plain));
        let Ok(response) = direct.poll(client).await else { return };
        if is_same_process(gossip, &response) {
            responses.push((direct.node.name, Ok(response)));
            self.add(address, client);
        }
    }

    /// Removes the addresses whose node has also responded at its own address. Returns their names.
    fn take_entries(&mut self, responses: &mut Vec<NodeGossip>) -> Vec<Name> {
        let response_of = |name: &str| responses.iter().find(|(node, _)| **node == *name)?.1.as_ref().ok();
        let is_entry = |polled: &mut PolledNode| {
            let Some(gossip) = response_of(&polled.node.name) else { return false };
            let Some(own) = gossip.own_member().filter(|own| own.client != polled.node.address) else { return false };
            // A member's own address can lead to another node for a while, such as with an outdated DNS entry.
            let is_member = gossip.members.iter().any(|member| member.client == polled.node.address);
            let has_responded =
                |member: &GossipMember| !member.alive || response_of(&member.client.to_string()).is_some();
            let is_needed = !self.discover && !gossip.members.iter().all(has_responded);
            if is_member || is_needed || self.named.contains(&polled.node.name) {
                return false;
            }
            response_of(&own.client.to_string()).is_some_and(|direct| is_same_process(gossip, direct))
        };
        let entries: Vec<PolledNode> = self.nodes.extract_if(.., is_entry).collect();
        let names: Vec<Name> = entries.iter().map(|entry| entry.node.name.clone()).collect();
        responses.retain(|(node, _)| !names.contains(node));
        self.entries.extend(entries);
        for name in &names {
            tracing::info!(cluster = %self.cluster, address = %name, "polling the nodes behind this address directly");
            let why =
                format!("{name} is not a node of its own. The nodes behind it have issues under their own names.");
            self.ended.extend((!self.has_discovered).then(|| (name.clone(), why)));
        }
        names
    }

    /// Follows the members of the cluster after a round.
    pub(crate) fn update(&mut self, round: &AssembledViews, client: &NodeClient, assembler: &mut ViewAssembler) {
        self.restore_returned(&round.members);
        self.remove_replaced(assembler, !round.members.is_empty());
        if self.discover {
            for node in self.remove_left(&round.views, &round.members) {
                tracing::info!(cluster = %self.cluster, %node, "a discovered node has left the cluster");
                assembler.forget(&node);
                self.ended.push((node.clone(), format!("No node lists {node} as a member any more.")));
            }
            for (address, _) in round.members.iter().filter(|(_, alive)| **alive) {
                if !self.is_polled(address) && !assembler.is_polled(address) {
                    self.add(address.clone(), client);
                }
            }
        }
        if !round.check.is_bad() {
            for node in std::mem::take(&mut self.former) {
                if self.nodes.iter().all(|polled| polled.node.name != node) {
                    self.ended.push((node.clone(), format!("{node} is no longer among the monitored nodes.")));
                }
            }
        }
    }

    /// Returns the signals that close the issues of names that are no longer polled. A name may be used again later.
    pub(crate) fn take_signals(&mut self) -> Vec<Signal> {
        let mut signals = Vec::new();
        for (name, why) in self.ended.drain(..) {
            let resource = self.cluster.clone().with_node(name);
            signals.push(Signal::Retired { resource: resource.clone(), why });
            signals.push(Signal::Restored { resource });
        }
        signals
    }

    /// Polls a replaced address again when a member has it.
    fn restore_returned(&mut self, members: &BTreeMap<Address, bool>) {
        for node in self.configured.iter().filter(|node| members.get(&node.address) == Some(&true)) {
            if self.replaced.remove(&node.name) && !self.is_polled(&node.address) {
                self.nodes.extend(self.entries.extract_if(.., |entry| entry.node == *node));
            }
        }
    }

    /// Stops polling the nodes whose place a new member has taken. A configured one stays as an entry address.
    fn remove_replaced(&mut self, assembler: &mut ViewAssembler, has_gossip: bool) {
        let is_replaced = |node: &Node| self.replaced.contains(&node.name) || assembler.is_replaced(&node.address);
        if !has_gossip || self.nodes.iter().all(|polled| is_replaced(&polled.node)) {
            return;
        }
        let replaced: Vec<PolledNode> = self.nodes.extract_if(.., |polled| is_replaced(&polled.node)).collect();
        for polled in replaced {
            let node = polled.node.name.clone();
            tracing::info!(cluster = %self.cluster, %node, "a new member has replaced this node");
            assembler.forget(&node);
            self.ended.push((node.clone(), format!("A member with another address has taken the place of {node}.")));
            if self.configured.contains(&polled.node) && self.entries.iter().all(|entry| entry.node != polled.node) {
                self.replaced.insert(node);
                self.entries.push(polled);
            }
        }
    }

    /// Removes the discovered nodes that are no longer members, and returns their names.
    fn remove_left(&mut self, views: &ClusterViews, members: &BTreeMap<Address, bool>) -> Vec<Name> {
        let stays = |node: &Node| self.configured.contains(node) || members.contains_key(&node.address);
        let has_failed = |node: &Node| views.nodes.iter().any(|view| view.node == node.name && view.view.is_err());
        // A node that has not responded may still list them.
        let is_uncertain = self.nodes.iter().any(|polled| stays(&polled.node) && has_failed(&polled.node));
        if members.is_empty() || is_uncertain || lacks_voters(views) {
            return Vec::new();
        }
        self.nodes.extract_if(.., |polled| !stays(&polled.node)).map(|polled| polled.node.name).collect()
    }

    fn is_polled(&self, address: &Address) -> bool {
        self.nodes.iter().any(|polled| polled.node.address == *address)
    }

    fn add(&mut self, address: Address, client: &NodeClient) {
        let was_full = std::mem::replace(&mut self.is_full, self.nodes.len() >= NODE_LIMIT);
        if self.is_full {
            if !was_full {
                tracing::warn!(cluster = %self.cluster, node = %address,
                    "the cluster has more than {NODE_LIMIT} nodes; this node and further ones are not polled");
            }
            return;
        }
        let is_plain = self.configured.first().is_some_and(|first| first.is_plain);
        let node = Node::new(address, is_plain);
        let cluster = &self.cluster;
        tracing::info!(%cluster, node = %node.name, "discovered a node by gossip");
        if client.withholds_credentials(&node) {
            tracing::warn!(%cluster, node = %node.name, "not sending credentials to this node over plain HTTP");
        }
        self.nodes.push(PolledNode::new(node));
    }
}

fn is_same_process(a: &Gossip, b: &Gossip) -> bool {
    a.own_member().zip(b.own_member()).is_some_and(|(a, b)| a.instance == b.instance)
}

/// Returns whether the cluster has too few voting members. A node that is down has then not left: after 30 minutes, the
/// others merely stop listing it.
fn lacks_voters(views: &ClusterViews) -> bool {
    let responded = views.nodes.iter().filter_map(|node| node.view.as_ref().ok());
    let voters = responded.map(super::assembly::count_voters).max();
    voters.zip(views.expected).is_some_and(|(voters, expected)| voters < expected)
}

#[cfg(test)]
mod tests {
    use tidegate_testkit::acceptance::Log;

    use super::*;
    use crate::KurrentDb;

    #[test]
    fn nodes_beyond_the_limit_are_logged_once() {
        let (log, _guard) = Log::capture();
        let source = KurrentDb::builder("orders").with_nodes(["https://node.invalid:1"]).build().expect("a source");
        let mut targets = Targets::new(Resource::new(), Vec::new(), true, BTreeSet::new(), BTreeSet::new());
        for port in 1..=35 {
            targets.add(Address::new("node.invalid", port), &source.inner.client);
        }
        let text = log.text();
        let warnings: Vec<&str> = text.lines().filter(|line| line.contains("WARN")).collect();
        assert!(matches!(warnings[..], [warning] if warning.contains("node.invalid:33")), "{text}");
    }

    #[test]
    fn replaced_address_is_polled_again_when_a_member_has_it() {
        let [a, b] = ["a", "b"].map(|host| Node::new(Address::new(host, 2113), true));
        let targets =
            Targets::new(Resource::new(), vec![a.clone(), b.clone()], false, BTreeSet::new(), BTreeSet::new());
        let mut targets = targets.without_replaced([b.name.clone()].into());
        targets.restore_returned(&[(b.address.clone(), false)].into());
        assert_eq!(targets.nodes().len(), 1);
        targets.restore_returned(&[(b.address.clone(), true)].into());
        assert_eq!((targets.nodes(), targets.replaced.len()), (vec![a, b], 0));
    }
}
