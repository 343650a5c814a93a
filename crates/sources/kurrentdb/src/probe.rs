//! Finds the nodes that cannot be read, and the figures that detectors need but the nodes do not report. Also reviews
//! the setup of the cluster.

mod info;
mod releases;
mod review;

use std::sync::Arc;

use futures::future::{join, join_all};
use tidegate_event::{ViewError, ViewErrorKind};
use tidegate_source::Inspection;

use self::info::Info;
pub(crate) use self::review::review_gossip;
use self::review::{Responses, review};
use crate::gossip::{Gossip, PolledNode};
use crate::last_gossip::LastGossip;
use crate::metrics_polling::MetricsPoller;
use crate::node::Node;
use crate::source::Inner;
use crate::supplies;

/// Requests the gossip, the metrics and `/info` of each configured node once.
pub(crate) async fn inspect(inner: &Inner) -> Inspection {
    let results = join_all(inner.nodes.iter().map(|node| inspect_node(inner, node))).await;
    let mut inspection = Inspection::default();
    let mut nodes = Vec::new();
    for (responses, result) in results {
        let resource = inner.cluster.clone().with_node(responses.node.clone());
        match result {
            Ok(missing) => inspection.notes.extend(missing.iter().map(|missing| format!("{missing} ({resource})"))),
            Err(failure) => inspection.failures.push(format!("{failure} ({resource})")),
        }
        nodes.push(responses);
    }
    inspection.advice = review(&inner.cluster, &nodes);
    inspection
}

async fn inspect_node(inner: &Inner, node: &Node) -> (Responses, Result<Vec<String>, String>) {
    let mut polled = PolledNode::new(node.clone());
    let (mut gossip, info) = join(polled.poll(&inner.client), Info::request(&inner.client, node)).await;
    let mut inner = inner.clone();
    if info.as_ref().is_some_and(|info| info.uses_oauth) {
        Arc::make_mut(&mut inner.client).uses_oauth = true;
        // The first error names the wrong cause. Waiting for `/info` instead would double the time for a hung node.
        if matches!(gossip, Err(ViewError { kind: ViewErrorKind::Unauthorized, .. })) {
            gossip = polled.poll(&inner.client).await;
        }
    }
    let result = check_node(&inner, node, gossip.as_ref()).await;
    (Responses { node: node.name.clone(), gossip: gossip.ok(), info }, result)
}

async fn check_node(inner: &Inner, node: &Node, gossip: Result<&Gossip, &ViewError>) -> Result<Vec<String>, String> {
    let last_gossip = Arc::new(LastGossip::default());
    match gossip {
        Ok(gossip) => {
            if let Some(version) = gossip.own_version() {
                last_gossip.set_version(node.name.clone(), version.into());
            }
        }
        Err(error) if inner.gossip.is_some() => return Err(format!("cannot read /gossip: {error}")),
        Err(_) => {}
    }
    let Some(settings) = &inner.metrics else { return Ok(Vec::new()) };
    let mut poller = MetricsPoller::new(settings, node.clone(), Arc::clone(&inner.client), last_gossip, 0.0);
    poller.nodes = inner.nodes.as_slice().into();
    match Box::pin(poller.measure(inner.client.clock.system_time())).await {
        Ok((_, supplies)) => Ok(supplies::notes(&supplies)),
        Err(reason) => Err(format!("cannot read /metrics: {reason}")),
    }
}
