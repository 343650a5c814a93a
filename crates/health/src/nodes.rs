//! Combines the state of a cluster with the readings and issues of its nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use serde::Serialize;
use tidegate_event::internal::Kind;
use tidegate_event::{
    ClusterState, Detail, IssueEvent, Member, Name, NodeState, Origin, Presence, Sample, Severity, time,
};
use tidegate_router::NodeStatus;

use crate::format::optional_time;
use crate::volumes::Volume;

/// How long a reading is current at least.
const READING_AGE: TimeDelta = TimeDelta::minutes(1);
/// How long gossip is current at least: three rounds at the default interval, with a margin.
const GOSSIP_AGE: TimeDelta = TimeDelta::seconds(100);

/// Whether a node works.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// It responds with its gossip. A machine without gossip has current readings.
    Up,
    /// A peer lists it as alive. It is not polled, or its advertised address cannot be reached from here.
    NotPolled,
    /// Its gossip cannot be read, and its peers do not agree that it is dead.
    Unreachable,
    /// It does not respond, and its peers list it as dead or no longer at all.
    Dead,
    /// There is no current data.
    #[default]
    NoData,
}

/// A node with its latest readings.
#[derive(Debug, Default, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent properties")]
pub struct Node {
    pub name: Option<Name>,
    pub open_issues: usize,
    /// The highest severity of its open issues.
    pub severity: Option<Severity>,
    pub health: Health,
    #[serde(skip)]
    pub presence: Presence,
    /// The current state in the cluster, such as `Leader`: its own report, or else that of a peer.
    pub state: Option<Name>,
    pub read_only: bool,
    /// The last reported version.
    pub version: Option<Name>,
    /// The other members, as its current gossip lists them.
    pub sees: Vec<Peer>,
    /// The error of the last request for gossip.
    pub error: Option<String>,
    #[serde(serialize_with = "optional_time")]
    pub failing_since: Option<DateTime<Utc>>,
    /// The time of the last data from or about the node, or of the last failed request.
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    /// The time of the last data from the node, if it [has any](Self::has_data).
    #[serde(skip)]
    pub data_at: DateTime<Utc>,
    pub readings: Vec<Latest>,
    #[serde(skip)]
    pub volumes: Vec<Volume>,
    #[serde(skip)]
    pub metrics_interval: Option<TimeDelta>,
    /// Whether it leads a majority. A leader that is cut off keeps its `state` for a while.
    #[serde(skip)]
    pub is_leader: bool,
    /// Whether it runs, but holds up writes.
    #[serde(skip)]
    pub is_blocked: bool,
    /// Whether it has an issue that has not recovered.
    #[serde(skip)]
    pub has_problem: bool,
    /// Whether it is polled for gossip, or listed in that of a peer.
    #[serde(skip)]
    pub is_member: bool,
    /// The time of its gossip, if that is current.
    #[serde(skip)]
    pub gossip_at: Option<DateTime<Utc>>,
    /// Whether the node itself has been measured or polled.
    #[serde(skip)]
    pub has_data: bool,
}

/// A member in the gossip of another node.
#[derive(Debug, Serialize)]
pub struct Peer {
    pub name: Name,
    pub state: Name,
    pub alive: bool,
    /// Whether it was listed as dead in the last minute, although it responded.
    pub recently_lost: bool,
}

/// The latest value of a metric.
#[derive(Debug, Serialize)]
pub struct Latest {
    #[serde(flatten)]
    pub sample: Sample,
    pub current: bool,
}

/// Returns the current state of the cluster of these nodes.
pub(crate) fn cluster_state(statuses: &[NodeStatus], now: DateTime<Utc>) -> Option<Arc<ClusterState>> {
    statuses.iter().filter(|status| is_gossip_current(status, now)).find_map(|status| status.cluster_state.clone())
}

/// Returns the nodes by name: those with readings, the members of the cluster, and those with an issue of tidegate.
///
/// The issues of `rules` and of scraped targets add no node: it has no readings, and would be shown as having no data.
pub(crate) fn list(
    statuses: &[NodeStatus],
    issues: &[&IssueEvent],
    rules: &BTreeSet<Name>,
    now: DateTime<Utc>,
) -> Vec<Node> {
    let state = cluster_state(statuses, now).unwrap_or_default();
    let mut nodes: BTreeMap<Option<Name>, Node> = BTreeMap::new();
    for status in statuses {
        nodes.insert(status.resource.node.clone(), Node::new(status, &state, now));
    }
    let round_at = statuses.iter().filter_map(|status| status.polled_at).max().unwrap_or(now);
    for member in &state.nodes {
        let node = nodes.entry(Some(member.name.clone())).or_insert_with(|| Node::without_data(&member.name, round_at));
        node.add_state(member, &state);
    }
    // The issue about a crash loop keeps the first address of its node. A log may have had no gossip when its issue opened.
    let names = issues.iter().map(|issue| match tidegate_event::internal::node(&issue.key).cloned() {
        name if nodes.contains_key(&name) => name,
        name => name.map(|name| state.resolve(&name).map_or(name.clone(), |node| node.name.clone())),
    });
    let names: Vec<Option<Name>> = names.collect();
    for (issue, name) in issues.iter().zip(&names) {
        let kind = issue.key.kind();
        let adds_node = issue.key.origin() == Origin::Own
            && !rules.contains(kind)
            && !Kind::named(kind).is_some_and(Kind::needs_target);
        if let Some(own) = name.as_ref().filter(|_| adds_node) {
            nodes.entry(name.clone()).or_insert_with(|| Node::without_data(own, issue.at));
        }
    }
    for (issue, name) in issues.iter().zip(&names) {
        if let Some(node) = nodes.get_mut(name) {
            node.open_issues += 1;
            node.has_problem |= !issue.is_recovered();
            node.severity = node.severity.max(Some(issue.severity));
        }
    }
    nodes.into_values().collect()
}

