//! Finds deleted persistent subscriptions by the leader's list.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;
use tidegate_event::Sample;

use crate::consumers::Consumers;
use crate::list::{Key, Names, Origin};
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient};

pub(crate) const SUBSCRIPTIONS: Endpoint = Endpoint {
    path: "/subscriptions",
    accept: "application/json",
    timeout: Duration::from_secs(5),
    // Thousands of subscriptions.
    limit: 8 << 20,
    not_found: "persistent subscriptions are disabled on the node",
};

const NAMES: Names = Names {
    entry: "kurrentdb.persistent_sub_listed",
    count: "kurrentdb.persistent_sub_count",
    metrics: "kurrentdb.persistent_sub_",
    labels: &["event_stream_id", "group_name"],
};

/// The persistent subscriptions of a leader.
pub(crate) struct Subscriptions {
    consumers: Consumers,
    last: BTreeMap<Key, Subscription>,
}

/// The values that show whether a subscription may have an issue.
#[derive(Default)]
struct Subscription {
    parked: f64,
    in_flight: f64,
    connections: Option<f64>,
    delivered: f64,
    /// The checkpoint in a stream. That of `$all` does not show what was delivered.
    checkpoint: Option<f64>,
    end: f64,
    /// Whether events wait, and none was delivered since they arrived.
    is_waiting: bool,
}

impl Subscriptions {
    pub(crate) fn new() -> Self {
        Self { consumers: Consumers::new(&NAMES), last: BTreeMap::new() }
    }

    /// Removes the samples of deleted subscriptions, and adds the list if it has changed.
    ///
    /// The list is requested at first, when a series disappears, and while a subscription shows a problem.
    pub(crate) async fn complete(
        &mut self,
        samples: &mut Vec<Sample>,
        client: &NodeClient,
        node: &Node,
        origin: Origin<'_>,
    ) {
        let is_due = self.consumers.observe(samples);
        self.measure(samples);
        let has_problem = self.last.iter().any(|(key, one)| one.has_problem() && !self.consumers.is_deleted(key));
        if is_due || has_problem {
            match client.get_json(node, &SUBSCRIPTIONS).await.as_ref().and_then(read) {
                Some(keys) => samples.extend(self.consumers.set_list(keys, &[], origin)),
                None => self.consumers.retry_later(),
            }
        }
        self.consumers.remove_deleted(samples);
    }

    fn measure(&mut self, samples: &[Sample]) {
        let mut current: BTreeMap<Key, Subscription> = BTreeMap::new();
        for sample in samples {
            if let Some(key) = NAMES.key(sample) {
                current.entry(key).or_default().add(sample);
            }
        }
        for (key, subscription) in &mut current {
            subscription.is_waiting = self.last.get(key).is_some_and(|last| subscription.waits_since(last));
        }
        self.last = current;
    }
}

impl Subscription {
    fn add(&mut self, sample: &Sample) {
        let value = sample.value();
        match sample.name.strip_prefix(NAMES.metrics).unwrap_or_default() {
            "parked_messages" => self.parked = value,
            "in_flight_messages" => self.in_flight = value,
            "connections" => self.connections = Some(value),
            "items_processed" => self.delivered = value,
            "checkpointed_event_number" => self.checkpoint = Some(value),
            "last_known_event_number" | "last_known_event_commit_position" => self.end = value,
            _ => {}
        }
    }

    fn waits_since(&self, last: &Self) -> bool {
        let is_behind = self.end > self.checkpoint.unwrap_or(0.0);
        let is_abandoned = self.connections == Some(0.0) && is_behind;
        let has_work = last.is_waiting || self.end > last.end || self.in_flight > 0.0 || is_abandoned;
        has_work && self.delivered <= last.delivered
    }

    fn has_problem(&self) -> bool {
        self.parked > 0.0 || self.is_waiting
    }
}

/// Returns the subscriptions in a response; `None` if one of them cannot be read.
fn read(list: &Value) -> Option<BTreeSet<Key>> {
    let key = |one: &Value| Some(vec![one["eventStreamId"].as_str()?.into(), one["groupName"].as_str()?.into()]);
    list.as_array()?.iter().map(key).collect()
}
