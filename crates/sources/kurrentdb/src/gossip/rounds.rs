//! Sends the requests of a gossip round, for the agent and for all commands.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use futures::future::join_all;
use tidegate_event::{Cursor, Name, ViewError, ViewErrorKind};

use super::entries::merge_superseded;
use super::reported_size::ReportedSizes;
use super::response::{Gossip, GossipMember};
use super::tracker::{ClusterTracker, Observations, Round};
use super::unpolled::is_conclusive;
use super::{GossipSettings, NodeGossip, PolledNode, successes};
use crate::address::Address;
use crate::latest::Calls;
use crate::metrics_polling::scrape_once;
use crate::node::Node;
use crate::node_client::NodeClient;

/// The most nodes of a cluster that are polled, configured and discovered ones together.
pub(crate) const NODE_LIMIT: usize = 32;

/// The addresses that a round polls again after a timeout, which delays its result by seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Retry {
    All,
    /// Not the advertised addresses that have never responded.
    Nodes,
    None,
}

pub(crate) struct RoundPoller {
    pub(crate) tracker: ClusterTracker,
    client: Arc<NodeClient>,
    polled: Vec<PolledNode>,
    sizes: ReportedSizes,
    /// The advertised addresses that have never responded.
    unreachable: BTreeMap<Address, ViewError>,
    /// Whether members were left out because of [`NODE_LIMIT`].
    is_full: bool,
}

impl RoundPoller {
    pub(crate) fn new(settings: Arc<GossipSettings>, client: Arc<NodeClient>, cursor: Option<&Cursor>) -> Self {
        Self {
            tracker: ClusterTracker::new(settings, cursor),
            client,
            polled: Vec::new(),
            sizes: ReportedSizes::default(),
            unreachable: BTreeMap::new(),
            is_full: false,
        }
    }

    /// Returns the nodes to monitor.
    pub(crate) fn nodes(&self) -> Vec<Node> {
        self.tracker.members.targets(&self.tracker.settings)
    }

    /// Returns whether an address may receive credentials: it is configured, or has shown that it is the member.
    pub(crate) fn is_trusted(&self, name: &Name) -> bool {
        self.tracker.settings.lists(name) || self.polled.iter().any(|one| one.node.name == *name && one.is_trusted)
    }

    /// Returns the names of the nodes that must not receive credentials.
    pub(crate) fn untrusted(&self, nodes: &[Node]) -> Vec<Name> {
        nodes.iter().map(|node| &node.name).filter(|name| !self.is_trusted(name)).cloned().collect()
    }

    /// Polls all nodes. A node that this machine cannot poll counts as failed, and its error has the cause.
    pub(crate) async fn poll(&mut self, retry: Retry, calls: Calls) -> Round {
        let (at, steady) = (self.client.clock.system_time(), self.client.clock.steady_time());
        let responses = self.poll_known(retry, steady).await;
        self.finish(responses, retry, calls, (at, steady)).await
    }

    /// Like [`poll`](Self::poll), but returns `None` if the round would blame a node for a fault of this machine.
    pub(crate) async fn poll_for_alerts(&mut self, retry: Retry, calls: Calls) -> Option<Round> {
        let (at, steady) = (self.client.clock.system_time(), self.client.clock.steady_time());
        let responses = self.poll_known(retry, steady).await;
        let unpolled = self.polled.iter().filter(|polled| polled.is_unpolled).map(|polled| &polled.node);
        if !is_conclusive(&responses, &unpolled.collect::<Vec<_>>()) {
            return None;
        }
        Some(self.finish(responses, retry, calls, (at, steady)).await)
    }

