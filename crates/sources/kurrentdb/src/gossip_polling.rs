//! Schedules the gossip rounds, and converts their results to signals.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::FutureExt as _;
use futures::future::{join, join_all};
use tidegate_detect::ClusterConsensus;
use tidegate_detect::internal::{
    Advice, COMMIT_WAIT, HAS_COMMITTED, INDEX_REBUILD, Lifetime, NEW_ADDRESS, RECENT_STARTS, Restarts, WRITER_BLOCKED,
    plan,
};
use tidegate_event::{
    ClusterState, ClusterViews, Commits, Cursor, Name, NodeState, Presence, Resource, Sample, SampleKind, Signal,
};
use tidegate_http::tls::Expiry;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use crate::client::Chain;
use crate::gossip::{GossipSettings, Intervals, Retry, Round, RoundPoller, Schedule};
use crate::latest::Latest;
use crate::list::Origin;
use crate::node::Node;
use crate::node_client::NodeClient;
use crate::probe::review_gossip;

/// The setup of the cluster is reviewed once in this number of rounds.
const REVIEW_ROUNDS: u64 = 10;
/// The time until the next round after one in which this machine could not poll the nodes.
const AFTER_GAP: Duration = Duration::from_secs(3);

/// Polls the gossip of all nodes of a cluster. It moves into the task that waits for the next round and returns with
/// the result.
pub(crate) struct GossipPoller {
    cluster: Resource,
    intervals: Intervals,
    client: Arc<NodeClient>,
    latest: Arc<Latest>,
    poller: RoundPoller,
    /// When the source has run for long enough to report that a node has no recent start; `None` afterwards.
    starts_known_at: Option<Instant>,
    schedule: Schedule,
    /// The nodes whose certificates were read in the current regular interval.
    read_certificates: Vec<Node>,
    /// The nodes that were reported to have no certificate.
    plain: BTreeSet<Name>,
    rounds: u64,
    /// Whether the last review had advice.
    has_advice: bool,
    /// Whether this machine could not poll the nodes in the last round.
    has_gap: bool,
}

/// The result of a round.
pub(crate) struct GossipRound {
    pub(crate) signals: Vec<Signal>,
    /// `None` if it has not changed.
    pub(crate) cursor: Option<Cursor>,
    /// The nodes that are polled from now on.
    pub(crate) nodes: Vec<Node>,
}

impl GossipPoller {
    /// Creates the poller. `phase` (0 to 1) shifts its regular rounds, and `trigger` starts a round at once.
    pub(crate) fn new(
        settings: Arc<GossipSettings>,
        client: Arc<NodeClient>,
        latest: Arc<Latest>,
        cursor: Option<&Cursor>,
        phase: f64,
        trigger: Arc<Notify>,
    ) -> Self {
        let (cluster, intervals) = (settings.cluster.clone(), settings.intervals);
        let poller = RoundPoller::new(settings, Arc::clone(&client), cursor);
        Self {
            starts_known_at: Instant::now().checked_add(poller.tracker.start_window()),
            poller,
            schedule: Schedule::new(intervals, phase, trigger).with_ramp(&client.client.fleet.ramp),
            read_certificates: Vec::new(),
            plain: BTreeSet::new(),
            rounds: 0,
            has_advice: false,
            has_gap: false,
            cluster,
            intervals,
            client,
            latest,
        }
    }

    /// Waits for the next round and polls all nodes at the same time. Returns `None` if this machine cannot poll them.
    pub(crate) async fn next(&mut self) -> Option<GossipRound> {
        if std::mem::take(&mut self.has_gap) {
            sleep(self.intervals.real(AFTER_GAP)).await;
        } else {
            self.schedule.wait().await;
        }
        self.client.client.fleet.turns.for_round().await;
        // Boxed, so that the task is small while it waits.
        let round = Box::pin(self.poll()).await;
        self.has_gap = round.is_none();
        round
    }

