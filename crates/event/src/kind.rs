//! The catalogue of the kinds of issue that tidegate itself opens. Each has a section in the guide.
//!
//! An entry has the kind's title, its severities, the incident that it belongs to, and its *needs*: the data that its detector
//! requires.

mod incident;
mod need;
mod part;

use std::collections::BTreeSet;
use std::sync::LazyLock;

pub use self::incident::Incident;
use self::incident::{
    CONSUMER, DISK, LAG, MISSING_METRICS, NODE_DOWN, NODE_FATAL, NODE_RESTARTING, OVERLOAD, PARKED, Scope,
};
pub use self::need::{Machine, Metric, Need, Request};
pub use self::part::Part;
use crate::Severity::{Critical, Error, Warning};
use crate::{IssueKey, LogLevel, Origin, Resource, Severity};

/// The kind of the issue for a shard whose active agent cannot load the integrations of the API.
pub const API_INTEGRATIONS_FAILING: &str = "api-integrations-failing";
/// The kind of the issue for settings that the agent runs without.
pub const SETTING_UNUSABLE: &str = "setting-unusable";
/// The kind of the issue for missing data.
pub const NOT_MEASURED: &str = "not-measured";
/// The annotation with the title of the issue of a rule or check.
pub const TITLE: &str = "tidegate_title";

/// The kinds with the reason why a node has stopped, from its log.
const LOGGED_STOP: &[&str] = &["log-truncation", "node-fatal"];

