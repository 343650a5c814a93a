use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::fleet;
use tidegate_event::internal::{with_hints, with_nodes};
use tidegate_event::{
    ClusterState, ClusterViews, Event, IssueEvent, IssueKey, Name, Presence, Resource, Sample, Severity, Signal,
};

use crate::cadence::Cadence;
use crate::figure::duration;
use crate::internal::waiting_to_close;
use crate::kurrentdb::cluster::{derive_state, samples};
use crate::resources::{Resources, State as _, Tracked, join_progress, split_progress};
use crate::sequence::Span;
use crate::{BlindSpot, ClusterRound, ClusterRounds, Condition, Detector, Finding, Inputs, IssueDetails, PendingIssue};
use alert::{Alert, Alerts};
pub use builder::ClusterConsensusBuilder;
pub use check::ConsensusCheck;
use commits::Commits;
pub(crate) use fault::{CHECK_MEMBERS, SET_SIZE, is_silent};
use fault::{ClusterFault, NodeFault};
use history::{Assessment, History};
pub use impact::Impact;
pub use links::LINK_PAUSE;
pub(crate) use node_faults::is_member;
pub use setup::SetupWarning;
use streak::Streak;
use timing::Timing;
pub(crate) use words::{list, machines};

mod alert;
mod availability;
mod builder;
mod check;
mod commits;
mod difference;
mod edits;
mod fault;
mod history;
mod impact;
mod links;
mod node_faults;
mod positions;
mod setup;
mod streak;
mod surplus;
#[cfg(test)]
mod tests;
mod timing;
mod words;

/// The maximum numbers of clusters, and of nodes with a fault.
const MAX_CLUSTERS: usize = fleet::MAX_CLUSTERS;
const MAX_SUBJECTS: usize = fleet::MAX_NODES + fleet::MAX_CLUSTERS;
/// The milliseconds for which running nodes can disagree in a healthy cluster, such as during an election.
const BRIEF: i64 = 5_000;

/// The `cluster-consensus` detector: checks that the nodes of a cluster agree on its members and their states.
///
/// A fault of one node is an issue of that node:
/// - it cannot be read, or others list it as dead,
/// - it is cut off from some or all other nodes,
/// - it has no leader, does not list itself, or stays in a state that should last for seconds,
/// - it stays the leader, but lists no majority as its followers,
/// - it rebuilds its index, or its writer has been blocked for 20 s.
///
/// If no node has a fault, the cluster has an issue for different views, several leaders or a wrong number of voting
/// members. Members that are catching up and different versions are no problem. A round without nodes is ignored.
///
/// The cluster has warnings about its monitoring, such as a size in doubt, or a configuration that differs from the cluster.
///
/// An issue opens after two rounds in a row with a fault, and closes after a round without one. After 100 s without
/// gossip, or one and a half intervals of a slower source, the state is unknown, and counting starts again.
///
/// While the cluster is unavailable, an issue opens only once the outage has lasted as long as a fault must. The other nodes
/// take seconds to detect a failure, so the node that causes an outage would otherwise open just before the outage itself.
/// After an outage, the running nodes get the same time to agree again.
///
/// A source that polls more often while something is wrong sends the samples [`CONFIRM_METRIC`](Self::CONFIRM_METRIC) and
/// [`INTERVAL_METRIC`](Self::INTERVAL_METRIC) before its rounds. A fault must then last as long as it would with regular
/// rounds, and ends after [`ROUNDS_TO_RECOVER`](Self::ROUNDS_TO_RECOVER) rounds without it.
///
/// [`availability`](Self::availability) returns a second detector, `cluster-unavailable`. Its rounds are bad if no node can
/// be read, no node leads a majority or stays the leader, or several nodes lead. It opens at once if a
/// write has waited for 20 s without any commit.
///
/// **Inputs**: [gossip rounds](tidegate_event::ClusterViews), with a [`View::new`](tidegate_event::View::new) for each
/// node that responds. Optionally log lines, `kurrentdb.commit_wait_seconds`, `kurrentdb.has_committed`,
/// `kurrentdb.index_rebuild_progress`, `kurrentdb.recent_starts` and `kurrentdb.writer_blocked_seconds`.
#[derive(Debug)]
pub struct ClusterConsensus {
    settings: ClusterConsensusBuilder,
    rounds: ClusterRounds,
    clusters: Resources<History>,
    /// The nodes and clusters with a recent fault or an open issue.
    subjects: Resources<Streak>,
}

/// The two detectors that share this implementation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Focus {
    Nodes,
    Availability,
}

