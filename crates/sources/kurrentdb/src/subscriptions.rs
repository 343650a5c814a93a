//! Completes the metrics of persistent subscriptions by the leader's list, which shows deleted and faulted ones.
//!
//! Without the list, the issues of a deleted subscription stay open, and only the log shows a fault.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::future::join_all;
use http::StatusCode;
use serde_json::Value;
use tidegate_detect::internal::{
    ConsumerReading, Details, GroupDetails, MIN_CHECKPOINT, SubscriptionReading, Unlinked,
};
use tidegate_event::internal::{Request, Shortage};
use tidegate_event::{Name, Sample};
use tokio::time::Instant;

use self::schedule::Schedule;
use crate::consumers::Consumers;
use crate::latest::Latest;
use crate::list::{Key, Names, Origin, join_names};
use crate::node::Node;
use crate::node_client::{Endpoint, NodeClient, UNKNOWN_FORMAT};
use crate::projections::links::{Linking, Links, projection_of};
use crate::saved_hash::SavedHash;
use crate::supplies::{self, Supplies};
use crate::texts;

pub(crate) mod details;
mod parked;
mod parked_feed;
mod schedule;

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
pub(crate) const DETAILS_PER_BATCH: usize = 16;
/// The time in a scrape after which no further batch starts.
const DETAILS_TIME: Duration = Duration::from_secs(1);
const UPTIME: &str = "kurrentdb.proc_up_time_seconds";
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
    /// The values of [`GroupDetails::leader_since`] and [`GroupDetails::leader_process`].
    leader_since: i64,
    leader_process: u64,
    /// The last uptime of the leader.
    uptime: f64,
}

/// The values that show whether a subscription may have an issue.
#[derive(Default)]
struct Subscription {
    reading: SubscriptionReading,
    /// Whether events have arrived since the last delivery.
    has_input: bool,
    /// Whether nothing was delivered since the scrape before.
    is_still: bool,
    schedule: Schedule,
}

impl Subscriptions {
    /// Creates the subscriptions of a node that was not the leader in its last scrape.
    pub(crate) fn of_new_leader(at: DateTime<Utc>) -> Self {
        Self { leader_since: at.timestamp_millis(), ..Self::of_existing_leader(Duration::ZERO, at) }
    }