const KINDS: &[Kind] = &[
    Kind::reserved("alerts-refused", "Refusal of new").rated(&[Critical]),
    Kind::reserved(API_INTEGRATIONS_FAILING, "Failure to load the integrations of the API in shard").rated(&[Critical]),
    Kind::new("archive-failing", "Archive failures on")
        .rated(&[Error])
        .needs(&[Need::Log(LogLevel::Warning)])
        .unrelated_to_maintenance(),
    Kind::new("auto-scavenge-failed", "Failed auto-scavenge on")
        .needs(&[Need::Log(LogLevel::Error)])
        .unrelated_to_maintenance(),
    Kind::new("calls-failing", "Failing calls on")
        .with_spikes()
        .needs(&[Need::Metric(&Metric::new(&["kurrentdb.incoming_grpc_calls"], "IncomingGrpcCalls"))])
        .part_of(OVERLOAD),
    Kind::reserved("certificate-expiry", "Certificate expiry of")
        .sometimes(Critical)
        .needs(&[Need::Gossip, Need::Tls])
        .unrelated_to_maintenance(),
    Kind::new("client-leak", "Growing calls or connections on").needs(&[
        Need::Metric(&Metric::new(&["kurrentdb.current_incoming_grpc_calls"], "IncomingGrpcCalls")),
        Need::Metric(&Metric::new(&["kurrentdb.kestrel_connections"], "Kestrel")),
    ]),
    Kind::reserved("cluster-consensus", "Problem with")
        .rated(&[Error])
        .sometimes(Warning)
        .needs(&[Need::Gossip])
        .explained_by(LOGGED_STOP)
        .symptom_of("cluster-unavailable")
        .caused_by_restart()
        .part_of(NODE_DOWN),
    Kind::reserved("cluster-unavailable", "Outage of")
        .of_cluster()
        .rated(&[Critical])
        .needs(&[Need::Gossip])
        .explained_by(LOGGED_STOP),
    Kind::new("connector-failed", "Failed")
        .rated(&[Error])
        .about(Part::Connector)
        .needs(&[Need::Request(Request::Connectors)]),
    Kind::new("consumer-lagging", "Lag of")
        .rated(&[Warning, Error])
        .about(Part::Consumer)
        .needs(&[Need::Checkpoint])
        .symptom_of("cluster-unavailable")
        .part_of(CONSUMER),
    Kind::reserved("core-load", "High load on")
        .with_spikes()
        .needs(&[Need::Machine(Machine::Cores), Need::Machine(Machine::Load)]),
    Kind::reserved("detector-failing", "Failure of detector").rated(&[Error]),
    Kind::reserved("disk-full-soon", "Fast growth of disk")
        .sometimes(Critical)
        .about(Part::Volume)
        .needs(&[Need::Machine(Machine::Volumes)])
        .part_of(DISK),
    Kind::reserved("disk-usage", "High usage of disk")
        .sometimes(Critical)
        .about(Part::Volume)
        .needs(&[Need::Machine(Machine::Volumes)])
        .part_of(DISK),
    Kind::new("events-lost", "Lost events before")
        .of_cluster()
        .rated(&[Critical])
        .sometimes(Warning)
        .needs(&[Need::Gossip])
        .unrelated_to_maintenance()
        .permanent(),
    Kind::reserved("gc-pause", "Long garbage collection pauses on")
        .with_spikes()
        .needs(&[Need::Metric(&Metric::new(&["kurrentdb.gc_pause_duration_max_seconds"], "GcPauseDuration"))]),
    Kind::reserved(Kind::DIGEST, "List of further issues for"),
    Kind::reserved("license-expiry", "License expiry of")
        .sometimes(Critical)
        .needs(&[Need::Request(Request::License)])
        .unrelated_to_maintenance(),
    Kind::reserved("listener-unavailable", "Lost connection of integration").about(Part::Integration),
    Kind::reserved("log-truncation", "Log truncation on")
        .rated(&[Error, Critical])
        .needs(&[Need::Log(LogLevel::Information)]),
    Kind::reserved("memory-usage", "High memory usage on")
        .sometimes(Critical)
        .with_spikes()
        .needs(&[Need::Machine(Machine::Memory)]),
    Kind::reserved("monitoring-down", "Monitoring outage of shard").rated(&[Critical]),
    Kind::reserved("node-fatal", "Fatal error on")
        .rated(&[Critical])
        .needs(&[Need::Log(LogLevel::Error)])
        .only_with_source()
        .explained_by(&["log-truncation"])
        .part_of(NODE_FATAL),
    Kind::reserved("node-restarting", "Repeated restarts of")
        .rated(&[Error])
        .needs(&[Need::Gossip])
        .explained_by(LOGGED_STOP)
        .part_of(NODE_RESTARTING),
    Kind::reserved(NOT_MEASURED, "Missing metrics of").rated(&[Error]).sometimes(Warning).part_of(MISSING_METRICS),
    Kind::reserved("projection-faulted", "Faulted").rated(&[Error]).about(Part::Projection).needs(&[
        Need::Request(Request::Projections),
        Need::Metric(&Metric::of_projections(&["kurrentdb.projection_status"])),
    ]),
    Kind::reserved("projection-stalled", "Stalled")
        .rated(&[Warning, Error])
        .about(Part::Projection)
        .needs(&[
            Need::Request(Request::Projections),
            Need::Metric(&Metric::of_projections(&["kurrentdb.projection_progress"])),
        ])
        .part_of(CONSUMER),
    Kind::reserved("projection-state-size", "Large state of")
        .sometimes(Critical)
        .about(Part::Projection)
        .needs(&[Need::Metric(
            &Metric::of_projections(&["kurrentdb.projection_state_size_bound"])
                .since(25, 1)
                .with_occasional("kurrentdb.projection_state_size"),
        )])
        .or_else(Need::Log(LogLevel::Warning)),
    Kind::reserved("queue-delay", "Delays in")
        .with_spikes()
        .needs(&[Need::Metric(&Metric::new(&["kurrentdb.queue_queueing_duration_max_seconds"], "Length in Queues"))])
        .part_of(OVERLOAD),
    Kind::reserved("replication-lag", "Replication lag of").needs(&[Need::Gossip]).part_of(LAG),
    Kind::reserved("scavenge-failed", "Failed scavenge on")
        .needs(&[Need::Log(LogLevel::Error)])
        .only_with_source()
        .unrelated_to_maintenance(),
    Kind::new("scavenge-slow", "Long scavenge on").needs(&[Need::ScavengeStatus]).unrelated_to_maintenance(),
    Kind::new("secondary-index-stalled", "Stalled secondary index on").with_spikes().needs(&[Need::Metric(
        &Metric::of_optional_part(&["kurrentdb.indexes_secondary_gap_bytes"], "secondary index")
            .with_occasional("kurrentdb.indexes_secondary_lag_seconds"),
    )]),
    Kind::new(SETTING_UNUSABLE, "Unusable setting of").rated(&[Warning, Error, Critical]),
    Kind::reserved("sink-unavailable", "Failed deliveries to integration")
        .rated(&[Error, Critical])
        .sometimes(Warning)
        .about(Part::Integration),
    Kind::reserved("source-unavailable", "Failure of source").rated(&[Error]).sometimes(Critical),
    Kind::reserved("standby-missing", "Missing standby of shard"),
    Kind::new("storage-errors", "Storage errors on").rated(&[Warning, Error]).needs(&[Need::Log(LogLevel::Error)]),
    Kind::reserved("store-failing", "Failure of tidegate's storage").rated(&[Warning, Error]),
    Kind::reserved("subscription-parked", "Parked messages of")
        .sometimes(Critical)
        .about(Part::Subscription)
        .needs(&[Need::Metric(&Metric::of_subscriptions(&["kurrentdb.persistent_sub_parked_messages"]))])
        .part_of(PARKED),
    Kind::new("subscription-skipped", "Skipped messages of")
        .rated(&[Error])
        .about(Part::Subscription)
        .needs(&[Need::Metric(&Metric::of_subscriptions(&["kurrentdb.persistent_sub_items_processed"]))])
        .unrelated_to_maintenance()
        .permanent(),
    Kind::reserved("subscription-stalled", "Stalled")
        .rated(&[Warning, Error])
        .about(Part::Subscription)
        .needs(&[
            Need::Request(Request::Subscriptions),
            Need::Metric(&Metric::of_subscriptions(&[
                "kurrentdb.persistent_sub_last_known_event_number",
                "kurrentdb.persistent_sub_last_known_event_commit_position",
            ])),
            Need::Metric(&Metric::of_subscriptions(&[
                "kurrentdb.persistent_sub_checkpointed_event_number",
                "kurrentdb.persistent_sub_checkpointed_event_commit_position",
            ])),
        ])
        .part_of(CONSUMER),
    Kind::reserved("target-incomplete", "Incomplete metrics of").needs(&[Need::Target]).only_with_source(),
    Kind::reserved("target-unavailable", "Missing metrics of")
        .rated(&[Error])
        .needs(&[Need::Target])
        .only_with_source(),
    Kind::reserved("test-failed", "Failed test of integration").rated(&[Error]).about(Part::Integration),
    Kind::reserved("unstable-leadership", "Frequent leader changes in")
        .of_cluster()
        .needs(&[Need::Gossip])
        .caused_by_restart(),
    Kind::reserved("volume-missing", "Unusable volume")
        .rated(&[Error])
        .about(Part::Volume)
        .needs(&[Need::NamedVolumes]),
];