impl Focus {
    fn kind(self) -> &'static str {
        match self {
            Self::Nodes => ClusterConsensus::KIND,
            Self::Availability => ClusterConsensus::UNAVAILABLE,
        }
    }
}

/// The conditions under which a fault opens an issue.
#[derive(Clone, Copy)]
struct Opening {
    span: Span,
    is_allowed: bool,
    /// Whether the fault can be a disagreement of running nodes that ends within seconds.
    may_converge: bool,
    /// Whether the source has already seen the fault last.
    is_proven: bool,
}

/// The result of a round for a node or a cluster.
enum SubjectHealth {
    Bad(Alert),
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
        ClusterConsensusBuilder::new(Focus::Availability, Severity::Critical)
    }

    /// Returns the default settings.
    pub fn builder() -> ClusterConsensusBuilder {
        ClusterConsensusBuilder::new(Focus::Nodes, Severity::Error)
    }

    /// Returns the leaders of a round by the rule of `cluster-unavailable`, with their names in the gossip.
    ///
    /// A leader needs a majority of the voting members. More than one is a fault.
    pub fn leaders(views: &ClusterViews) -> Vec<Name> {
        derive_state(views).leaders
    }

    fn new(settings: ClusterConsensusBuilder) -> Self {
        Self {
            rounds: ClusterRounds::default(),
            clusters: Resources::new(settings.focus.kind(), settings.common.stale_after, MAX_CLUSTERS),
            subjects: Resources::new(settings.focus.kind(), settings.common.stale_after, MAX_SUBJECTS),
            settings,
        }
    }

    fn round(&mut self, mut round: ClusterRound<'_>, findings: &mut Vec<Finding>) {
        let (cluster, at) = (&round.views.resource, round.views.at);
        let assessed = self.clusters.update(cluster, at.timestamp_millis(), |tracked, times| {
            let samples = std::mem::take(&mut tracked.state.samples);
            if round.is_derived {
                for sample in &samples {
                    samples::add(Arc::make_mut(&mut round.state), sample);
                }
            }
            tracked.advance(times).then(|| {
                tracked.clear_unknown();
                (tracked.state.assess(&round, &self.settings, times.at), tracked.cadence)
            })
        });
        let Some((assessed, cadence)) = assessed else { return };
        let (check, timing) = (&assessed.check, assessed.timing);
        // A new start gives a node the time of a restart again.
        for node in &assessed.restarted {
            self.subjects.update_existing(
                &cluster.clone().with_node(node.clone()),
                at.timestamp_millis(),
                |node, _| {
                    node.state.reset();
                    Some(())
                },
            );
        }
        for (subject, verdict) in self.verdicts(cluster, check, &round.state) {
            let trouble =
                if let SubjectHealth::Bad(alert) = &verdict { Some(Arc::clone(&alert.trouble)) } else { None };
            let condition = match verdict {
                SubjectHealth::Bad(alert) => {
                    let opening = self.opening(&subject, &assessed, &round.state);
                    let is_open = self.add_bad(&subject, &alert, at, opening, cadence);
                    let is_held = assessed.is_converging && opening.may_converge;
                    (is_open && !is_held).then_some(Condition::Met(alert.details))
                }
                SubjectHealth::Good(cause) if self.add_good(&subject, at, timing) => {
                    Some(Condition::Cleared { cause, evidence: check.evidence() })
                }
                SubjectHealth::Good(cause) => {
                    // The default wait lasts seconds, and is not worth an update.
                    if self.settings.close_rounds > 1 && self.subjects.get(&subject).is_some_and(Tracked::is_open) {
                        findings.push(waiting_to_close(self.key(subject, check), &cause, at));
                    }
                    continue;
                }
            };
            let began_at = self.subjects.get(&subject).and_then(Tracked::began_at);
            let finding = |condition| Finding::new(self.key(subject, check), condition, at).since(began_at);
            findings.extend(condition.map(|condition| finding(condition).with_trouble(trouble)));
        }
    }

    fn opening(&self, subject: &Resource, assessed: &Assessment, state: &ClusterState) -> Opening {
        let span = assessed.timing.to_open(self.settings.open_rounds);
        let opening = Opening { span, is_allowed: true, may_converge: false, is_proven: false };
        match self.settings.focus {
            // The source has already waited for a commit.
            Focus::Availability if assessed.check.commits.stop().is_some() => {
                Opening { span: Span { count: 1, milliseconds: 0 }, ..opening }
            }
            Focus::Availability => Opening { is_allowed: !assessed.awaits_proof, ..opening },
            Focus::Nodes if subject.part.is_some() => Opening { span: SetupWarning::span(subject), ..opening },
            Focus::Nodes => {
                let may_converge = match &subject.node {
                    Some(name) => state.node(name).is_some_and(|node| {
                        node.is_alive()
                            && node.presence != Presence::Unreadable
                            && node.blocked_for.is_none_or(|time| time.is_zero())
                    }),
                    None => !matches!(assessed.check.cluster_fault, Some(ClusterFault::Voters { .. })),
                };
                let is_proven = subject.node.is_some() && subject.node == state.lone_leader;
                Opening { span, is_allowed: !assessed.is_new_outage, may_converge, is_proven }
            }
        }
    }

    /// Returns the key of an issue. That of a cluster has its nodes, so that the ledger can add the cause that one has logged.
    fn key(&self, subject: Resource, check: &ConsensusCheck) -> IssueKey {
        let key = IssueKey::new(self.settings.focus.kind(), subject);
        // The summary of a fault states whether the cluster accepts writes.
        let is_outage = self.settings.focus == Focus::Nodes && key.resource().part.is_none() && check.is_outage();
        let key = with_hints(key, |hints| hints.is_outage = is_outage);
        match key.resource().node {
            Some(_) => key,
            None if key.resource().part.is_some() => key,
            None if self.settings.focus == Focus::Availability => with_nodes(key, check.outage_nodes()),
            None => with_nodes(key, check.nodes()),
        }
    }

    /// Returns the results for the subjects with a fault now, and for those that had one.
    fn verdicts(
        &self,
        cluster: &Resource,
        check: &ConsensusCheck,
        state: &ClusterState,
    ) -> BTreeMap<Resource, SubjectHealth> {
        let alerts = Alerts {
            check,
            state,
            cluster,
            severity: self.settings.common.severity,
            remedy: self.settings.common.remedy.as_ref(),
        };
        if self.settings.focus == Focus::Availability {
            let verdict = match check.commits {
                _ if check.is_outage() => SubjectHealth::Bad(alerts.of_outage()),
                Commits::Undecided => return BTreeMap::new(),
                _ if state.lone_leader.is_some() => {
                    SubjectHealth::Good(format!("{} stays the leader, but shows no majority.", list(&state.leaders)))
                }
                Commits::Seen => {
                    SubjectHealth::Good(format!("The cluster commits writes. {}", check.availability.cause()))
                }
                _ => SubjectHealth::Good(check.availability.cause()),
            };
            return BTreeMap::from([(cluster.clone(), verdict)]);
        }
        let mut verdicts = BTreeMap::new();
        for (node, fault) in &check.node_faults {
            verdicts.insert(cluster.clone().with_node(node.clone()), SubjectHealth::Bad(alerts.of_node(node, fault)));
        }
        let mut has_missing = false;
        for subject in self.subjects.of_cluster(cluster) {
            let is_healthy = |node: &&Name| !check.node_faults.contains_key(*node) && !check.undecided.contains(*node);
            let Some(node) = subject.node.as_ref().filter(is_healthy) else { continue };
            let verdict = match check.recovery(node) {
                Some(cause) => SubjectHealth::Good(cause),
                // A load balancer is polled as a node only while no member can be read.
                None if state.setup.configured.contains(node) && state.nodes.iter().all(|one| one.name != *node) => {
                    SubjectHealth::Good(format!("tidegate no longer polls {node} as a node."))
                }
                // The other nodes drop a dead member from their views after 30 minutes.
                None if check.is_incomplete() => SubjectHealth::Bad(alerts.of_node(node, &NodeFault::Missing)),
                None => continue,
            };
            has_missing |= matches!(verdict, SubjectHealth::Bad(_));
            verdicts.insert(subject.clone(), verdict);
        }
        let is_open = self.subjects.get(cluster).is_some_and(Tracked::is_open);
        let verdict = match check.first_fault() {
            // The fault of a node hides whether the views agree, so an open issue of the cluster stays open.
            Some((node, fault)) if is_open && check.cluster_fault.is_none() => {
                SubjectHealth::Bad(alerts.of_node(node, fault))
            }
            _ => match alerts.of_cluster() {
                Some(alert) if is_open || !has_missing => SubjectHealth::Bad(alert),
                _ => SubjectHealth::Good(check.cause()),
            },
        };
        verdicts.insert(cluster.clone(), verdict);
        let warnings =
            SetupWarning::ALL.into_iter().filter(|warning| check.leader().is_some() || !warning.needs_leader());
        verdicts.extend(warnings.filter_map(|warning| self.setup_verdict(warning, cluster, state)));
        verdicts
    }

    fn setup_verdict(
        &self,
        warning: SetupWarning,
        cluster: &Resource,
        state: &ClusterState,
    ) -> Option<(Resource, SubjectHealth)> {
        let subject = warning.resource(cluster);
        let verdict = match warning.details(cluster, state) {
            Some(details) => {
                let details = IssueDetails { severity: self.severity(&subject), ..details };
                SubjectHealth::Bad(Alert { trouble: Arc::new(warning.trouble(state, &details.remedy)), details })
            }
            None => self.subjects.get(&subject).map(|_| SubjectHealth::Good(warning.recovery(state)))?,
        };
        Some((subject, verdict))
    }

    fn severity(&self, subject: &Resource) -> Severity {
        let severity = self.settings.common.severity;
        if SetupWarning::is_issue(self.kind(), subject) { severity.min(Severity::Warning) } else { severity }
    }

    /// Counts a round with a fault. Returns whether the subject has an issue.
    fn add_bad(
        &mut self,
        subject: &Resource,
        alert: &Alert,
        at: DateTime<Utc>,
        opening: Opening,
        cadence: Cadence,
    ) -> bool {
        let is_open = self.subjects.update(subject, at.timestamp_millis(), |tracked, times| {
            tracked.advance(times);
            // A subject exists only during a fault, which is too short to learn the interval.
            tracked.cadence = cadence;
            tracked.clear_unknown();
            tracked.state.alert = Some(Box::new(alert.clone()));
            tracked.state.is_brief =
                opening.may_converge && !opening.is_proven && tracked.state.lasted(times.at) < BRIEF;
            if tracked.state.add_bad(times.at, opening.span) && opening.is_allowed && !tracked.is_open() {
                tracked.open(times.at - tracked.state.lasted(times.at).max(alert::waited(&alert.details)));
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

    fn add_sample(&mut self, sample: &Sample) {
        let cluster = Resource { node: None, ..sample.resource.clone() };
        self.clusters.update(&cluster, sample.at.timestamp_millis(), |tracked, _| {
            tracked.state.add_sample(sample);
            Some(())
        });
    }
}

impl Detector for ClusterConsensus {
    fn kind(&self) -> &str {
        self.settings.focus.kind()
    }

    fn inputs(&self) -> Inputs {
        let inputs = ClusterRounds::inputs();
        let inputs = if self.settings.focus == Focus::Nodes { inputs.with_logs() } else { inputs };
        inputs.with_metrics([Self::INTERVAL_METRIC, Self::CONFIRM_METRIC]).with_metrics(samples::METRICS)
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        if let Some(round) = self.rounds.observe(signal).filter(|round| !round.views.nodes.is_empty()) {
            return self.round(round, findings);
        }
        match signal {
            Signal::Event(Event::Metric(sample)) => match &*sample.name {
                Self::INTERVAL_METRIC | Self::CONFIRM_METRIC => self.add_sample(sample),
                name if samples::METRICS.contains(&name) => self.add_sample(sample),
                _ => {}
            },
            Signal::Event(Event::Log(record)) if surplus::is_reported_by(record) => {
                let cluster = Resource { cluster: record.resource.cluster.clone(), ..Resource::new() };
                let now = self.clusters.now();
                self.clusters.update_existing(&cluster, record.at.timestamp_millis(), |tracked, times| {
                    tracked.state.surplus.add(record, now.unwrap_or(times.at))
                });
            }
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
        let pending = |subject: &Resource, summary| PendingIssue::new(subject.clone(), self.severity(subject), summary);
        let faults = self.subjects.without_issue(cluster).filter_map(|(subject, streak)| {
            let Alert { details, trouble } = streak.alert.as_deref()?.clone();
            Some(PendingIssue {
                is_observation: streak.is_brief,
                trouble: Some(trouble),
                ..PendingIssue::of(subject.clone(), details)
            })
        });
        let stalls = self.clusters.without_issue(cluster).flat_map(|(_, history)| &history.stalls);
        let all = faults.chain(stalls.map(|(subject, summary)| pending(subject, summary)));
        all.filter(|pending| !self.subjects.get(&pending.resource).is_some_and(Tracked::is_open)).collect()
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.clusters.blind_spot().or_else(|| self.subjects.blind_spot())
    }

    fn save_progress(&self) -> Option<String> {
        join_progress(self.subjects.save_progress(""), self.clusters.save_progress(""))
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        let (subjects, clusters) = split_progress(saved);
        self.subjects.restore_progress("", subjects, pause);
        self.clusters.restore_progress("", clusters, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.subjects.remove(issue.key.resource());
    }
}
