//! Derives the health of each node from its own gossip, that of its peers, and the age of its readings.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, TimeDelta, Utc};
use serde::Serialize;
use tidegate_event::internal::Kind;
use tidegate_event::{Detail, IssueEvent, Member, Name, Origin, Sample, Severity, time};
use tidegate_router::NodeStatus;

use crate::api::optional_time;

/// How long a reading is current at least.
const READING_AGE: TimeDelta = TimeDelta::minutes(1);
/// How long gossip is current at least: three rounds at the default interval, with a margin.
const GOSSIP_AGE: TimeDelta = TimeDelta::seconds(100);

/// Whether a node works.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Health {
    /// It responds with its gossip. A machine without gossip has current readings.
    Up,
    /// It is not polled, and a peer lists it as alive.
    NotPolled,
    /// Its gossip cannot be read, and its peers do not agree that it is dead.
    Unreachable,
    /// It does not respond, and all peers that list it do so as dead.
    Dead,
    /// There is no current data.
    #[default]
    NoData,
}

/// A node with its latest readings.
#[derive(Debug, Default, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent properties")]
pub(crate) struct Node {
    pub(crate) name: Option<Name>,
    pub(crate) open_issues: usize,
    /// The highest severity of its open issues.
    pub(crate) severity: Option<Severity>,
    pub(crate) health: Health,
    /// The current state in the cluster, such as `Leader`: its own report, or else that of a peer.
    pub(crate) state: Option<Name>,
    pub(crate) read_only: bool,
    /// The last reported version.
    pub(crate) version: Option<Name>,
    /// The other members, as its current gossip lists them.
    pub(crate) sees: Vec<Peer>,
    /// The error of the last request for gossip.
    pub(crate) error: Option<String>,
    #[serde(serialize_with = "optional_time")]
    pub(crate) failing_since: Option<DateTime<Utc>>,
    /// The time of the last data from or about the node, or of the last failed request.
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    /// The time of the last data from the node, if it [has any](Self::has_data).
    #[serde(skip)]
    pub(crate) data_at: DateTime<Utc>,
    pub(crate) readings: Vec<Latest>,
    #[serde(skip)]
    pub(crate) metrics_interval: Option<TimeDelta>,
    /// Whether it leads a majority. A leader that is cut off keeps its `state` for a while.
    #[serde(skip)]
    pub(crate) is_leader: bool,
    /// Whether it is polled for gossip, or listed in that of a peer.
    #[serde(skip)]
    pub(crate) is_member: bool,
    /// The time of its gossip, if that is current.
    #[serde(skip)]
    pub(crate) gossip_at: Option<DateTime<Utc>>,
    /// Whether the node itself has been measured or polled.
    #[serde(skip)]
    pub(crate) has_data: bool,
}

/// A member in the gossip of another node.
#[derive(Debug, Serialize)]
pub(crate) struct Peer {
    pub(crate) name: Name,
    pub(crate) state: Name,
    pub(crate) alive: bool,
    /// Whether it was listed as dead in the last minute, although it responded.
    pub(crate) recently_lost: bool,
}

/// The latest value of a metric.
#[derive(Debug, Serialize)]
pub(crate) struct Latest {
    #[serde(flatten)]
    pub(crate) sample: Sample,
    pub(crate) current: bool,
}

/// The names of the polled nodes, by their names in the gossip.
struct Names<'a>(BTreeMap<&'a Name, &'a Name>);