    /// Completes a round that began at this system time and steady time.
    async fn finish(
        &mut self,
        mut responses: Vec<NodeGossip>,
        retry: Retry,
        calls: Calls,
        (at, steady): (DateTime<Utc>, DateTime<Utc>),
    ) -> Round {
        if self.tracker.settings.discover {
            self.discover(&mut responses, retry).await;
        }
        self.update_trust(&responses);
        self.update_need_for_credentials(&responses);
        let responders = responders(&self.polled, &responses);
        self.sizes.update(&self.client, &responders, &responses).await;
        let reported_size = self.sizes.largest();
        let needs_uptimes = reported_size.is_none() && self.tracker.needs_uptimes(&responses);
        let uptimes = if needs_uptimes { uptimes(&self.client, &responders).await } else { Vec::new() };
        let (unreachable, reported_sizes) = (self.unreachable.clone(), self.sizes.by_process());
        self.tracker
            .track(responses, &Observations { at, steady, reported_size, reported_sizes, uptimes, unreachable, calls })
    }

    /// Polls the nodes and the configured addresses. Only the failure of a node is a result.
    async fn poll_known(&mut self, retry: Retry, now: DateTime<Utc>) -> Vec<NodeGossip> {
        let nodes = self.nodes();
        let ClusterTracker { members, settings, screening, .. } = &self.tracker;
        let mut fallbacks = members.fallbacks(settings);
        fallbacks.retain(|node| !nodes.contains(node));
        let is_due =
            |node: &Node| (retry == Retry::All && settings.lists(&node.name)) || screening.foreign.contains(&node.name);
        let (due, fallbacks): (Vec<Node>, Vec<Node>) = fallbacks.into_iter().partition(is_due);
        if retry == Retry::All {
            self.disconnect_names();
        }
        self.polled.retain(|polled| nodes.contains(&polled.node));
        let mut responses = self.request(&[&nodes[..], &due].concat(), retry).await;
        let mut former = Vec::new();
        if !self.tracker.judge(&responses).has_known_voters {
            responses.extend(self.request(&fallbacks, retry).await);
            former = self.poll_former_voters(&responses, retry).await;
            responses.extend(former.iter().cloned());
        }
        self.tracker.screen(&mut responses, now);
        let former =
            responses.extract_if(.., |(name, _)| former.iter().any(|(other, _)| other == name)).collect::<Vec<_>>();
        let nodes = self.nodes();
        responses.retain(|(name, gossip)| gossip.is_ok() || nodes.iter().any(|node| node.name == *name));
        self.bridge(&mut responses, &former);
        responses
    }

    /// Closes the connections to the configured addresses that can move. An open one would stay with the former cluster.
    fn disconnect_names(&self) {
        for node in &self.tracker.settings.nodes {
            if node.address.host().parse::<IpAddr>().is_err() || self.tracker.members.get(&node.address).is_none() {
                self.client.disconnect(node);
            }
        }
    }

    /// Returns the known voters that still run at their advertised addresses, if only unknown ones have responded.
    async fn poll_former_voters(&mut self, responses: &[NodeGossip], retry: Retry) -> Vec<NodeGossip> {
        let verdict = self.tracker.judge(responses);
        if verdict.has_known_voters || (verdict.own.is_empty() && verdict.foreign.is_empty()) {
            return Vec::new();
        }
        let ClusterTracker { members, settings, .. } = &self.tracker;
        let mut nodes: Vec<Node> = members.voters().map(|voter| settings.discovered(voter.address.clone())).collect();
        nodes.retain(|node| responses.iter().all(|(name, _)| *name != node.name));
        let mut former = self.request(&nodes, retry).await;
        former.retain(|response| self.tracker.judge(std::slice::from_ref(response)).has_known_voters);
        former
    }

    /// Uses the responses of the `former` voters for the names that have moved. Otherwise a move would begin with an outage.
    fn bridge(&self, responses: &mut [NodeGossip], former: &[NodeGossip]) {
        for (name, response) in responses.iter_mut().filter(|(name, _)| self.tracker.screening.foreign.contains(name)) {
            let address = self.tracker.members.polled_at(name).map(|member| member.address.name());
            if let Some((_, gossip)) =
                former.iter().find(|(other, _)| address.as_ref().is_none_or(|address| address == other))
            {
                response.clone_from(gossip);
            }
        }
    }