    async fn poll(&mut self) -> Option<GossipRound> {
        let is_regular = self.schedule.is_regular_due();
        if is_regular {
            self.read_certificates.clear();
        }
        let unread = self.take_unread_certificates();
        let began = Instant::now();
        let client = &*Arc::clone(&self.client);
        let poll_end = Notify::new();
        let certificates = unread.iter().map(|node| client.certificate_chain(node, poll_end.notified()));
        let certificates = join_all(certificates);
        let calls = self.latest.take_calls();
        let retry = if is_regular || self.rounds == 0 { Retry::All } else { Retry::Nodes };
        let poll = self.poller.poll_for_alerts(retry, calls).inspect(|_| poll_end.notify_waiters());
        let (certificates, round) = join(certificates, poll).await;
        let mut round = round?;

        let was_frequent = self.schedule.is_rechecking();
        self.schedule.finish_round(began, round.outcome);
        let is_frequent = was_frequent || self.schedule.is_rechecking();
        let (at, mut nodes) = (round.views.at, self.poller.nodes());
        // The metrics of another cluster must not open or close issues of this one.
        nodes.retain(|node| !round.state.setup.foreign.contains(&node.name));
        let chains = unread.iter().zip(certificates).filter(|(node, _)| nodes.contains(node));
        let chains: Vec<(&Node, Chain)> = chains.filter_map(|(node, chain)| Some((node, chain?))).collect();
        round.state.setup.unverified = self.unverified(&nodes, &chains);
        let advice = self.advice(&round);
        let mut signals = self.retirements(&round.ended);
        signals.extend(if is_frequent { self.timing(at) } else { Vec::new() });
        signals.extend(self.position_samples(&round.state, is_frequent, at));
        signals.extend(self.recent_starts(&round));
        signals.extend(self.missing_certificates(&nodes, &round.views));
        let state = Arc::new(round.state);
        self.publish(&state, round.leader_age, &nodes, at);
        signals.extend(state.into_signals(round.views));
        signals.extend(chains.into_iter().flat_map(|(node, chain)| self.certificate_expiry(node, chain.expiry, at)));
        signals.extend(advice);
        Some(GossipRound { signals, cursor: self.poller.tracker.take_cursor(), nodes })
    }

    /// Returns the nodes whose last certificate is from a CA that has left the CA file.
    fn unverified(&self, nodes: &[Node], chains: &[(&Node, Chain)]) -> Vec<Name> {
        let last = &self.latest.lock().state.setup.unverified;
        let is_outdated = |node: &&Node| match chains.iter().find(|(read, _)| read == node) {
            Some((_, chain)) => chain.is_outdated,
            None => last.contains(&node.name),
        };
        nodes.iter().filter(is_outdated).map(|node| node.name.clone()).collect()
    }

    fn publish(&self, state: &Arc<ClusterState>, leader_age: Duration, nodes: &[Node], at: DateTime<Utc>) {
        let mut latest = self.latest.lock();
        latest.earlier_end = latest.state.leader().and_then(|leader| leader.written);
        latest.own_calls.retain(|name, _| nodes.iter().any(|node| node.name == *name));
        let is_up = |node: &NodeState| node.presence == Presence::Up;
        if latest.state.nodes.iter().any(|node| is_up(node) && !state.node(&node.name).is_some_and(is_up)) {
            latest.last_start = Some(at);
        }
        (latest.at, latest.state, latest.leader_age) = (at, Arc::clone(state), leader_age);
        latest.untrusted = self.poller.untrusted(nodes);
        latest.calls.overloaded.retain(|name| nodes.iter().any(|node| node.name == *name));
    }

    /// Returns the signals that close the issues of names that are no longer polled. A name may be used again later.
    fn retirements(&self, ended: &[(Name, String)]) -> Vec<Signal> {
        let mut signals = Vec::new();
        for (node, why) in ended {
            tracing::info!(cluster = %self.cluster, %node, why, "no longer polling this address as a node");
            let resource = self.cluster.clone().with_node(node.clone());
            signals.push(Signal::Retired { resource: resource.clone(), why: why.clone() });
            signals.push(Signal::Restored { resource });
        }
        signals
    }

    /// Returns the sample with the advice, if a review is due. After the last piece of advice, it is empty once.
    fn advice(&mut self, round: &Round) -> Option<Signal> {
        let is_due =
            self.rounds.is_multiple_of(REVIEW_ROUNDS) || plan::has_other_bans(&self.latest.lock().state, &round.state);
        self.rounds += 1;
        if !is_due {
            return None;
        }
        let advice = review_gossip(round);
        let had_advice = std::mem::replace(&mut self.has_advice, !advice.is_empty());
        let sample = Sample::carrying(Advice::METRIC, self.cluster.clone(), Advice(advice), round.views.at);
        (had_advice || self.has_advice).then(|| sample.into())
    }

    /// Returns the nodes whose certificates this round reads. Each can need a new connection, so frequent rounds skip them.
    fn take_unread_certificates(&mut self) -> Vec<Node> {
        let mut nodes = self.poller.nodes();
        nodes.retain(|node| !self.read_certificates.contains(node));
        self.read_certificates.extend_from_slice(&nodes);
        nodes
    }

