//! The incidents that open issues of several kinds.

use chrono::TimeDelta;

const DISK_KINDS: Covers = &[("disk-full-soon", Scope::Same), ("disk-usage", Scope::Same)];
const NODE_KINDS: Covers =
    &[("cluster-consensus", Scope::Same), ("node-fatal", Scope::Same), ("node-restarting", Scope::Same)];
const OUTAGE: (&str, Scope) = ("cluster-unavailable", Scope::Cluster);
const NODE_OR_OUTAGE: Covers = &[("cluster-consensus", Scope::Node), OUTAGE];

/// The forecast looks four hours ahead.
pub(super) const DISK: Incident =
    Incident { covers: DISK_KINDS, within: TimeDelta::hours(4), outlasts: TimeDelta::zero() };
pub(super) const NODE_FATAL: Incident =
    Incident { covers: NODE_KINDS, within: TimeDelta::minutes(30), outlasts: TimeDelta::zero() };
/// A node that fails later than this has failed again. The earlier alert may have been acknowledged.
pub(super) const NODE_DOWN: Incident = Incident { within: TimeDelta::minutes(2), ..NODE_FATAL };
pub(super) const NODE_RESTARTING: Incident = Incident { outlasts: TimeDelta::minutes(16), ..NODE_FATAL };
/// These issues close after 5 minutes below their limit.
pub(super) const OVERLOAD: Incident =
    Incident { covers: NODE_OR_OUTAGE, within: TimeDelta::minutes(30), outlasts: TimeDelta::minutes(7) };
/// A node without a leader, or one that is starting, cannot check the credentials for its metrics.
pub(super) const MISSING_METRICS: Incident = Incident { outlasts: TimeDelta::minutes(1), ..OVERLOAD };
/// With few writes, the lag takes hours to reach its limit.
pub(super) const LAG: Incident =
    Incident { covers: NODE_OR_OUTAGE, within: TimeDelta::hours(4), outlasts: TimeDelta::minutes(3) };
pub(super) const CONSUMER: Incident =
    Incident { covers: &[OUTAGE], within: TimeDelta::minutes(30), outlasts: TimeDelta::minutes(3) };
/// The messages of a consumer that acknowledges nothing are parked. They need a replay once it works again.
pub(super) const PARKED: Incident = Incident { covers: &[("subscription-stalled", Scope::Same)], ..DISK };

/// Kinds of issue, each with the resource on which it must be.
type Covers = &'static [(&'static str, Scope)];

/// The resource of an issue that covers another one.
#[derive(Debug, Clone, Copy)]
pub(super) enum Scope {
    Same,
    /// The node of the other issue.
    Node,
    Cluster,
}

/// The incident that a kind belongs to. An incident opens issues of several kinds.
#[derive(Debug, Clone, Copy)]
pub struct Incident {
    /// The issues whose alert makes this one a duplicate.
    pub(super) covers: Covers,
    /// The longest time between the starts of this issue and another one. A disk that has been 82 % full for weeks can still
    /// fill up suddenly.
    pub within: TimeDelta,
    /// How long this issue stays open after the incident has ended, with a margin.
    pub outlasts: TimeDelta,
}