    async fn request(&mut self, nodes: &[Node], retry: Retry) -> Vec<NodeGossip> {
        for node in nodes {
            if self.polled.iter().all(|polled| polled.node != *node) {
                let mut polled = PolledNode::new(node.clone());
                polled.is_trusted = self.tracker.settings.lists(&node.name);
                self.polled.push(polled);
            }
        }
        // If the gossip needs credentials, only the certificate can show that an address belongs to the cluster.
        let needs_credentials = self.tracker.needs_credentials || self.has_protected_node();
        let client = &*self.client;
        let mut requests = Vec::new();
        for polled in self.polled.iter_mut().filter(|polled| nodes.contains(&polled.node)) {
            polled.trusts_certificate = needs_credentials && self.tracker.settings.discover;
            requests.push(async move {
                let result = match &polled.timeout {
                    Some(error) if retry == Retry::None => Err(error.clone()),
                    _ => polled.poll(client).await,
                };
                (polled.node.name.clone(), result)
            });
        }
        join_all(requests).await
    }

    fn has_protected_node(&self) -> bool {
        self.polled.iter().any(|polled| polled.requires_credentials)
    }

    fn update_need_for_credentials(&mut self, responses: &[NodeGossip]) {
        if successes(responses).next().is_some() {
            self.tracker.needs_credentials = self.has_protected_node();
        }
    }

    /// Adds the responses of the live members that are not polled yet, at their advertised addresses.
    async fn discover(&mut self, responses: &mut Vec<NodeGossip>, retry: Retry) {
        let mut candidates = self.candidates(responses);
        self.unreachable.retain(|address, _| self.tracker.members.get(address).is_some());
        let is_slow = |error: &ViewError| retry != Retry::All && error.kind == ViewErrorKind::TimedOut;
        candidates.retain(|member| !self.unreachable.get(&member.client).is_some_and(is_slow));
        self.limit(&mut candidates);
        let settings = Arc::clone(&self.tracker.settings);
        let nodes: Vec<Node> = candidates.iter().map(|member| settings.discovered(member.client.clone())).collect();
        for (name, result) in self.request(&nodes, retry).await {
            let Some((member, node)) = candidates.iter().zip(&nodes).find(|(_, node)| node.name == name) else {
                continue;
            };
            match result.and_then(|gossip| self.verify(gossip, member)) {
                Ok(gossip) => {
                    tracing::info!(cluster = %settings.cluster, node = %name, "discovered a node by gossip");
                    if self.client.withholds_credentials(node) {
                        tracing::warn!(cluster = %settings.cluster, node = %name,
                            "not sending credentials to this node over plain HTTP");
                    }
                    self.unreachable.remove(&member.client);
                    responses.push((name, Ok(gossip)));
                }
                Err(_) if self.polled.iter().any(|polled| polled.node == *node && polled.is_unpolled) => {}
                Err(error) => drop(self.unreachable.insert(member.client.clone(), error)),
            }
        }
    }

    /// Returns the live members whose advertised address is worth a request.
    fn candidates(&self, responses: &[NodeGossip]) -> Vec<GossipMember> {
        let ClusterTracker { settings, members, .. } = &self.tracker;
        let mut candidates: Vec<GossipMember> = Vec::new();
        for gossip in successes(responses).filter(|gossip| gossip.members.len() > 1) {
            for member in gossip.members.iter().filter(|member| member.alive && member.client.port() > 0) {
                let address = &member.client;
                let is_repeated = responses.iter().any(|(name, _)| *name == address.name())
                    || candidates.iter().any(|other| other.client == *address);
                if is_repeated || gossip.members.iter().filter(|other| other.client == *address).count() > 1 {
                    continue;
                }
                let is_alias = |(name, gossip): &&NodeGossip| {
                    members.standby(name).is_none() && gossip.iter().any(|one| one.server.as_ref() == Some(address))
                };
                let is_candidate = match responses.iter().find(is_alias) {
                    // The only configured address may lead to any node, so its node is tried once at its own address.
                    Some((alias, _)) => {
                        settings.nodes.len() == 1
                            && !settings.named.contains(alias)
                            && !self.unreachable.contains_key(address)
                    }
                    None => members.get(address).is_none_or(|known| known.polled_as.is_none()),
                };
                candidates.extend(is_candidate.then(|| member.clone()));
            }
        }
        candidates
    }

