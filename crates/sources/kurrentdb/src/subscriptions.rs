//! Completes the metrics of persistent subscriptions by the leader's list, which shows deleted and faulted ones.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::future::join_all;
use http::StatusCode;
use serde_json::Value;
use tidegate_detect::internal::MIN_CHECKPOINT;
use tidegate_event::Sample;
use tidegate_event::internal::{Request, Shortage};

use crate::consumers::Consumers;
use crate::list::{Key, Names, Origin};
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient, UNKNOWN_FORMAT};
use crate::supplies::{self, Supplies};

mod details;

pub(crate) const SUBSCRIPTIONS: Endpoint = Endpoint {
    path: Request::Subscriptions.path(),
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

/// For this number of seconds after it has loaded the subscriptions, a leader may still report 0 parked messages.
const LOADING: f64 = 60.0;
/// The number of subscriptions whose details are read in one scrape.
const DETAILS_PER_SCRAPE: usize = 16;
/// The number of scrapes between two requests for the details of a subscription.
const DETAILS_INTERVAL: u32 = 4;
/// The backlog below which the last known event is the end of the stream. By default, the server reads 500 events ahead.
const READ_AHEAD: f64 = 200.0;

/// The persistent subscriptions of a leader.
pub(crate) struct Subscriptions {
    consumers: Consumers,
    last: BTreeMap<Key, Subscription>,
    /// The subscriptions that had read nothing of their stream in the last list.
    unread: BTreeSet<Key>,
    /// When the leader last began to load the subscriptions.
    loaded_at: Option<DateTime<Utc>>,
    /// Whether the last scrape has shown a new event in a stream of a client.
    pub(crate) has_new_events: bool,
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
    /// The checkpoint in a stream or in `$all`.
    position: f64,
    /// The number of scrapes with work and without a checkpoint, since the details were last read.
    stuck_for: u32,
    has_details: bool,
}

impl Subscriptions {
    pub(crate) fn new() -> Self {
        Self {
            consumers: Consumers::new(&NAMES, "the cluster has no persistent subscriptions"),
            last: BTreeMap::new(),
            unread: BTreeSet::new(),
            loaded_at: None,
            has_new_events: false,
        }
    }

    /// Notes that the node may have become the leader just before `at`.
    pub(crate) fn start_loading(&mut self, at: DateTime<Utc>) {
        self.loaded_at = Some(at);
    }

    /// Removes the samples of deleted subscriptions, and adds the list if it has changed.
    ///
    /// The list is requested at first, every 10 minutes, when a series disappears, and while a subscription shows a problem.
    pub(crate) async fn complete(
        &mut self,
        samples: &mut Vec<Sample>,
        client: &NodeClient,
        node: &Node,
        origin: Origin<'_>,
        pace: f64,
    ) {
        let is_due = self.consumers.observe(samples);
        self.measure(samples, origin.at);
        let has_problem = self.last.iter().any(|(key, one)| one.has_problem() && !self.consumers.is_deleted(key));
        if is_due || has_problem || !self.unread.is_empty() {
            match client.get(node, &SUBSCRIPTIONS, true).await.map_err(|error| error.to_string()) {
                // With subscriptions in the metrics, a proxy blocks the path.
                Ok(response) if response.status == StatusCode::NOT_FOUND && !self.consumers.has_series() => {
                    self.consumers
                        .retry_later(Shortage::NotApplicable.because("the leader has no list of subscriptions", ""));
                }
                response => {
                    let list = response.and_then(|response| client.read_json(node, &SUBSCRIPTIONS, &response));
                    samples.extend(self.read_list(&list, origin));
                }
            }
        }
        samples.extend(self.read_details(client, node, origin).await);
        self.consumers.remove_deleted(samples);
        if self.loaded_at.is_some_and(|at| (origin.at - at).as_seconds_f64().abs() * pace < LOADING) {
            samples
                .retain(|sample| &*sample.name != "kurrentdb.persistent_sub_parked_messages" || sample.value() > 0.0);
        }
    }

    /// Reads the details of the subscriptions with the oldest checkpoints.
    async fn read_details(&mut self, client: &NodeClient, node: &Node, origin: Origin<'_>) -> Vec<Sample> {
        let mut due: Vec<_> =
            self.last.iter_mut().filter(|(key, one)| one.needs_details() && !self.consumers.is_deleted(key)).collect();
        due.sort_by_key(|(_, one)| Reverse(one.stuck_for));
        let mut requests = Vec::new();
        for (key, subscription) in due.into_iter().take(DETAILS_PER_SCRAPE) {
            subscription.stuck_for = 0;
            subscription.has_details = true;
            requests.push(details::request(key, client, node, origin));
        }
        join_all(requests).await.into_iter().flatten().flatten().collect()
    }

    pub(crate) fn add_supplies(&self, supplies: &mut Supplies) {
        supplies::add_list(supplies, Request::Subscriptions, &self.consumers.supply);
    }

    /// Returns the samples of the subscriptions that have read nothing, and the list if it has changed.
    fn read_list(&mut self, list: &Result<Value, String>, origin: Origin<'_>) -> Vec<Sample> {
        let list = match list.as_ref().map_err(String::as_str).and_then(|list| read(list).ok_or(UNKNOWN_FORMAT)) {
            Ok(list) => list,
            Err(reason) => {
                self.consumers.retry_later(supplies::of_failed_request(SUBSCRIPTIONS.path, reason));
                return Vec::new();
            }
        };
        self.unread = list.iter().filter(|(_, one)| is_unread(one)).map(|(key, _)| key.clone()).collect();
        let sample = |key| origin.gauge("kurrentdb.persistent_sub_unread", &NAMES.labels_of(key), 1.0);
        let unread = self.unread.iter().filter_map(sample);
        unread.chain(self.consumers.set_list(list.into_keys().collect(), &[], origin)).collect()
    }

    fn measure(&mut self, samples: &[Sample], at: DateTime<Utc>) {
        let mut current: BTreeMap<Key, Subscription> = BTreeMap::new();
        for sample in samples {
            if let Some(key) = NAMES.key(sample) {
                current.entry(key).or_default().add(sample);
            }
        }
        self.has_new_events = false;
        for (key, subscription) in &mut current {
            let Some(last) = self.last.get(key) else { continue };
            subscription.follow(last);
            let was_at_end = last.end > 0.0 && last.end - last.position < READ_AHEAD;
            self.has_new_events |= was_at_end && subscription.end > last.end && !key.0.starts_with('$');
        }
        // The counters start again when the leader restarts its subscriptions.
        let has_fallen =
            |(key, one): (&Key, &Subscription)| self.last.get(key).is_some_and(|last| one.delivered < last.delivered);
        if current.iter().any(has_fallen) {
            self.start_loading(at);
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
            "checkpointed_event_number" => {
                self.checkpoint = Some(value);
                self.position = value;
            }
            "checkpointed_event_commit_position" => self.position = value,
            "last_known_event_number" | "last_known_event_commit_position" => self.end = value,
            _ => {}
        }
    }

    fn follow(&mut self, last: &Self) {
        self.is_waiting = self.waits_since(last);
        let has_work = self.is_waiting
            || self.in_flight > 0.0
            || self.checkpoint.is_some_and(|checkpoint| self.end - checkpoint >= MIN_CHECKPOINT);
        if has_work && self.position <= last.position {
            self.stuck_for = last.stuck_for.saturating_add(1);
            self.has_details = last.has_details;
        }
    }

    fn needs_details(&self) -> bool {
        self.stuck_for >= if self.has_details { DETAILS_INTERVAL } else { 2 }
    }

    fn waits_since(&self, last: &Self) -> bool {
        let is_behind = self.end > self.checkpoint.unwrap_or(0.0);
        let is_abandoned = self.connections == Some(0.0) && is_behind;
        let has_backlog =
            self.delivered == 0.0 && self.checkpoint.is_some_and(|checkpoint| self.end - checkpoint >= MIN_CHECKPOINT);
        let has_work = last.is_waiting || self.end > last.end || self.in_flight > 0.0 || is_abandoned || has_backlog;
        has_work && self.delivered <= last.delivered
    }

    fn has_problem(&self) -> bool {
        self.parked > 0.0 || self.is_waiting
    }
}

/// Returns the subscriptions in a response; `None` if one of them cannot be read.
fn read(list: &Value) -> Option<BTreeMap<Key, &Value>> {
    let key = |one: &Value| Some((one["eventStreamId"].as_str()?.into(), Some(one["groupName"].as_str()?.into())));
    list.as_array()?.iter().map(|one| Some((key(one)?, one))).collect()
}

/// Returns whether a subscription waits for the first read of its stream. A faulted one does that for ever. One to `$all` can
/// search for a long time until an event matches its filter.
fn is_unread(subscription: &Value) -> bool {
    let is_reading = subscription["status"].as_str().is_some_and(|status| status.contains("OutstandingPageRequest"));
    is_reading && subscription["lastKnownEventPosition"].is_null() && subscription["eventStreamId"] != "$all"
}