    /// Creates the subscriptions of a node that is the leader in its first scrape, and has been for at least `age`.
    pub(crate) fn of_existing_leader(age: Duration, at: DateTime<Utc>) -> Self {
        Self {
            consumers: Consumers::new(&NAMES, "the cluster has no persistent subscriptions"),
            last: BTreeMap::new(),
            unread: BTreeSet::new(),
            loaded_at: (age.as_secs_f64() < LOADING).then_some(at),
            has_new_events: false,
            own_events: 0.0,
            measured_at: DateTime::UNIX_EPOCH,
            leader_since: 0,
            leader_process: 0,
            uptime: 0.0,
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
        latest: &Latest,
        origin: Origin<'_>,
        pace: f64,
    ) {
        let is_due = self.consumers.observe(samples);
        self.follow_process(samples, node, origin.at);
        self.measure(samples, &latest.lock().watched_groups, origin.at, pace);
        let has_problem = self.existing().any(|(_, one)| one.has_problem());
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
        self.read_details(client, node, log_end(samples)).await;
        self.share_watched(&mut latest.lock().watched_groups);
        self.consumers.remove_deleted(samples);
        if self.loaded_at.is_some_and(|at| (origin.at - at).as_seconds_f64().abs() * pace < LOADING) {
            samples
                .retain(|sample| &*sample.name != "kurrentdb.persistent_sub_parked_messages" || sample.value() > 0.0);
        }
    }

    async fn read_details(&mut self, client: &NodeClient, node: &Node, log_end: Option<u64>) {
        let existing = self.last.iter_mut().filter(|(key, _)| !self.consumers.is_deleted(key));
        let mut due = schedule::select(existing.map(|(key, one)| (key, &mut one.schedule)));
        let (start, leader_since, leader_process) = (Instant::now(), self.leader_since, self.leader_process);
        for batch in due.chunks_mut(DETAILS_PER_BATCH) {
            let responses = join_all(batch.iter().map(|(key, _)| details::request(key, client, node))).await;
            for ((_, schedule), response) in batch.iter_mut().zip(responses) {
                schedule.record(response.map(|details| GroupDetails {
                    leader_since,
                    leader_process,
                    log_end,
                    ..details
                }));
            }
            if start.elapsed() > DETAILS_TIME {
                break;
            }
        }
    }

    /// Updates the groups that the next leader must read first. A leader that is loading its groups has no series yet.
    fn share_watched(&self, watched: &mut BTreeSet<Key>) {
        if !self.last.is_empty() {
            *watched =
                self.existing().filter(|(_, one)| one.schedule.is_watched()).map(|(key, _)| key.clone()).collect();
        }
    }

    fn existing(&self) -> impl Iterator<Item = (&Key, &Subscription)> {
        self.last.iter().filter(|(key, _)| !self.consumers.is_deleted(key)).map(|(key, one)| (key, &**one))
    }

    /// Returns the samples that carry the details of the groups, and the projections of their streams that may not run.
    pub(crate) fn payloads(&self, links: &Links, origin: Origin<'_>) -> Vec<Sample> {
        let labelled = |key, sample: Sample| {
            let labels = NAMES.labels_of(key).into_iter().map(|(name, value)| (texts::name(name), texts::name(value)));
            sample.with_labels(labels.collect())
        };
        let mut samples = Vec::new();
        let mut unlinked: BTreeMap<&str, Vec<&Key>> = BTreeMap::new();
        for (key, one) in self.existing() {
            let carry =
                |details| Sample::carrying(texts::name(Details::METRIC), origin.resource.clone(), details, origin.at);
            samples.extend(one.schedule.result().map(|details| labelled(key, carry(details))));
            // The detector may have an issue from before a restart.
            let may_miss_writes = |_: &&str| links.state(&key.0, Linking::MissesWrites) == Linking::MissesWrites;
            if let Some(projection) = projection_of(&key.0).filter(may_miss_writes) {
                unlinked.entry(projection).or_default().push(key);
            }
        }
        for (projection, keys) in unlinked {
            let groups = (keys.len() > 1).then(|| list_groups(&keys));
            for key in keys {
                let has_missed_writes = links.state(&key.0, Linking::Works) == Linking::MissesWrites;
                let payload = Unlinked { projection: projection.into(), has_missed_writes, groups: groups.clone() };
                samples.push(labelled(
                    key,
                    Sample::carrying(Unlinked::METRIC, origin.resource.clone(), payload, origin.at),
                ));
            }
        }
        samples
    }

    pub(crate) fn add_supplies(&self, supplies: &mut Supplies) {
        supplies::add_list(supplies, Request::Subscriptions, &self.consumers.supply);
        // A group that cannot read its stream has a problem regardless of its details.
        let readable = || self.existing().filter(|(key, one)| !one.reading.is_deleted() && !self.unread.contains(*key));
        let mut restrict = |metric, may_hide: fn(&Schedule) -> bool, failed: &str, unread: &str| {
            if readable().any(|(_, one)| one.schedule.has_failed()) {
                let fix =
                    "check that the configured user can read /subscriptions/STREAM/GROUP/info, also through a proxy";
                supplies::restrict(supplies, metric, &Shortage::Partial.because(failed, fix));
            } else if readable().any(|(_, one)| may_hide(&one.schedule)) {
                supplies::restrict(supplies, metric, &Shortage::Partial.because(unread, ""));
            }
        };
        restrict(
            "kurrentdb.persistent_sub_last_known_event_number",
            Schedule::may_hide_stall,
            "cannot read the details of some subscriptions, so only some kinds of stalls are detected",
            "the details of some subscriptions with an old checkpoint are not read yet",
        );
        restrict(
            "kurrentdb.persistent_sub_items_processed",
            Schedule::may_hide_skip,
            "cannot read the details of some subscriptions, so their skipped messages are not detected",
            "the limit of requests leaves gaps in the details of some busy subscriptions",
        );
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

    fn measure(&mut self, samples: &[Sample], watched: &BTreeSet<Key>, at: DateTime<Utc>, pace: f64) {
        let mut readings: BTreeMap<Key, ConsumerReading> = BTreeMap::new();
        for sample in samples {
            if let Some(key) = NAMES.key(sample) {
                readings.entry(key).or_default().add(sample);
            }
        }
        self.has_new_events = false;
        self.own_events = 0.0;
        let seconds = (at - std::mem::replace(&mut self.measured_at, at)).as_seconds_f64().abs() * pace;
        let mut earlier = std::mem::take(&mut self.last);
        for (key, reading) in readings {
            let now = reading.subscription();
            let new = || {
                Box::new(Subscription {
                    reading: now,
                    schedule: Schedule::new(watched.contains(&key)),
                    ..Subscription::default()
                })
            };
            let mut subscription = earlier.remove(&key).unwrap_or_else(new);
            let last = subscription.reading;
            self.own_events += subscription.most_events_until(&now, seconds);
            let was_at_end = last.end() > Some(0.0) && !last.is_behind_by(READ_AHEAD);
            self.has_new_events |= was_at_end && now.end() > last.end() && !key.0.starts_with('$');
            if now.has_restarted(&last) {
                self.start_loading(at);
            }
            subscription.advance(now);
            self.last.insert(key, subscription);
        }
    }

    /// Forgets the groups if the node has restarted between two scrapes, and is the leader again.
    fn follow_process(&mut self, samples: &[Sample], node: &Node, at: DateTime<Utc>) {
        let uptime = samples.iter().find(|sample| *sample.name == *UPTIME);
        let pid = uptime.and_then(|uptime| uptime.labels.value("pid"));
        if pid.is_some() || self.leader_process == 0 {
            self.leader_process = SavedHash::new().text(&node.name).text(pid.map_or("", |pid| pid)).finish();
        }
        if uptime.map(Sample::value).is_some_and(|uptime| uptime < std::mem::replace(&mut self.uptime, uptime)) {
            self.leader_since = at.timestamp_millis();
            self.last.clear();
            self.start_loading(at);
        }
    }
}

impl Subscription {
    fn advance(&mut self, now: SubscriptionReading) {
        let last = std::mem::replace(&mut self.reading, now);
        let was_waiting = self.has_input && self.schedule.current().is_none_or(|details| !details.is_drained());
        self.has_input = now.delivered <= last.delivered && (was_waiting || now.end() > last.end());
        self.is_still = now.delivered <= last.delivered;
        self.schedule.add(&now, &last, self.has_input);
    }

    /// Returns the most events that it has written: parked messages, and a checkpoint each second or each few messages.
    fn most_events_until(&self, now: &SubscriptionReading, seconds: f64) -> f64 {
        let last = &self.reading;
        let delivered = (now.delivered.unwrap_or_default() - last.delivered.unwrap_or_default()).abs();
        let checkpoints = if now.checkpoint() > last.checkpoint() { seconds + delivered / MIN_CHECKPOINT } else { 0.0 };
        let has_parked = now.parked > Some(0.0) || last.parked > Some(0.0);
        checkpoints + if has_parked { delivered + last.in_flight.unwrap_or_default() } else { 0.0 }
    }

    /// Returns whether it may have an issue that its deletion must close.
    fn has_problem(&self) -> bool {
        let now = &self.reading;
        // An issue from before the start of the agent can be open for a single event.
        let may_have_issue = now.is_abandoned() && now.end() > now.stream_checkpoint.or(Some(0.0));
        let by_metrics = self.has_input || now.in_flight > Some(0.0) || may_have_issue;
        let has_work = self.schedule.current().map_or(by_metrics, |details| !details.is_drained());
        now.parked > Some(0.0) || now.is_deleted() || (has_work && self.is_still)
    }
}

/// Returns the commit position of the last event. The gossip has it too, but is older than the metrics.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is a positive whole number")]
fn log_end(samples: &[Sample]) -> Option<u64> {
    let position = crate::projections::value(samples, "kurrentdb.checkpoints", ("name", "index"))?;
    (position > 0.0).then_some(position as u64)
}

fn list_groups(keys: &[&Key]) -> Name {
    let name = |(stream, group): &&Key| format!("{} on {stream}", group.as_deref().unwrap_or_default());
    format!("These groups use the same projection: {}.", join_names(keys.iter().map(name))).into()
}

/// Returns the groups in the leader's list.
pub(crate) fn keys(list: &Value) -> Option<BTreeSet<Key>> {
    Some(read(list)?.into_keys().collect())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_leader_may_still_be_loading_its_groups() {
        let is_loading =
            |age| Subscriptions::of_existing_leader(Duration::from_secs(age), DateTime::UNIX_EPOCH).loaded_at.is_some();
        assert_eq!([0, 59, 60].map(is_loading), [true, true, false]);
    }
}
