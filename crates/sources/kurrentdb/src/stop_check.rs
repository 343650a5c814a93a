//! Checks whether a node may stop. This module sends the requests, and `rules` judges the responses.

mod rules;

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::{join, join_all};
use tokio::time::sleep;

use self::rules::{Round, Setup};
use crate::address::Address;
use crate::gossip::{NODE_LIMIT, PolledNode};
use crate::metrics::{Reader, ReaderOptions, Scrape};
use crate::metrics_polling::METRICS;
use crate::node::Node;
use crate::node_client::{Endpoint, INFO};
use crate::source::Inner;

/// The rounds after the first one. A node renews its entry in the gossip every 2 s.
const FURTHER_ROUNDS: usize = 3;
const INTERVAL: Duration = Duration::from_secs(2);
/// The settings of a node. Only the groups `$ops` and `$admins` may read them.
const OPTIONS: Endpoint = Endpoint { path: "/info/options", limit: 1 << 20, ..INFO };

/// The result of [`KurrentDb::ok_to_stop`](crate::KurrentDb::ok_to_stop).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StopCheck {
    /// The sentences on why the node must keep running. Empty if it may stop.
    pub reasons: Vec<String>,
    /// Further sentences, such as that the node is the leader.
    pub notes: Vec<String>,
    /// Whether waiting cannot help: the name is that of no member, or the cluster is too small.
    pub is_final: bool,
}

impl StopCheck {
    /// Returns whether the node may stop.
    pub fn is_ok(&self) -> bool {
        self.reasons.is_empty()
    }
}

pub(crate) async fn run(inner: &Inner, node: &str) -> StopCheck {
    let first = first_round(inner).await;
    let nodes = first.responding();
    let (later, setup) = join(further_rounds(inner, &nodes), setup(inner, &nodes)).await;
    rules::judge(node, &first, &later, &setup)
}

/// Returns the nodes that respond, and the number of voting nodes.
pub(crate) async fn members(inner: &Inner) -> Option<(Vec<Node>, u32)> {
    let round = first_round(inner).await;
    let nodes = round.responding();
    let size = rules::size(&round, &setup(inner, &nodes).await)?;
    (!nodes.is_empty()).then_some((nodes.into_values().collect(), size.try_into().ok()?))
}

/// Polls the configured nodes, and with `discover` the other live members.
async fn first_round(inner: &Inner) -> Round {
    let mut round = poll(inner, inner.nodes.iter()).await;
    if inner.gossip.as_ref().is_some_and(|settings| settings.discover) {
        let is_plain = inner.nodes.first().is_some_and(|node| node.is_plain);
        let others = round.unpolled().into_iter().take(NODE_LIMIT);
        let others: Vec<Node> = others.map(|address| Node::new(address, is_plain)).collect();
        round.responses.extend(poll(inner, others.iter()).await.responses);
    }
    round
}

async fn further_rounds(inner: &Inner, nodes: &BTreeMap<Address, Node>) -> Vec<Round> {
    let mut rounds = Vec::new();
    while !nodes.is_empty() && rounds.len() < FURTHER_ROUNDS {
        sleep(INTERVAL.div_f64(inner.client.pace)).await;
        rounds.push(poll(inner, nodes.values()).await);
    }
    rounds
}

async fn poll(inner: &Inner, nodes: impl Iterator<Item = &Node>) -> Round {
    let mut requests = Vec::new();
    for node in nodes {
        requests.push(async { (node.clone(), PolledNode::new(node.clone()).poll(&inner.client).await) });
    }
    Round { responses: join_all(requests).await }
}

async fn setup(inner: &Inner, nodes: &BTreeMap<Address, Node>) -> Setup {
    let sizes = join_all(nodes.values().map(|node| cluster_size(inner, node)));
    let scrapes = join_all(nodes.values().map(|node| scrape(inner, node)));
    let (sizes, scrapes) = join(sizes, scrapes).await;
    let expected = inner.gossip.as_ref().and_then(|settings| settings.expected_voters).map(|voters| voters as usize);
    let mut setup = Setup {
        size: sizes.into_iter().flatten().chain(expected).max(),
        configured: inner.nodes.len(),
        ..Setup::default()
    };
    for (address, scrape) in nodes.keys().zip(scrapes) {
        let Some(scrape) = scrape else { continue };
        let uptime = scrape.samples.iter().find(|sample| &*sample.name == "kurrentdb.proc_up_time_seconds");
        setup.uptimes.extend(uptime.map(|sample| (address.clone(), sample.value())));
        if scrape.statuses.iter().any(|status| &*status.name == "Scavenge" && &*status.status != "Idle") {
            setup.scavenging.push(address.clone());
        }
    }
    setup
}

async fn cluster_size(inner: &Inner, node: &Node) -> Option<usize> {
    let options = inner.client.get_json(node, &OPTIONS).await.ok()?;
    let option = options.as_array()?.iter().find(|option| option["name"] == "ClusterSize")?;
    option["value"].as_str()?.parse().ok()
}

async fn scrape(inner: &Inner, node: &Node) -> Option<Scrape> {
    // It must not outlast the rounds, which would then be out of date.
    let endpoint = Endpoint { timeout: INFO.timeout, ..METRICS };
    let response =
        inner.client.get(node, &endpoint, true).await.ok().filter(|response| response.status.is_success())?;
    let mut reader = Reader::new(ReaderOptions::new(inner.cluster.clone()));
    reader.read(&response.body, &response.content_type, inner.client.clock.system_time()).ok()
}
