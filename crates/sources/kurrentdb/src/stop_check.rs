//! Checks whether a node may stop. This module runs a few gossip rounds, and `rules` judges their states.

mod rules;
mod subscriptions;

use std::time::Duration;

use futures::future::{OptionFuture, join3};
use tidegate_event::{ClusterState, NodeState, Presence};
use tokio::time::sleep;

use self::subscriptions::Exposed;
use crate::gossip::{Retry, RoundPoller};
use crate::latest::Calls;
use crate::metrics_polling::scrape_once;
use crate::node::Node;
use crate::source::Inner;

/// The rounds between the first and the last one. A node renews its entry in the gossip every 2 s.
const FURTHER_ROUNDS: usize = 2;
const INTERVAL: Duration = Duration::from_secs(2);

/// The result of [`KurrentDb::ok_to_stop`](crate::KurrentDb::ok_to_stop).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StopCheck {
    /// The sentences on why the node must keep running. Empty if it may stop.
    pub reasons: Vec<String>,
    /// Further sentences, such as that the node is the leader.
    pub notes: Vec<String>,
    /// Whether waiting cannot help: the name is that of no member, the cluster is too small, or the node may have
    /// the last copy of lost events.
    pub is_final: bool,
    /// The number of voting nodes that the result assumes, if the size is neither configured nor readable.
    pub assumed_size: Option<usize>,
    /// Whether one of the reasons is that persistent subscriptions can skip their waiting messages.
    pub can_skip_messages: bool,
    /// Whether one of the reasons is that the persistent subscriptions of the leader cannot be read.
    pub lacks_subscriptions: bool,
    /// The subscriptions that have such messages.
    #[doc(hidden)]
    pub exposed_groups: Vec<String>,
}

impl StopCheck {
    /// Returns whether the node may stop.
    pub fn is_ok(&self) -> bool {
        self.reasons.is_empty()
    }
}

pub(crate) async fn run(inner: &Inner, name: &str, checks_subscriptions: bool) -> StopCheck {
    let mut poller = inner.round_poller();
    let first = poller.poll(Retry::All, Calls::default()).await.state;
    if !first.nodes.iter().any(NodeState::is_alive) {
        return rules::judge(name, &first, &[]);
    }
    let found = rules::find(name, &first).ok();
    let is_leader = found.as_ref().zip(first.leader()).is_some_and(|(node, leader)| node.member == leader.member);
    let target = found.filter(|node| node.presence == Presence::Up && poller.is_trusted(&node.name));
    let target = target.and_then(|target| poller.nodes().into_iter().find(|node| node.name == target.name));
    let groups = (is_leader && checks_subscriptions).then(|| Exposed::find(&inner.client, target.as_ref()));
    let groups = OptionFuture::from(groups);
    let (mut later, scavenge, exposed) =
        join3(further_rounds(inner, &mut poller), scavenge_note(inner, target.as_ref()), groups).await;
    // The last round follows the groups, which can take long to read.
    later.push(poller.poll(Retry::None, Calls::default()).await.state);
    let mut check = rules::judge(name, &first, &later);
    check.notes.extend(scavenge);
    if let Some(exposed) = exposed {
        let sentences = exposed.sentences();
        // A single node can never stop, but its operator may restart its groups.
        check.can_skip_messages = !sentences.is_empty() && !check.is_final;
        check.lacks_subscriptions = exposed.failure.is_some() && !check.is_final;
        check.exposed_groups = exposed.names();
        if check.is_final { &mut check.notes } else { &mut check.reasons }
            .extend(sentences.into_iter().chain(exposed.failure));
    }
    check
}

/// Runs the rounds between the first and the last one, and waits until that is due.
async fn further_rounds(inner: &Inner, poller: &mut RoundPoller) -> Vec<ClusterState> {
    let mut states = Vec::new();
    for _ in 0..FURTHER_ROUNDS {
        pause(inner).await;
        // After another timeout, the other responses would be out of date.
        states.push(poller.poll(Retry::None, Calls::default()).await.state);
    }
    pause(inner).await;
    states
}

async fn pause(inner: &Inner) {
    sleep(INTERVAL.div_f64(inner.client.pace)).await;
}

async fn scavenge_note(inner: &Inner, node: Option<&Node>) -> Option<String> {
    let node = node?;
    let scrape = scrape_once(&inner.client, node).await?;
    let is_running = scrape.statuses.iter().any(|status| &*status.name == "Scavenge" && &*status.status != "Idle");
    is_running.then(|| format!("Node {} is running a scavenge, which would be interrupted.", node.name))
}
