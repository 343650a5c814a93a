//! Completes the metrics of persistent subscriptions by the leader's list, which shows deleted and faulted ones.
//!
//! Without the list, the issues of a deleted subscription stay open, and only the log shows a fault.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::future::join_all;
use http::StatusCode;
use serde_json::Value;
use tidegate_detect::internal::{ConsumerReading, DETAILS_MISSING, MIN_CHECKPOINT, SubscriptionReading};
use tidegate_event::Sample;
use tidegate_event::internal::{Audience, Request, Shortage};
use tokio::time::Instant;

use crate::consumers::Consumers;
use crate::list::{Key, Names, Origin};
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient, UNKNOWN_FORMAT};
use crate::supplies::{self, Supplies};

mod details;
mod parked;
mod parked_feed;

pub(crate) use parked::ParkedReasons;

pub(crate) const SUBSCRIPTIONS: Endpoint = Endpoint {
    path: Request::Subscriptions.path(),
    accept: "application/json",
    timeout: Duration::from_secs(5),
    // Thousands of subscriptions.
    limit: 8 << 20,
    not_found: "a proxy blocks the path",
};

const NAMES: Names = Names {
    entry: "kurrentdb.persistent_sub_listed",
    count: "kurrentdb.persistent_sub_count",
    metrics: "kurrentdb.persistent_sub_",
    labels: &["event_stream_id", "group_name"],
};

/// For this number of seconds after it has loaded the subscriptions, a leader may still report 0 parked messages.
const LOADING: f64 = 60.0;
/// The number of subscriptions whose details are read at the same time.
const DETAILS_PER_BATCH: usize = 16;
/// The most batches in one scrape, and the time in which they start. After the first, they have only unread details.
const BATCHES: (usize, Duration) = (4, Duration::from_secs(1));
/// The number of scrapes without a checkpoint after which the details are first read.
const FIRST_DETAILS: u32 = 2;
/// The number of scrapes between two requests for the details of a subscription.
const DETAILS_INTERVAL: u32 = 4;
/// The backlog below which the last known event is the end of the stream. By default, the server reads 500 events ahead.
const READ_AHEAD: f64 = 200.0;

/// The persistent subscriptions of a leader.
pub(crate) struct Subscriptions {
    consumers: Consumers,
    /// Boxed, because a map reserves room for eleven.
    last: BTreeMap<Key, Box<Subscription>>,
    /// The subscriptions that had read nothing of their stream in the last list.
    unread: BTreeSet<Key>,
    /// When the leader last began to load the subscriptions.
    loaded_at: Option<DateTime<Utc>>,
    /// Whether the last scrape has shown a new event in a stream of a client.
    pub(crate) has_new_events: bool,
    /// The most checkpoints and parked messages that the subscriptions have written between the last two scrapes.
    pub(crate) own_events: f64,
    measured_at: DateTime<Utc>,
}

/// The values that show whether a subscription may have an issue.
#[derive(Default)]
struct Subscription {
    reading: SubscriptionReading,
    /// Whether events wait, and none was delivered since they arrived.
    is_waiting: bool,
    /// The number of scrapes with work and without a checkpoint, since the details were last read.
    stuck_for: u32,
    details: Details,
}

/// The result of the requests for the details since a subscription became stuck.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Details {
    #[default]
    Unread,
    Failed,
    Read,
}