/// A kind of issue of the detectors, the router or the agent.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "independent properties")]
pub struct Kind {
    /// The name, such as `core-load`.
    pub name: &'static str,
    /// The text before the resource in the title of an issue whose problem has ended, such as `High load on`.
    pub title: &'static str,
    /// The meaning of the part of its resource.
    pub part: Part,
    /// Whether its issues have no node.
    pub is_of_cluster: bool,
    /// The default severities, which the key `severity` replaces.
    severities: &'static [Severity],
    /// The severity of its second threshold, or of its lesser problems.
    other_severity: Option<Severity>,
    /// The incident that such an issue can be a part of.
    pub incident: Option<Incident>,
    /// The data that its detector needs. Empty for the kinds about tidegate itself.
    pub needs: &'static [Need],
    /// Data that replaces all of `needs`.
    pub fallback: Option<Need>,
    /// The kinds whose open issues on the same node explain it. Its message quotes their causes.
    pub explained_by: &'static [&'static str],
    /// The kind whose open issue on the cluster keeps this one from opening.
    pub symptom_of: Option<&'static str>,
    /// Whether its cause mentions an index merge or a scavenge on its node.
    pub mentions_maintenance: bool,
    /// Whether an orderly restart of one node at a time can open it. The mute for a rolling restart covers these kinds.
    pub is_caused_by_restart: bool,
    /// Whether its value often exceeds the threshold for some seconds on a healthy node, unlike the usage of a disk.
    pub has_spikes: bool,
    /// Whether its detector is off until a source for its needs is configured.
    pub is_only_with_source: bool,
    /// Whether its problem never ends, so that a person must close the issue.
    pub is_permanent: bool,
    /// Whether a rule or check with its name is an error. Otherwise that replaces the detector.
    pub is_reserved: bool,
}

/// The methods for the rows.
impl Kind {
    /// The name of the digest.
    pub const DIGEST: &str = "issue-digest";

    const fn new(name: &'static str, title: &'static str) -> Self {
        Self {
            name,
            title,
            part: Part::Other,
            is_of_cluster: false,
            severities: &[Warning],
            other_severity: None,
            incident: None,
            needs: &[],
            fallback: None,
            explained_by: &[],
            symptom_of: None,
            mentions_maintenance: true,
            is_caused_by_restart: false,
            has_spikes: false,
            is_only_with_source: false,
            is_permanent: false,
            is_reserved: false,
        }
    }

    /// Creates a kind that is older than rules. A new kind must not reserve its name, because a user's rule may have it.
    const fn reserved(name: &'static str, title: &'static str) -> Self {
        Self { is_reserved: true, ..Self::new(name, title) }
    }

