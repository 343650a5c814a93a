//! The table of the kinds of issue that tidegate itself opens. Each has a section in the guide.

use chrono::TimeDelta;

use crate::{IssueKey, Origin};

/// The kind of the issue for a shard whose active agent cannot load the integrations of the API.
pub const API_INTEGRATIONS_FAILING: &str = "api-integrations-failing";

const KINDS: &[Kind] = &[
    Kind::new("alerts-refused", "Refusal of new"),
    Kind::new(API_INTEGRATIONS_FAILING, "Failure to load the integrations of the API in shard"),
    Kind::new("certificate-expiry", "Certificate expiry of"),
    Kind::new("cluster-consensus", "Problem with").part_of(NODE_DOWN),
    Kind::new("cluster-unavailable", "Outage of"),
    Kind::new("core-load", "High load on"),
    Kind::new("detector-failing", "Failure of detector"),
    Kind::new("disk-full-soon", "Fast growth of disk").part_of(DISK),
    Kind::new("disk-usage", "High usage of disk").part_of(DISK),
    Kind::new("gc-pause", "Long garbage collection pauses on"),
    Kind::new("issue-digest", "List of further issues for"),
    Kind::new("license-expiry", "License expiry of"),
    Kind::new("listener-unavailable", "Lost connection of integration"),
    Kind::new("log-truncation", "Log truncation on"),
    Kind::new("memory-usage", "High memory usage on"),
    Kind::new("monitoring-down", "Monitoring outage of shard"),
    Kind::new("node-fatal", "Fatal error on").part_of(NODE_FATAL),
    Kind::new("node-restarting", "Repeated restarts of").part_of(NODE_RESTARTING),
    Kind::new("not-measured", "Missing metrics of"),
    Kind::new("projection-faulted", "Faulted"),
    Kind::new("projection-stalled", "Stalled"),
    Kind::new("projection-state-size", "Large state of"),
    Kind::new("queue-delay", "Delays in"),
    Kind::new("replication-lag", "Replication lag of"),
    Kind::new("scavenge-failed", "Failed scavenge on"),
    Kind::new("sink-unavailable", "Failed deliveries to integration"),
    Kind::new("source-unavailable", "Failure of source"),
    Kind::new("standby-missing", "Missing standby of shard"),
    Kind::new("store-failing", "Failure of tidegate's storage"),
    Kind::new("subscription-parked", "Parked messages of"),
    Kind::new("subscription-stalled", "Stalled"),
    Kind::new("target-incomplete", "Incomplete metrics of"),
    Kind::new("target-unavailable", "Missing metrics of"),
    Kind::new("test-failed", "Failed test of integration"),
    Kind::new("unstable-leadership", "Frequent leader changes in"),
    Kind::new("volume-missing", "Missing volume"),
];

/// The forecast looks four hours ahead.
const DISK: Incident = Incident { name: "disk", within: TimeDelta::hours(4), outlasts: TimeDelta::zero() };
const NODE_FATAL: Incident = Incident { name: "node", within: TimeDelta::minutes(30), outlasts: TimeDelta::zero() };
/// A node that fails later than this has failed again. The earlier alert may have been acknowledged.
const NODE_DOWN: Incident = Incident { within: TimeDelta::minutes(2), ..NODE_FATAL };
const NODE_RESTARTING: Incident = Incident { outlasts: TimeDelta::minutes(16), ..NODE_FATAL };

/// A kind of issue of the detectors, the router or the agent.
#[derive(Debug, Clone, Copy)]
pub struct Kind {
    /// The name, such as `core-load`.
    pub name: &'static str,
    /// The text before the resource in the title of an issue whose problem has ended, such as `High load on`.
    pub title: &'static str,
    /// The incident that such an issue can be a part of.
    pub incident: Option<Incident>,
}

/// The incident that a kind belongs to. An incident opens issues of several kinds on one resource.
#[derive(Debug, Clone, Copy)]
pub struct Incident {
    /// The same for all its kinds.
    name: &'static str,
    /// The longest time between the starts of this issue and another one. A disk that has been 82 % full for weeks can still
    /// fill up suddenly.
    pub within: TimeDelta,
    /// How long this issue stays open after the incident has ended, with a margin.
    pub outlasts: TimeDelta,
}

impl Kind {
    /// All kinds, sorted by name.
    pub const ALL: &[Self] = KINDS;

    const fn new(name: &'static str, title: &'static str) -> Self {
        Self { name, title, incident: None }
    }

    const fn part_of(self, incident: Incident) -> Self {
        Self { incident: Some(incident), ..self }
    }

    /// Returns the kind with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        KINDS.iter().find(|kind| kind.name == name)
    }

    /// Returns the kind of an issue; `None` for alerts of other programs, groups, rules and custom kinds.
    pub fn of(issue: &IssueKey) -> Option<&'static Self> {
        (issue.origin() == Origin::Own).then(|| Self::named(issue.kind()))?
    }

    /// Returns the other kinds of its incident.
    pub fn related(&self) -> impl Iterator<Item = &'static Self> {
        let shares_incident = |other: &Self| self.incident.zip(other.incident).is_some_and(|(a, b)| a.name == b.name);
        KINDS.iter().filter(move |other| other.name != self.name && shares_incident(other))
    }
}