/// Returns whether a value is recent, and was not measured before its node stopped responding.
pub(crate) fn is_current(
    at: DateTime<Utc>,
    interval: Option<TimeDelta>,
    failing_since: Option<DateTime<Utc>>,
    now: DateTime<Utc>,
) -> bool {
    // The same time makes a gap in a chart.
    let longest = interval.and_then(|interval| interval.checked_mul(5)).unwrap_or_default() / 2;
    (-READING_AGE..=longest.max(READING_AGE)).contains(&(now - at)) && failing_since.is_none_or(|since| at > since)
}

fn is_gossip_current(status: &NodeStatus, now: DateTime<Utc>) -> bool {
    let rounds = status.gossip_interval.and_then(|interval| interval.checked_mul(3)).unwrap_or_default();
    status.polled_at.is_some_and(|at| now - at <= rounds.max(GOSSIP_AGE))
}

fn peers(status: &NodeStatus) -> impl Iterator<Item = &Member> {
    status.view.iter().filter(|other| Some(*other) != status.member.as_ref())
}

impl Node {
    fn new(status: &NodeStatus, cluster: &ClusterState, now: DateTime<Utc>) -> Self {
        let latest = |sample: &Sample| Latest {
            current: is_current(sample.at, status.interval_after(sample), status.failing_since, now),
            sample: sample.clone(),
        };
        let readings: Vec<Latest> = status.samples.iter().map(latest).collect();
        let is_polled = status.polled_at.is_some();
        let has_gossip = is_gossip_current(status, now);
        let is_measured = !is_polled && readings.iter().any(|latest| latest.current);
        let peer = |member: &Member| {
            let name = cluster.node(&member.node).map_or(&member.node, |node| &node.name).clone();
            let recently_lost = status.lost_peers.contains(&name);
            Peer { name, state: member.state.clone(), alive: member.alive, recently_lost }
        };
        let mut sees: Vec<Peer> = peers(status).filter(|_| has_gossip).map(peer).collect();
        sees.sort_by(|a, b| a.name.cmp(&b.name));
        let last = status.last_member.as_ref();
        Self {
            name: status.resource.node.clone(),
            health: if is_measured { Health::Up } else { Health::NoData },
            read_only: last.is_some_and(|last| last.read_only),
            version: last.and_then(|last| last.detail(Detail::VERSION)).cloned(),
            sees,
            error: status.error.clone(),
            failing_since: status.failing_since,
            at: status.at,
            data_at: status.data_at,
            readings,
            metrics_interval: status.metrics_interval(),
            is_member: is_polled,
            gossip_at: status.polled_at.filter(|_| has_gossip && status.error.is_none()),
            has_data: true,
            ..Self::default()
        }
    }

    /// Returns its state in a word or two.
    pub fn role(&self) -> &str {
        match (self.health, self.state.as_deref()) {
            (Health::Dead, _) => "Dead",
            (Health::Unreachable, _) => "Unreachable",
            (Health::NoData, _) => "No data",
            (_, Some("Leader")) if !self.is_leader => "No majority",
            (_, Some("Leader")) if self.is_blocked => "Leader, blocked",
            (_, Some("Follower")) if self.is_blocked => "Follower, blocked",
            (_, state) => state.unwrap_or("Up"),
        }
    }

    fn without_data(name: &Name, at: DateTime<Utc>) -> Self {
        Self { name: Some(name.clone()), at, ..Self::default() }
    }

    fn add_state(&mut self, node: &NodeState, cluster: &ClusterState) {
        self.is_blocked = cluster.is_blocked(node);
        self.health = match node.presence {
            Presence::Up => Health::Up,
            Presence::NotPolled | Presence::NotReachableFromHere => Health::NotPolled,
            Presence::Unreadable => Health::Unreachable,
            Presence::Dead | Presence::Missing => Health::Dead,
            _ => Health::NoData,
        };
        self.presence = node.presence;
        self.is_member = true;
        self.is_leader = cluster.leaders.contains(&node.member);
        self.state.clone_from(&node.state);
        self.read_only |= node.is_read_only;
        self.version = node.version.clone().or(self.version.take());
        if let Some(error) = node.error.as_ref().filter(|_| node.presence == Presence::NotReachableFromHere) {
            self.error = Some(format!("its advertised address cannot be reached from here: {error}"));
        }
    }

    /// Returns the peers' report about a node that has not responded.
    pub fn peer_report(&self) -> Option<String> {
        let reason = match self.presence {
            Presence::Up => return None,
            Presence::Dead => return Some("Its peers list it as dead.".to_owned()),
            Presence::Missing => return Some("Its peers no longer list it.".to_owned()),
            Presence::NotPolled => "Not polled. ",
            Presence::NotReachableFromHere => "Its advertised address cannot be reached from here. ",
            _ => "",
        };
        Some(format!("{reason}A peer lists it as {}.", self.state.as_ref()?))
    }
}
