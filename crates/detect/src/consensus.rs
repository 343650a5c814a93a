use std::collections::BTreeMap;

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::internal::with_nodes;
use tidegate_event::{ClusterViews, Event, IssueEvent, IssueKey, Name, Resource, Sample, Severity, Signal};

use crate::figure::duration;
use crate::resources::{Resources, State, Tracked};
use crate::sequence::Span;
use crate::{BlindSpot, Condition, Detector, Finding, Inputs, IssueDetails, PendingIssue};
use alert::Alerts;
use availability::Availability;
pub use builder::ClusterConsensusBuilder;
pub use check::ConsensusCheck;
use commits::Commits;
use fault::NodeFault;
pub use links::LINK_PAUSE;
use links::Links;
use positions::Positions;
use responses::Responses;
use streak::Streak;
use timing::Timing;
pub(crate) use words::host;

mod alert;
mod availability;
mod builder;
mod check;
mod commits;
mod difference;
mod fault;
mod links;
mod node_faults;
mod positions;
mod responses;
mod streak;
#[cfg(test)]
mod tests;
mod timing;
mod words;

/// The maximum numbers of clusters, and of nodes with a fault. An agent monitors a few dozen clusters.
const MAX_CLUSTERS: usize = 10_000;
const MAX_SUBJECTS: usize = 100_000;
/// The metric with the number of starts of a node in the last 15 minutes.
const STARTS_METRIC: &str = "kurrentdb.recent_starts";
/// From this number of recent starts, a node is in a crash loop. It is the default limit of `node-restarting`.
const CRASH_LOOP: u32 = 3;
/// After this number of milliseconds without a start, a node has left its crash loop.
const LONGEST_CRASH: i64 = 60_000;

/// The `cluster-consensus` detector: checks that the nodes of a cluster agree on its members and their states.
///
/// A fault of one node is an issue of that node:
/// - it cannot be read, or others list it as dead,
/// - it is cut off from some or all other nodes,
/// - it has no leader, does not list itself, or stays in a state that should last for seconds,
/// - it rebuilds its index, or its writer has been blocked for 20 s.
///
/// If no node has a fault, the cluster has an issue for different views, several leaders or a wrong number of voting
/// members. Members that are catching up and different versions are no problem. A round without nodes is ignored.
///
/// An issue opens after two rounds in a row with a fault, and closes after a round without one. After 100 s without
/// gossip the state is unknown, and counting starts again.
///
/// While the cluster is unavailable, an issue opens only once the outage has lasted as long as a fault must. The other nodes
/// take seconds to detect a failure, so the node that causes an outage would otherwise open just before the outage itself.
///
/// A source that polls more often while something is wrong sends the samples [`CONFIRM_METRIC`](Self::CONFIRM_METRIC) and
/// [`INTERVAL_METRIC`](Self::INTERVAL_METRIC) before its rounds. A fault must then last as long as it would with regular
/// rounds, and ends after [`ROUNDS_TO_RECOVER`](Self::ROUNDS_TO_RECOVER) rounds without it.
///
/// [`availability`](Self::availability) returns a second detector, `cluster-unavailable`. Its rounds are bad if no node can
/// be read, there is no leader with a majority of the voting members, or there are several. It opens at once if a
/// write has waited for 20 s without any commit.
#[derive(Debug)]
pub struct ClusterConsensus {
    settings: ClusterConsensusBuilder,
    clusters: Resources<History>,
    /// The nodes and clusters with a recent fault or an open issue.
    subjects: Resources<Streak>,
}

/// The data of a cluster that lasts for more than a round.
#[derive(Debug, Default)]
struct History {
    timing: Timing,
    links: Links,
    positions: Positions,
    /// The writes or writers that waited in the last round, each with a summary.
    stalls: Vec<(Resource, String)>,
    /// The latest rounds in a row in which the cluster was unavailable.
    outage: Streak,
    /// The number of recent starts of each node that has any, and the time of the last one.
    starts: BTreeMap<Name, (u32, i64)>,
}

impl State for History {
    fn reset(&mut self) {
        self.links = Links::default();
        self.outage.reset();
    }
}

/// The result of a round for a node or a cluster.
enum Verdict {
    Bad(IssueDetails),
    /// There is no fault, with the observation as a sentence.
    Good(String),
}

