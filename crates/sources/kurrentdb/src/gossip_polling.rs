//! Runs the rounds of gossip.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::future::{join, join_all};
use tidegate_detect::internal::{HAS_COMMITTED, has_link_report, leader};
use tidegate_detect::{ClusterConsensus, ConsensusCheck};
use tidegate_event::internal::ADVICE;
use tidegate_event::{ClusterViews, Name, Resource, Sample, SampleKind, Signal};
use tidegate_http::tls::Expiry;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::cursor::Learned;
use crate::gossip::{Intervals, NodeGossip, Outcome, Positions, Progress, Schedule, Targets, ViewAssembler};
use crate::last_gossip::LastGossip;
use crate::list::Origin;
use crate::node::Node;
use crate::node_client::NodeClient;
use crate::probe::review_gossip;
use crate::starts::Starts;

/// How long the start of a node counts in the metric `kurrentdb.recent_starts`.
const START_WINDOW: Duration = Duration::from_mins(15);
/// The setup of the cluster is reviewed once in this number of rounds.
const REVIEW_ROUNDS: u64 = 10;

#[derive(Debug, Clone)]
pub(crate) struct GossipSettings {
    pub(crate) cluster: Resource,
    pub(crate) nodes: Vec<Node>,
    pub(crate) intervals: Intervals,
    pub(crate) expected_voters: Option<u32>,
    /// Whether dead members can count as replaced while the size of the cluster is unknown.
    pub(crate) estimates_size: bool,
    pub(crate) discover: bool,
    /// The nodes that other sources monitor too.
    pub(crate) named: BTreeSet<Name>,
}

/// Polls the gossip of all nodes of a cluster. It moves into the task that waits for the next round and returns with
/// the result.
pub(crate) struct GossipPoller {
    cluster: Resource,
    intervals: Intervals,
    client: Arc<NodeClient>,
    last_gossip: Arc<LastGossip>,
    assembler: ViewAssembler,
    starts: Starts,
    positions: Positions,
    targets: Targets,
    schedule: Schedule,
    /// The nodes whose certificates were read in the current regular interval.
    read_certificates: Vec<Node>,
    /// The nodes that were reported to have no certificate.
    plain: BTreeSet<Name>,
    rounds: u64,
    /// Whether the last review had advice.
    has_advice: bool,
}

/// The result of a round.
pub(crate) struct GossipRound {
    pub(crate) signals: Vec<Signal>,
    pub(crate) learned: Learned,
    /// The nodes that are polled from now on.
    pub(crate) nodes: Vec<Node>,
}

impl GossipPoller {
    /// Creates the poller. `phase` (0 to 1) shifts its regular rounds, and `trigger` starts a round at once.
    pub(crate) fn new(
        settings: GossipSettings,
        client: Arc<NodeClient>,
        last_gossip: Arc<LastGossip>,
        learned: Learned,
        phase: f64,
        trigger: Arc<Notify>,
    ) -> Self {
        let GossipSettings { cluster, nodes, intervals, expected_voters, estimates_size, discover, named } = settings;
        Self {
            assembler: ViewAssembler::new(cluster.clone(), expected_voters, learned.voters)
                .with_estimate(estimates_size),
            starts: Starts::new(intervals.real(START_WINDOW)).with_saved(learned.started),
            positions: Positions::new(intervals.pace),
            targets: Targets::new(cluster.clone(), nodes, discover, learned.discovered, named)
                .without_replaced(learned.replaced),
            schedule: Schedule::new(intervals, phase, trigger).with_ramp(&client.client.ramp),
            read_certificates: Vec::new(),
            plain: BTreeSet::new(),
            rounds: 0,
            has_advice: false,
            cluster,
            intervals,
            client,
            last_gossip,
        }
    }

    /// Waits for the next round and polls all nodes at the same time.
    pub(crate) async fn next(&mut self) -> GossipRound {
        self.schedule.wait().await;
        // Boxed, so that the task is small while it waits.
        Box::pin(self.poll()).await
    }

