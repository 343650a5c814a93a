//! Finds the nodes that cannot be read, and the figures that detectors need but the nodes do not report. Also reviews
//! the setup of the cluster.

mod info;
mod releases;
mod review;

use std::sync::Arc;

use futures::future::join_all;
use tidegate_detect::internal::SetupWarning;
use tidegate_event::{ClusterState, NodeState, Resource, ViewErrorKind};
use tidegate_source::Inspection;

use self::info::Info;
pub(crate) use self::review::review_gossip;
use self::review::{Responses, review};
use crate::gossip::{PolledNode, Retry, Round};
use crate::latest::Calls;
use crate::latest::Latest;
use crate::metrics_polling::MetricsPoller;
use crate::node::Node;
use crate::node_client::NodeClient;
use crate::source::Inner;
use crate::supplies;

/// Runs one gossip round, and requests the metrics and `/info` of each node.
pub(crate) async fn inspect(inner: &Arc<Inner>) -> (Inspection, ClusterState) {
    let mut poller = inner.round_poller();
    let round = poller.poll(Retry::All, Calls::default()).await;
    let nodes: Arc<[Node]> = if inner.polls_gossip { poller.nodes() } else { inner.gossip.nodes.clone() }.into();
    let latest = Arc::new(Latest::default());
    latest.lock().state = Arc::new(round.state.clone());
    latest.lock().untrusted = poller.untrusted(&nodes);
    let probe = Probe { inner, round: &round, nodes: &nodes, latest: &latest };
    let mut inspection = Inspection::default();
    let mut all = Vec::new();
    for (responses, result) in join_all(nodes.iter().map(|node| probe.inspect(node))).await {
        let resource = inner.cluster.clone().with_node(responses.node.clone());
        match result {
            Ok(missing) => inspection.notes.extend(missing.iter().map(|missing| format!("{missing} ({resource})"))),
            Err(failure) => inspection.failures.push(format!("{failure} ({resource})")),
        }
        all.push(responses);
    }
    if inner.polls_gossip {
        inspection.failures.extend(unread_members(&inner.cluster, &round.state));
    }
    #[cfg(feature = "consumers")]
    if let Some(mut lag) =
        crate::lag::LagPoller::new(inner, &latest, crate::cursor::Parts::of(inner.memory.as_ref()).scans())
    {
        lag.nodes = Arc::clone(&nodes);
        lag.probe(&mut inspection).await;
    }
    inspection.advice = review(&round, &all);
    (inspection, round.state)
}

/// Describes the members that are down or unreachable, and have no polled address.
fn unread_members(cluster: &Resource, state: &ClusterState) -> Vec<String> {
    let describe = |node: &NodeState| format!("the node is down ({})", cluster.clone().with_node(node.name.clone()));
    let down = state.nodes.iter().filter(|node| node.is_down() && !node.is_polled()).map(describe);
    let unreachable = SetupWarning::Discovery.details(cluster, state);
    down.chain(unreachable.map(|warning| format!("{}. {} {}", warning.summary, warning.cause, warning.remedy)))
        .collect()
}

struct Probe<'a> {
    inner: &'a Inner,
    round: &'a Round,
    nodes: &'a Arc<[Node]>,
    latest: &'a Arc<Latest>,
}

impl Probe<'_> {
    async fn inspect(&self, node: &Node) -> (Responses, Result<Vec<String>, String>) {
        let mut gossip = self.round.responses.iter().find(|(name, _)| *name == node.name).map(|(_, one)| one.clone());
        let failure = gossip.as_ref().and_then(|gossip| gossip.as_ref().err()).map(|error| error.kind);
        let info = match failure {
            Some(ViewErrorKind::TimedOut | ViewErrorKind::ForeignCluster) => None,
            _ => Info::request(&self.inner.client, node).await,
        };
        let mut client = Arc::clone(&self.inner.client);
        if info.as_ref().is_some_and(|info| info.uses_oauth) {
            Arc::make_mut(&mut client).uses_oauth = true;
            // The first error names the wrong cause.
            if failure == Some(ViewErrorKind::Unauthorized) && self.inner.gossip.lists(&node.name) {
                gossip = Some(PolledNode::new(node.clone()).poll(&client).await);
            }
        }
        let result = match &gossip {
            Some(Err(error)) if self.inner.polls_gossip => Err(format!("cannot read /gossip: {error}")),
            _ => self.measure(node, client).await,
        };
        (Responses { node: node.name.clone(), gossip: gossip.and_then(Result::ok), info }, result)
    }

    async fn measure(&self, node: &Node, client: Arc<NodeClient>) -> Result<Vec<String>, String> {
        let Some(settings) = &self.inner.metrics else { return Ok(Vec::new()) };
        let at = client.clock.system_time();
        let mut poller = MetricsPoller::new(settings, node.clone(), client, Arc::clone(self.latest), 0.0);
        poller.nodes = Arc::clone(self.nodes);
        match Box::pin(poller.measure(at)).await {
            Ok((_, supplies)) => Ok(supplies::notes(&supplies)),
            Err(reason) => Err(format!("cannot read /metrics: {reason}")),
        }
    }
}