impl ClusterConsensus {
    /// The kind of issue.
    pub const KIND: &'static str = "cluster-consensus";
    /// The kind of issue of [`availability`](Self::availability).
    pub const UNAVAILABLE: &'static str = "cluster-unavailable";
    /// The metric of a cluster with the seconds between its regular rounds.
    pub const INTERVAL_METRIC: &'static str = "tidegate.gossip.interval";
    /// The metric of a cluster with the seconds after which a second round confirms a fault.
    pub const CONFIRM_METRIC: &'static str = "tidegate.gossip.confirm";
    /// The number of good rounds in a row after which a source can return to its regular interval.
    pub const ROUNDS_TO_RECOVER: u32 = 2;

    /// Returns the default settings of the detector `cluster-unavailable`.
    pub fn availability() -> ClusterConsensusBuilder {
        ClusterConsensusBuilder::new(Self::UNAVAILABLE, Severity::Critical)
    }

    /// Returns the default settings.
    pub fn builder() -> ClusterConsensusBuilder {
        ClusterConsensusBuilder::new(Self::KIND, Severity::Error)
    }

    /// Returns the leaders of a round by the rule of `cluster-unavailable`, with their names in the gossip.
    ///
    /// A leader needs a majority of the voting members. More than one is a fault.
    pub fn leaders(views: &ClusterViews) -> Vec<Name> {
        let expected = views.expected.and_then(|expected| usize::try_from(expected).ok());
        match Availability::of(&Responses::of(views), expected) {
            Availability::Leader(leader) => vec![leader],
            Availability::Leaders(leaders) => leaders,
            Availability::Unknown(_) | Availability::NoLeader(_) => Vec::new(),
        }
    }

    fn new(settings: ClusterConsensusBuilder) -> Self {
        Self {
            clusters: Resources::new(settings.kind, settings.common.stale_after, MAX_CLUSTERS),
            subjects: Resources::new(settings.kind, settings.common.stale_after, MAX_SUBJECTS),
            settings,
        }
    }

    fn round(&mut self, views: &ClusterViews, findings: &mut Vec<Finding>) {
        let cluster = &views.resource;
        let checked = self.clusters.update(cluster, views.at.timestamp_millis(), |tracked, times| {
            let positions = std::mem::take(&mut tracked.state.positions);
            if !tracked.advance(times) {
                return None;
            }
            tracked.clear_unknown();
            let history = &mut tracked.state;
            let mut check = ConsensusCheck::after(views, &mut history.links);
            history.stalls = if self.settings.kind == Self::UNAVAILABLE {
                positions.waiting_write(cluster).into_iter().collect()
            } else {
                positions.waiting_writers(cluster)
            };
            positions.add_to(&mut check, history.timing.to_open(self.settings.open_rounds).milliseconds);
            history.name_crash_loops(&mut check, times.at);
            let is_new_outage = history.count_outage(&check, times.at, self.settings.open_rounds);
            Some((check, history.timing, is_new_outage))
        });
        let Some((check, timing, is_new_outage)) = checked else { return };
        let may_open = !is_new_outage || self.settings.kind == Self::UNAVAILABLE;
        // The source has already waited for a commit.
        let has_waited = check.commits.stop().is_some() && self.settings.kind == Self::UNAVAILABLE;
        let span =
            if has_waited { Span { count: 1, milliseconds: 0 } } else { timing.to_open(self.settings.open_rounds) };
        for (subject, verdict) in self.verdicts(cluster, &check) {
            let condition = match verdict {
                Verdict::Bad(details) => self
                    .add_bad(&subject, &details.summary, views.at, span, may_open)
                    .then_some(Condition::Met(details)),
                Verdict::Good(cause) => {
                    let closes = self.add_good(&subject, views.at, timing);
                    closes.then(|| Condition::Cleared { cause, evidence: check.evidence() })
                }
            };
            findings.extend(condition.map(|condition| Finding::new(self.key(subject, &check), condition, views.at)));
        }
    }

    /// Returns the key of an issue. That of a cluster has its nodes, so that the ledger can add the cause that one has logged.
    fn key(&self, subject: Resource, check: &ConsensusCheck) -> IssueKey {
        let key = IssueKey::new(self.settings.kind, subject);
        match key.resource().node {
            Some(_) => key,
            None if self.settings.kind == Self::UNAVAILABLE => with_nodes(key, check.outage_nodes()),
            None => with_nodes(key, check.nodes()),
        }
    }