    async fn poll(&mut self) -> GossipRound {
        let unread = self.take_unread_certificates();
        let began = Instant::now();
        let (at, steady) = (self.client.clock.system_time(), self.client.clock.steady_time());
        let client = &*Arc::clone(&self.client);
        let certificates = join_all(unread.iter().map(|node| client.certificate_expiry(node)));
        let (responses, certificates) = join(self.targets.poll(client, &mut self.assembler), certificates).await;

        let advice = self.advice(&responses, at);
        let round = self.assembler.assemble(at, responses);
        self.positions.leader_has_failures =
            leader(&round.check).is_some_and(|node| self.last_gossip.of(node).has_failures);
        let progress = self.positions.of_round(&round.entries, leader(&round.check), round.views.expected, steady);
        let was_frequent = self.schedule.is_rechecking();
        self.schedule.finish_round(began, outcome(&round.check, &progress));
        let is_frequent = was_frequent || self.schedule.is_rechecking();
        self.last_gossip.learn(&round.views);
        self.targets.update(&round, client, &mut self.assembler);

        let nodes = self.targets.nodes();
        let mut signals = if is_frequent { self.timing(at) } else { Vec::new() };
        signals.extend(self.position_samples(progress, is_frequent, at));
        signals.extend(self.recent_starts(&round.views, steady));
        signals.extend(self.missing_certificates(&nodes, &round.views));
        signals.push(Signal::Views(round.views));
        let dates = unread.iter().zip(certificates).filter(|(node, _)| nodes.contains(node));
        signals.extend(dates.filter_map(|(node, expiry)| self.certificate_expiry(node, expiry?, at)));
        signals.extend(advice);
        signals.extend(self.targets.take_signals());
        let learned = Learned {
            started: self.starts.recent(steady),
            voters: self.assembler.learned_voters(),
            discovered: self.targets.discovered(),
            replaced: self.targets.replaced.clone(),
        };
        GossipRound { signals, learned, nodes }
    }

    /// Returns the sample with the advice, if a review is due. After the last piece of advice, it is empty once.
    fn advice(&mut self, responses: &[NodeGossip], at: DateTime<Utc>) -> Option<Signal> {
        let is_due = self.rounds.is_multiple_of(REVIEW_ROUNDS);
        self.rounds += 1;
        if !is_due {
            return None;
        }
        let advice = review_gossip(&self.cluster, responses);
        let had_advice = std::mem::replace(&mut self.has_advice, !advice.is_empty());
        let sample = Sample::new(ADVICE, self.cluster.clone(), advice.len() as f64, "1", at).ok()?;
        let labels = [("text", advice.join("\n"))].into_iter().collect();
        (had_advice || self.has_advice).then(|| sample.with_labels(labels).into())
    }

    /// Returns the nodes whose certificates this round reads. Each needs a new connection, so frequent rounds skip them.
    fn take_unread_certificates(&mut self) -> Vec<Node> {
        if self.schedule.is_regular_due() {
            self.read_certificates.clear();
        }
        let mut nodes = self.targets.nodes();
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
    fn position_samples(&self, progress: Progress, is_frequent: bool, at: DateTime<Utc>) -> Vec<Signal> {
        let samples = progress.samples.into_iter().filter(|(name, ..)| is_frequent || *name != HAS_COMMITTED);
        let sample = |(name, node, value)| {
            let resource = Resource { node, ..self.cluster.clone() };
            Origin { resource: &resource, at }.gauge(name, &[], value)
        };
        samples.filter_map(sample).map(Signal::from).collect()
    }

    fn certificate_expiry(&self, node: &Node, expiry: Expiry, at: DateTime<Utc>) -> Option<Signal> {
        let resource = self.cluster.clone().with_node(node.name.clone());
        let sample = Sample::new("kurrentdb.certificate.not_after", resource, expiry.not_after as f64, "s", at).ok()?;
        let labels = expiry.authority.into_iter().map(|name| ("authority", name)).collect();
        Some(sample.with_labels(labels).with_kind(SampleKind::Gauge).into())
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
    fn recent_starts(&mut self, views: &ClusterViews, steady: DateTime<Utc>) -> Vec<Signal> {
        let sample = |(node, starts): (Name, usize)| {
            let resource = self.cluster.clone().with_node(node);
            Sample::new("kurrentdb.recent_starts", resource, starts as f64, "{start}", views.at).ok()
        };
        self.starts.of_round(views, steady).into_iter().filter_map(sample).map(Signal::from).collect()
    }
}

fn outcome(check: &ConsensusCheck, progress: &Progress) -> Outcome {
    if has_link_report(check) {
        Outcome::BrokenLink
    } else if check.is_bad() || progress.is_blocked {
        Outcome::Bad
    } else if progress.has_open_write {
        Outcome::OpenWrite
    } else {
        Outcome::Good
    }
}