impl Subscriptions {
    pub(crate) fn new() -> Self {
        Self {
            consumers: Consumers::new(&NAMES, "the cluster has no persistent subscriptions"),
            last: BTreeMap::new(),
            unread: BTreeSet::new(),
            loaded_at: None,
            has_new_events: false,
            own_events: 0.0,
            measured_at: DateTime::UNIX_EPOCH,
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
        self.measure(samples, origin.at, pace);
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

    /// Reads the details that are due, unread ones first, and marks the subscriptions that still lack them.
    async fn read_details(&mut self, client: &NodeClient, node: &Node, origin: Origin<'_>) -> Vec<Sample> {
        let mut due: Vec<_> =
            self.last.iter_mut().filter(|(key, one)| one.needs_details() && !self.consumers.is_deleted(key)).collect();
        due.sort_by_key(|(_, one)| (one.details != Details::Unread, Reverse(one.stuck_for)));
        let unread = due.iter().filter(|(_, one)| one.details == Details::Unread).count();
        due.truncate(unread.max(DETAILS_PER_BATCH));
        let (mut samples, start) = (Vec::new(), Instant::now());
        for batch in due.chunks_mut(DETAILS_PER_BATCH).take(BATCHES.0) {
            let responses = join_all(batch.iter().map(|(key, _)| details::request(key, client, node, origin))).await;
            for ((_, subscription), response) in batch.iter_mut().zip(responses) {
                let is_read = response.is_some() || subscription.details == Details::Read;
                subscription.details = if is_read { Details::Read } else { Details::Failed };
                subscription.stuck_for = 0;
                samples.extend(response.into_iter().flatten());
            }
            if start.elapsed() > BATCHES.1 {
                break;
            }
        }
        for mut mark in
            self.undecided().filter_map(|(key, _)| origin.gauge(DETAILS_MISSING, &NAMES.labels_of(key), 1.0))
        {
            mark.audience = Audience::Detectors;
            samples.push(mark);
        }
        samples
    }

    fn undecided(&self) -> impl Iterator<Item = (&Key, &Subscription)> {
        // A group that cannot read its stream has a problem regardless of its details.
        let is_faulted = |key, one: &Subscription| one.reading.is_deleted() || self.unread.contains(key);
        self.last
            .iter()
            .map(|(key, one)| (key, &**one))
            .filter(move |(key, one)| one.is_undecided() && !is_faulted(*key, one) && !self.consumers.is_deleted(key))
    }

    pub(crate) fn add_supplies(&self, supplies: &mut Supplies) {
        supplies::add_list(supplies, Request::Subscriptions, &self.consumers.supply);
        let lack = if self.undecided().any(|(_, one)| one.details == Details::Failed) {
            let fix = "check that the configured user can read /subscriptions/STREAM/GROUP/info, also through a proxy";
            Shortage::Missing.because("cannot read the details of some subscriptions with an old checkpoint", fix)
        } else if self.undecided().next().is_some() {
            Shortage::Partial.because("the details of some subscriptions with an old checkpoint are not read yet", "")
        } else {
            return;
        };
        supplies::restrict(supplies, "kurrentdb.persistent_sub_last_known_event_number", &lack);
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

    fn measure(&mut self, samples: &[Sample], at: DateTime<Utc>, pace: f64) {
        let mut readings: BTreeMap<Key, ConsumerReading> = BTreeMap::new();
        for sample in samples {
            if let Some(key) = NAMES.key(sample) {
                readings.entry(key).or_default().add(sample);
            }
        }
        let new = |reading: ConsumerReading| {
            Box::new(Subscription { reading: reading.subscription(), ..Subscription::default() })
        };
        let mut current: BTreeMap<_, _> = readings.into_iter().map(|(key, reading)| (key, new(reading))).collect();
        self.has_new_events = false;
        self.own_events = 0.0;
        let seconds = (at - std::mem::replace(&mut self.measured_at, at)).as_seconds_f64().abs() * pace;
        for (key, subscription) in &mut current {
            let Some(last) = self.last.get(key) else { continue };
            subscription.follow(last);
            self.own_events += subscription.most_events_since(last, seconds);
            let was_at_end = last.reading.end() > Some(0.0) && !last.reading.is_behind_by(READ_AHEAD);
            self.has_new_events |=
                was_at_end && subscription.reading.end() > last.reading.end() && !key.0.starts_with('$');
        }
        // The counters start again when the leader restarts its subscriptions.
        if current
            .iter()
            .any(|(key, one)| self.last.get(key).is_some_and(|last| one.reading.delivered < last.reading.delivered))
        {
            self.start_loading(at);
        }
        self.last = current;
    }
}

impl Subscription {
    fn follow(&mut self, last: &Self) {
        let reading = &self.reading;
        self.is_waiting = self.waits_since(last);
        // Deliveries without a checkpoint may be repetitions.
        let is_behind = reading.stream_checkpoint.is_some() && reading.is_behind_by(MIN_CHECKPOINT);
        let has_work = self.is_waiting || reading.has_work() || is_behind;
        if has_work && reading.checkpoint() <= last.reading.checkpoint() {
            self.stuck_for = last.stuck_for.saturating_add(1);
            // The details do not show the messages that a consumer has returned since.
            self.details = if reading.connections == last.reading.connections { last.details } else { Details::Unread };
            if self.details != last.details {
                self.stuck_for = self.stuck_for.max(FIRST_DETAILS);
            }
        }
    }

    fn needs_details(&self) -> bool {
        self.stuck_for >= if self.details == Details::Unread { FIRST_DETAILS } else { DETAILS_INTERVAL }
    }

    /// Returns whether the detector must wait for the details. If they fail, a missing or hanging consumer is evidence enough.
    fn is_undecided(&self) -> bool {
        match self.details {
            Details::Unread => self.needs_details(),
            Details::Failed => self.reading.connections > Some(0.0) && !self.reading.has_work(),
            Details::Read => false,
        }
    }

    /// Returns the most events that it has written: parked messages, and a checkpoint each second or each few messages.
    fn most_events_since(&self, last: &Self, seconds: f64) -> f64 {
        let (now, last) = (&self.reading, &last.reading);
        let delivered = (now.delivered.unwrap_or_default() - last.delivered.unwrap_or_default()).abs();
        let checkpoints = if now.checkpoint() > last.checkpoint() { seconds + delivered / MIN_CHECKPOINT } else { 0.0 };
        let has_parked = now.parked > Some(0.0) || last.parked > Some(0.0);
        checkpoints + if has_parked { delivered + last.in_flight.unwrap_or_default() } else { 0.0 }
    }

    fn waits_since(&self, last: &Self) -> bool {
        let now = &self.reading;
        // An issue from before the start of the agent can be open for a single event.
        let may_have_issue = now.is_abandoned() && now.end() > now.stream_checkpoint.or(Some(0.0));
        let has_input = last.is_waiting || now.end() > last.reading.end();
        let has_work = has_input || now.has_work() || now.has_waiting_events() || may_have_issue;
        has_work && now.delivered <= last.reading.delivered
    }

    fn has_problem(&self) -> bool {
        self.reading.parked > Some(0.0) || self.is_waiting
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