    /// Returns the results for the subjects with a fault now, and for those that had one.
    fn verdicts(&self, cluster: &Resource, check: &ConsensusCheck) -> BTreeMap<Resource, Verdict> {
        let alerts = Alerts {
            check,
            cluster,
            severity: self.settings.common.severity,
            remedy: self.settings.common.remedy.as_ref(),
        };
        if self.settings.kind == Self::UNAVAILABLE {
            let verdict = match check.commits {
                _ if check.is_outage() => Verdict::Bad(alerts.of_outage()),
                Commits::Undecided => return BTreeMap::new(),
                Commits::Seen => Verdict::Good(format!("The cluster commits writes. {}", check.availability.cause())),
                _ => Verdict::Good(check.availability.cause()),
            };
            return BTreeMap::from([(cluster.clone(), verdict)]);
        }
        let mut verdicts = BTreeMap::new();
        for (node, fault) in &check.node_faults {
            verdicts.insert(cluster.clone().with_node(node.clone()), Verdict::Bad(alerts.of_node(node, fault)));
        }
        let mut has_missing = false;
        for subject in self.subjects.of_cluster(cluster) {
            let is_healthy = |node: &&Name| !check.node_faults.contains_key(*node) && !check.undecided.contains(*node);
            let Some(node) = subject.node.as_ref().filter(is_healthy) else { continue };
            let verdict = match check.recovery(node) {
                Some(cause) => Verdict::Good(cause),
                // The other nodes drop a dead member from their views after 30 minutes.
                None if check.is_incomplete() => Verdict::Bad(alerts.of_node(node, &NodeFault::Missing)),
                None => continue,
            };
            has_missing |= matches!(verdict, Verdict::Bad(_));
            verdicts.insert(subject.clone(), verdict);
        }
        let is_open = self.subjects.get(cluster).is_some_and(Tracked::is_open);
        let verdict = match check.node_faults.first_key_value() {
            // The fault of a node hides whether the views agree, so an open issue of the cluster stays open.
            Some((node, fault)) if is_open => Verdict::Bad(alerts.of_node(node, fault)),
            _ => match alerts.of_cluster().filter(|_| is_open || !has_missing) {
                Some(details) => Verdict::Bad(details),
                None => Verdict::Good(check.cause()),
            },
        };
        verdicts.insert(cluster.clone(), verdict);
        verdicts
    }

    /// Counts a round with a fault, which must last for `span`. Returns whether the subject has an issue.
    fn add_bad(&mut self, subject: &Resource, summary: &str, at: DateTime<Utc>, span: Span, may_open: bool) -> bool {
        let is_open = self.subjects.update(subject, at.timestamp_millis(), |tracked, times| {
            tracked.advance(times);
            tracked.clear_unknown();
            tracked.state.summary = Some(summary.to_owned());
            if tracked.state.add_bad(times.at, span) && may_open && !tracked.is_open() {
                tracked.open(times.at);
            }
            Some(tracked.is_open())
        });
        is_open.unwrap_or(false)
    }

    /// Counts a round without a fault. Returns whether the issue of the subject closes.
    fn add_good(&mut self, subject: &Resource, at: DateTime<Utc>, timing: Timing) -> bool {
        let span = timing.to_close(self.settings.close_rounds);
        let ended = self.subjects.update_existing(subject, at.timestamp_millis(), |tracked, times| {
            tracked.advance(times);
            let is_healthy = tracked.state.add_good(times.at, span);
            let is_open = tracked.is_open();
            let has_ended = if is_open { is_healthy } else { tracked.state.good_rounds() >= timing.rounds_to_end() };
            has_ended.then_some(is_open)
        });
        if ended.is_some() {
            self.subjects.remove(subject);
        }
        ended.unwrap_or(false)
    }

    fn add_timing(&mut self, sample: &Sample) {
        self.clusters.update(&sample.resource, sample.at.timestamp_millis(), |tracked, _| {
            tracked.state.timing.observe(sample);
            Some(())
        });
    }

    fn add_position(&mut self, sample: &Sample) {
        let cluster = Resource { node: None, ..sample.resource.clone() };
        self.clusters.update(&cluster, sample.at.timestamp_millis(), |tracked, _| {
            tracked.state.positions.observe(sample);
            Some(())
        });
    }