    /// Returns the samples by which the detectors convert frequent rounds to durations.
    fn timing(&self, at: DateTime<Utc>) -> Vec<Signal> {
        let sample = |(name, duration): (&str, Duration)| {
            Sample::new(name, self.cluster.clone(), duration.as_secs_f64(), "s", at).ok().map(Signal::from)
        };
        let interval = (ClusterConsensus::INTERVAL_METRIC, self.intervals.regular);
        let confirm = (ClusterConsensus::CONFIRM_METRIC, self.intervals.confirm);
        [interval, confirm].into_iter().filter_map(sample).collect()
    }

    /// Returns the samples about the positions in the log. Only alerts mention commits, so a healthy cluster omits them.
    fn position_samples(&self, state: &ClusterState, is_frequent: bool, at: DateTime<Utc>) -> Vec<Signal> {
        let mut values = Vec::new();
        for node in &state.nodes {
            values.extend(node.index_progress.map(|share| (INDEX_REBUILD, Some(&node.name), share)));
            values.extend(node.blocked_for.map(|time| (WRITER_BLOCKED, Some(&node.name), time.as_secs_f64())));
        }
        match &state.commits {
            Commits::Waiting { nodes, waited } => {
                values.extend(nodes.iter().map(|node| (COMMIT_WAIT, Some(node), waited.as_secs_f64())));
            }
            Commits::Seen if is_frequent => values.push((HAS_COMMITTED, None, 1.0)),
            _ => {}
        }
        let sample = |(name, node, value): (_, Option<&Name>, _)| {
            let resource = Resource { node: node.cloned(), ..self.cluster.clone() };
            Origin { resource: &resource, at }.gauge(name, &[], value)
        };
        values.into_iter().filter_map(sample).map(Signal::from).collect()
    }

    fn certificate_expiry(&self, node: &Node, expiry: Expiry, at: DateTime<Utc>) -> impl Iterator<Item = Signal> {
        let resource = self.cluster.clone().with_node(node.name.clone());
        let lifetime =
            expiry.lifetime.map(|time| Sample::carrying(Lifetime::METRIC, resource.clone(), Lifetime(time), at));
        let labels = expiry.authority.into_iter().map(|name| ("authority", name)).collect();
        let date = Sample::new("kurrentdb.certificate.not_after", resource, expiry.not_after as f64, "s", at);
        lifetime
            .into_iter()
            .chain(date.map(|date| date.with_labels(labels).with_kind(SampleKind::Gauge)))
            .map(Signal::from)
    }

    /// Returns the samples that close `certificate-expiry`, once for each node that responds without TLS.
    fn missing_certificates(&mut self, nodes: &[Node], views: &ClusterViews) -> Vec<Signal> {
        let mut signals = Vec::new();
        for node in nodes.iter().filter(|node| node.is_plain) {
            let has_responded = views.nodes.iter().any(|polled| polled.node == node.name && polled.view.is_ok());
            if has_responded && self.plain.insert(node.name.clone()) {
                let resource = self.cluster.clone().with_node(node.name.clone());
                let origin = Origin { resource: &resource, at: views.at };
                signals.extend(origin.gauge("kurrentdb.certificate.count", &[], 0.0).map(Signal::from));
            }
        }
        self.plain.retain(|name| nodes.iter().any(|node| node.name == *name));
        signals
    }

    /// Returns the samples for the issue `node-restarting`.
    fn recent_starts(&mut self, round: &Round) -> Vec<Signal> {
        let mut samples = Vec::new();
        let mut add = |node: &Name, successor: Option<&str>, starts: usize, times: Option<Restarts>| {
            let (resource, at) = (self.cluster.clone().with_node(node.clone()), round.views.at);
            let origin = Origin { resource: &resource, at };
            samples.extend(successor.and_then(|address| origin.gauge(NEW_ADDRESS, &[("address", address)], 1.0)));
            samples.extend(times.map(|times| Sample::carrying(Restarts::METRIC, resource.clone(), times, at)));
            samples.extend(Sample::new(RECENT_STARTS, resource, starts as f64, "{start}", at));
        };
        round.starts.iter().for_each(|count| add(&count.name, count.successor.as_deref(), count.starts, count.times));
        // This closes an issue from before the source was opened, if its cursor was lost.
        if self.starts_known_at.is_some_and(|at| at <= Instant::now()) && round.state.leader().is_some() {
            self.starts_known_at = None;
            let quiet =
                round.state.nodes.iter().filter(|node| round.starts.iter().all(|count| count.name != node.name));
            quiet.for_each(|node| add(&node.name, None, 0, None));
        }
        samples.into_iter().map(Signal::from).collect()
    }
}