    const fn needs(self, needs: &'static [Need]) -> Self {
        Self { needs, ..self }
    }

    const fn about(self, part: Part) -> Self {
        Self { part, is_of_cluster: part.is_reader(), ..self }
    }

    const fn of_cluster(self) -> Self {
        Self { is_of_cluster: true, ..self }
    }

    const fn rated(self, severities: &'static [Severity]) -> Self {
        Self { severities, ..self }
    }

    const fn sometimes(self, severity: Severity) -> Self {
        Self { other_severity: Some(severity), ..self }
    }

    const fn or_else(self, fallback: Need) -> Self {
        Self { fallback: Some(fallback), ..self }
    }

    const fn part_of(self, incident: Incident) -> Self {
        Self { incident: Some(incident), ..self }
    }

    const fn explained_by(self, explained_by: &'static [&'static str]) -> Self {
        Self { explained_by, ..self }
    }

    const fn symptom_of(self, cause: &'static str) -> Self {
        Self { symptom_of: Some(cause), ..self }
    }

    const fn unrelated_to_maintenance(self) -> Self {
        Self { mentions_maintenance: false, ..self }
    }

    const fn caused_by_restart(self) -> Self {
        Self { is_caused_by_restart: true, ..self }
    }

    const fn permanent(self) -> Self {
        Self { is_permanent: true, ..self }
    }

    const fn with_spikes(self) -> Self {
        Self { has_spikes: true, ..self }
    }

    const fn only_with_source(self) -> Self {
        Self { is_only_with_source: true, ..self }
    }
}

impl Kind {
    /// All kinds, sorted by name.
    pub const ALL: &[Self] = KINDS;

    /// Returns the kind with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        KINDS.iter().find(|kind| kind.name == name)
    }

    /// Returns the kind of an issue; `None` for alerts of other programs, groups, rules, checks and custom kinds.
    pub fn of(issue: &IssueKey) -> Option<&'static Self> {
        let is_built_in = issue.origin() == Origin::Own && issue.annotations().value(TITLE).is_none();
        is_built_in.then(|| Self::named(issue.kind()))?
    }

    /// Returns the needs of all kinds, each once.
    pub fn all_needs() -> &'static [Need] {
        static NEEDS: LazyLock<Vec<Need>> = LazyLock::new(|| {
            let mut needs = Vec::new();
            for need in KINDS.iter().flat_map(|kind| kind.needs.iter().chain(&kind.fallback)) {
                if !needs.contains(need) {
                    needs.push(*need);
                }
            }
            needs
        });
        &NEEDS
    }

    /// Returns the severities that its issues can have, with the `configured` value of the key `severity`.
    pub fn severities(&self, configured: Option<Severity>) -> BTreeSet<Severity> {
        let main = if configured.is_some() { configured.as_slice() } else { self.severities };
        // A lesser problem is never more severe than the configured severity.
        let other =
            self.other_severity.filter(|other| *other == Critical || configured.is_none_or(|main| *other < main));
        main.iter().copied().chain(other).collect()
    }

    /// Returns whether it needs the log of KurrentDB.
    pub fn needs_log(&self) -> bool {
        self.needs.iter().any(|need| matches!(need, Need::Log(_)))
    }

    /// Returns whether it is about a target of the source `prometheus`.
    pub fn needs_target(&self) -> bool {
        self.needs.contains(&Need::Target)
    }

    /// Returns the other kinds whose alerts can cover its own.
    pub fn related(&self) -> impl Iterator<Item = &'static Self> {
        self.covers().filter_map(|(name, _)| Self::named(name))
    }

    /// Returns whether its alerts can cover those of another kind.
    pub fn is_cover(&self) -> bool {
        KINDS.iter().flat_map(Self::covers).any(|(name, _)| name == self.name)
    }

    /// Returns the issues whose alerts can cover its own about `resource`.
    pub fn covering_keys(&self, resource: Resource) -> impl Iterator<Item = IssueKey> {
        self.covers().filter_map(move |(name, scope)| {
            let wider = match scope {
                Scope::Same => resource.clone(),
                Scope::Node => Resource { node: Some(resource.node.clone()?), part: None, ..resource.clone() },
                Scope::Cluster => Resource { cluster: resource.cluster.clone(), ..Resource::new() },
            };
            Some(IssueKey::new(name, wider))
        })
    }

    fn covers(&self) -> impl Iterator<Item = (&'static str, Scope)> {
        let all = self.incident.map_or(&[][..], |incident| incident.covers);
        all.iter().copied().filter(|(name, _)| *name != self.name)
    }
}