    /// Records the recent starts of a node. A new start gives it the time of a restart again, except in a crash loop.
    fn add_starts(&mut self, sample: &Sample) {
        let Some(node) = &sample.resource.node else { return };
        let cluster = Resource { node: None, ..sample.resource.clone() };
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a count; the cast saturates")]
        let starts = sample.value() as u32;
        let at = sample.at.timestamp_millis();
        let is_new = self.clusters.update(&cluster, at, |tracked, _| {
            let (before, started_at) = tracked.state.starts.remove(node).unwrap_or((0, at));
            let is_new = starts > before;
            if starts > 0 {
                tracked.state.starts.insert(node.clone(), (starts, if is_new { at } else { started_at }));
            }
            Some(is_new)
        });
        if is_new == Some(true) && starts < CRASH_LOOP {
            self.subjects.update_existing(&sample.resource, at, |tracked, _| {
                tracked.state.reset();
                Some(())
            });
        }
    }
}

impl History {
    /// Counts a round. Returns whether the cluster is unavailable, but not yet for long enough to open an issue.
    fn count_outage(&mut self, check: &ConsensusCheck, at: i64, open_rounds: u32) -> bool {
        if check.availability.leader().is_some() {
            // An outage that flickers must be confirmed too, or it would hold the issues of its nodes for ever.
            self.outage.add_good(at, self.timing.to_open(open_rounds));
            if self.outage.good_rounds() >= self.timing.rounds_to_end() {
                self.outage.reset();
            }
            return false;
        }
        !self.outage.add_bad(at, self.timing.to_open(open_rounds))
    }

    /// Replaces the faults of nodes in a crash loop, which change every few seconds.
    fn name_crash_loops(&self, check: &mut ConsensusCheck, now: i64) {
        for (node, fault) in &mut check.node_faults {
            if let Some(&(starts, at)) = self.starts.get(node)
                && starts >= CRASH_LOOP
                && (now - at).abs() <= LONGEST_CRASH
            {
                *fault = NodeFault::Restarting { starts };
            }
        }
    }
}

impl Detector for ClusterConsensus {
    fn kind(&self) -> &str {
        self.settings.kind
    }

    fn inputs(&self) -> Inputs {
        Inputs::none()
            .with_metrics([Self::INTERVAL_METRIC, Self::CONFIRM_METRIC, STARTS_METRIC])
            .with_metrics(positions::METRICS)
    }

    #[inline]
    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Views(views) if !views.nodes.is_empty() => self.round(views, findings),
            Signal::Event(Event::Metric(sample)) => match &*sample.name {
                Self::INTERVAL_METRIC | Self::CONFIRM_METRIC => self.add_timing(sample),
                STARTS_METRIC => self.add_starts(sample),
                name if positions::METRICS.contains(&name) => self.add_position(sample),
                _ => {}
            },
            Signal::Event(Event::Issue(_)) => self.subjects.observe(signal, findings),
            // The gap of a node concerns other measurements: its gossip is part of each round.
            Signal::Gap { resource, .. } if resource.node.is_none() => self.subjects.observe(signal, findings),
            Signal::Retired { .. } | Signal::Restored { .. } => {
                self.clusters.observe(signal, findings);
                self.subjects.observe(signal, findings);
            }
            Signal::Event(_) | Signal::Views(_) | Signal::Gap { .. } => {}
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let why = || format!("No gossip has been received for {}.", duration(self.settings.common.stale_after));
        self.subjects.tick(now, why, findings);
        // The tick only removes old clusters. Their issues are among the subjects.
        self.clusters.tick(now, String::new, &mut Vec::new());
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        let faults = self.subjects.without_issue(cluster);
        let mut found: Vec<_> =
            faults.filter_map(|(subject, streak)| Some((subject.clone(), streak.summary.clone()?))).collect();
        found.extend(self.clusters.without_issue(cluster).flat_map(|(_, history)| history.stalls.clone()));
        found.retain(|(subject, _)| !self.subjects.get(subject).is_some_and(Tracked::is_open));
        let pending = |(subject, summary)| PendingIssue::new(subject, self.settings.common.severity, summary);
        found.into_iter().map(pending).collect()
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.clusters.blind_spot().or_else(|| self.subjects.blind_spot())
    }

    fn save_progress(&self) -> Option<String> {
        self.subjects.save_progress("")
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.subjects.restore_progress("", saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.subjects.remove(issue.key.resource());
    }
}