    fn limit(&mut self, candidates: &mut Vec<GossipMember>) {
        let room = NODE_LIMIT.saturating_sub(self.polled.len());
        if !self.is_full
            && let Some(member) = candidates.get(room)
        {
            tracing::warn!(cluster = %self.tracker.settings.cluster, node = %member.client,
                "the cluster has more than {NODE_LIMIT} nodes; this node and further ones are not polled");
        }
        self.is_full = candidates.len() > room;
        candidates.truncate(room);
    }

    /// Checks that a response comes from the process that the gossip lists at this address.
    fn verify(&self, mut gossip: Gossip, member: &GossipMember) -> Result<Gossip, ViewError> {
        merge_superseded(&mut gossip, &self.tracker.members);
        if gossip.own_member().is_some_and(|own| own.instance == member.instance) {
            return Ok(gossip);
        }
        Err(ViewError { kind: ViewErrorKind::ForeignCluster, message: "another server has this address".to_owned() })
    }

    /// Once a member has died, another server can get its address.
    fn update_trust(&mut self, responses: &[NodeGossip]) {
        for polled in self.polled.iter_mut().filter(|polled| !self.tracker.settings.lists(&polled.node.name)) {
            let peers = responses.iter().filter(|(name, _)| *name != polled.node.name).flat_map(|(_, gossip)| gossip);
            let mut entries = peers.flat_map(|gossip| &gossip.members);
            let is_alive = entries.any(|member| member.alive && member.client == polled.node.address);
            polled.is_trusted = match responses.iter().find(|(name, _)| *name == polled.node.name) {
                // The screening cannot assign a node that has neither peers nor a leader.
                Some((_, Ok(gossip))) => is_alive || gossip.members.len() > 1 || gossip.follows_leader(),
                Some((_, Err(error))) => polled.is_trusted && is_alive && error.kind != ViewErrorKind::ForeignCluster,
                None => false,
            };
        }
    }
}

/// Returns one trusted address for each process that has responded, with its own entry.
fn responders<'a>(polled: &'a [PolledNode], responses: &'a [NodeGossip]) -> Vec<(&'a Node, &'a GossipMember)> {
    let mut responders: Vec<(&Node, &GossipMember)> = Vec::new();
    for (name, gossip) in responses {
        let node = polled.iter().find(|polled| polled.is_trusted && polled.node.name == *name);
        let own = gossip.as_ref().ok().and_then(|gossip| gossip.own_member().or(gossip.members.first()));
        responders.extend(node.map(|polled| &polled.node).zip(own));
    }
    // Any other address than the member's own may lead to another node next time.
    responders.sort_by_key(|(node, own)| (&own.instance, node.address != own.client));
    responders.dedup_by_key(|(_, own)| &own.instance);
    responders
}

async fn uptimes(client: &NodeClient, responders: &[(&Node, &GossipMember)]) -> Vec<f64> {
    let mut requests = Vec::new();
    for (node, _) in responders.iter().filter(|(_, own)| !own.read_only) {
        requests.push(scrape_once(client, node));
    }
    let uptime = |scrape: crate::metrics::Scrape| {
        Some(scrape.samples.iter().find(|sample| &*sample.name == "kurrentdb.proc_up_time_seconds")?.value())
    };
    join_all(requests).await.into_iter().flatten().filter_map(uptime).collect()
}