/// Returns the nodes by name: those with readings, those in the gossip of a peer, and those with an issue of tidegate.
///
/// The issues of `rules` and of scraped targets add no node: it has no readings, and would be shown as having no data.
pub(super) fn list(
    statuses: &[NodeStatus],
    issues: &[&IssueEvent],
    rules: &BTreeSet<Name>,
    now: DateTime<Utc>,
) -> Vec<Node> {
    let names = Names::new(statuses);
    let mut nodes: BTreeMap<Option<Name>, Node> = BTreeMap::new();
    let mut reports: BTreeMap<&Name, Vec<&Member>> = BTreeMap::new();
    for status in statuses {
        nodes.insert(status.resource.node.clone(), Node::new(status, &names, now));
    }
    for status in statuses.iter().filter(|status| is_gossip_current(status, now)) {
        for member in peers(status) {
            let name = names.of(&member.node);
            nodes.entry(Some(name.clone())).or_insert_with(|| Node::without_data(name, status.at));
            reports.entry(name).or_default().push(member);
        }
    }
    for (name, reports) in reports {
        nodes.entry(Some(name.clone())).and_modify(|node| node.add_reports(&reports));
    }
    for leader in statuses.iter().filter(|status| is_gossip_current(status, now)).flat_map(|status| &status.leaders) {
        nodes.entry(Some(names.of(leader).clone())).and_modify(|node| node.is_leader = true);
    }
    for issue in issues {
        let name = &issue.key.resource().node;
        let kind = issue.key.kind();
        let adds_node = issue.key.origin() == Origin::Own
            && !rules.contains(kind)
            && !Kind::named(kind).is_some_and(Kind::needs_target);
        if let Some(own) = name.as_ref().filter(|_| adds_node) {
            nodes.entry(name.clone()).or_insert_with(|| Node::without_data(own, issue.at));
        }
    }
    for issue in issues {
        if let Some(node) = nodes.get_mut(&issue.key.resource().node) {
            node.open_issues += 1;
            node.severity = node.severity.max(Some(issue.severity));
        }
    }
    nodes.into_values().collect()
}

/// Returns whether a value is recent, and was not measured before its node stopped responding.
pub(super) fn is_current(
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

impl<'a> Names<'a> {
    fn new(statuses: &'a [NodeStatus]) -> Self {
        let names = |status: &'a NodeStatus| Some((&status.last_member.as_ref()?.node, status.resource.node.as_ref()?));
        Self(statuses.iter().filter_map(names).collect())
    }

    fn of(&self, member: &'a Name) -> &'a Name {
        self.0.get(member).copied().unwrap_or(member)
    }
}

impl Node {
    fn new<'a>(status: &'a NodeStatus, names: &Names<'a>, now: DateTime<Utc>) -> Self {
        let latest = |sample: &Sample| Latest {
            current: is_current(sample.at, status.interval_after(sample), status.failing_since, now),
            sample: sample.clone(),
        };
        let readings: Vec<Latest> = status.samples.iter().map(latest).collect();
        let is_polled = status.polled_at.is_some();
        let has_gossip = is_gossip_current(status, now);
        let health = match () {
            () if has_gossip && status.error.is_some() => Health::Unreachable,
            () if has_gossip || (!is_polled && readings.iter().any(|latest| latest.current)) => Health::Up,
            () => Health::NoData,
        };
        let peer = |member: &'a Member| {
            let name = names.of(&member.node).clone();
            let recently_lost = status.lost_peers.contains(&name);
            Peer { name, state: member.state.clone(), alive: member.alive, recently_lost }
        };
        let mut sees: Vec<Peer> = peers(status).filter(|_| has_gossip).map(peer).collect();
        sees.sort_by(|a, b| a.name.cmp(&b.name));
        let own = status.member.as_ref().filter(|_| has_gossip);
        let last = status.last_member.as_ref();
        Self {
            name: status.resource.node.clone(),
            health,
            state: own.map(|own| own.state.clone()),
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
            gossip_at: status.polled_at.filter(|_| health == Health::Up),
            has_data: true,
            ..Self::default()
        }
    }

    /// Returns its state in a word or two.
    pub(crate) fn role(&self) -> &str {
        match (self.health, self.state.as_deref()) {
            (Health::Dead, _) => "Dead",
            (Health::Unreachable, _) => "Unreachable",
            (Health::NoData, _) => "No data",
            (_, Some("Leader")) if !self.is_leader => "No majority",
            (_, state) => state.unwrap_or("Up"),
        }
    }

    fn without_data(name: &Name, at: DateTime<Utc>) -> Self {
        Self { name: Some(name.clone()), at, ..Self::default() }
    }

    /// Completes a node without gossip of its own by its entries in the gossip of its peers.
    fn add_reports(&mut self, reports: &[&Member]) {
        if self.gossip_at.is_some() {
            return;
        }
        let alive = reports.iter().find(|member| member.alive);
        self.health = match alive {
            None => Health::Dead,
            Some(_) if self.is_member => self.health,
            Some(_) => Health::NotPolled,
        };
        self.is_member = true;
        self.state = alive.map(|member| member.state.clone());
        self.read_only |= reports.iter().any(|member| member.read_only);
        if self.version.is_none() {
            self.version = reports.iter().find_map(|member| member.detail(Detail::VERSION)).cloned();
        }
    }
}
