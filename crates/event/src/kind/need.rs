//! The data that a detector needs.

use std::fmt;

use crate::LogLevel;

/// Data without which an issue cannot open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Need {
    /// The gossip of a KurrentDB cluster.
    Gossip,
    /// The certificate of a node.
    Tls,
    /// The response of a node to a request.
    Request(Request),
    /// A metric of KurrentDB.
    Metric(&'static Metric),
    /// The status of a node's scavenge. The source reads it even if `exclude` has its metric.
    ScavengeStatus,
    /// The lines of KurrentDB's log from this level on.
    Log(LogLevel),
    /// A figure of a machine, from any source.
    Machine(Machine),
    /// The `volumes` of a source `host`.
    NamedVolumes,
    /// A target of a source `prometheus`.
    Target,
    /// The checkpoint of a configured consumer, and the events after it.
    Checkpoint,
}

/// A request to KurrentDB, other than for its gossip and its metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Request {
    /// The license of a node.
    License,
    /// The leader's list of projections.
    Projections,
    /// The leader's list of persistent subscriptions.
    Subscriptions,
    /// The leader's list of connectors.
    Connectors,
}

/// A figure of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Machine {
    /// The number of physical cores.
    Cores,
    /// The load average.
    Load,
    /// The used and the total memory.
    Memory,
    /// The used and the total space of the volumes.
    Volumes,
}

/// A metric of KurrentDB.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Metric {
    /// The names of its samples. One of them is enough.
    pub names: &'static [&'static str],
    /// A further metric that is needed, but only has samples during a problem.
    pub occasional: Option<&'static str>,
    /// The first version that has it: major and minor.
    pub since: (u32, u32),
    /// The option in `metricsconfig.json` that enables it.
    pub option: &'static str,
    /// The list of its subjects, if only the leader reports it. A cluster with an empty list has no such metric.
    pub list: Option<Request>,
    /// The part of the server that it is about, if a node without the metric has no such part.
    pub optional_part: Option<&'static str>,
}

impl Need {
    /// Returns whether a cluster has it once, and not for each node.
    pub fn is_of_cluster(self) -> bool {
        match self {
            Self::Gossip => true,
            Self::Request(request) => request != Request::License,
            Self::Metric(metric) => metric.list.is_some(),
            _ => false,
        }
    }

    /// Returns whether the KurrentDB source reads it with the metrics of a node.
    pub fn is_scraped(self) -> bool {
        matches!(self, Self::Request(_) | Self::Metric(_) | Self::ScavengeStatus | Self::Machine(_))
    }
}

/// The name in the manual. Node agents send those of the log, so these must not change.
impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gossip => f.write_str("gossip"),
            Self::Tls => f.write_str("TLS"),
            Self::Request(request) => write!(f, "`{}`", request.path()),
            Self::Metric(metric) => write!(f, "`{}`", metric.names.join("` or `")),
            Self::ScavengeStatus => f.write_str("status of the scavenge"),
            Self::Log(level) => write!(f, "log at level {level:?}"),
            Self::Machine(Machine::Cores) => f.write_str("cores"),
            Self::Machine(Machine::Load) => f.write_str("load"),
            Self::Machine(Machine::Memory) => f.write_str("memory"),
            Self::Machine(Machine::Volumes) => f.write_str("disk space"),
            Self::NamedVolumes => f.write_str("`volumes` of a source `host`"),
            Self::Checkpoint => f.write_str("a `[[source.consumer]]`"),
            Self::Target => f.write_str("a source `prometheus`"),
        }
    }
}

impl Request {
    /// Returns the path of the URL.
    pub const fn path(self) -> &'static str {
        match self {
            Self::License => "/license",
            Self::Projections => "/projections/any",
            Self::Subscriptions => "/subscriptions",
            Self::Connectors => "/connectors",
        }
    }
}

impl Metric {
    /// Creates a metric that each node has from 23.6 on, the first version with `/metrics`.
    pub(super) const fn new(names: &'static [&'static str], option: &'static str) -> Self {
        Self { names, occasional: None, since: (23, 6), option, list: None, optional_part: None }
    }

    pub(super) const fn of_optional_part(names: &'static [&'static str], part: &'static str) -> Self {
        Self { optional_part: Some(part), ..Self::new(names, "") }
    }

    pub(super) const fn of_projections(names: &'static [&'static str]) -> Self {
        Self { list: Some(Request::Projections), ..Self::new(names, "ProjectionStats").since(24, 6) }
    }

    pub(super) const fn of_subscriptions(names: &'static [&'static str]) -> Self {
        Self { list: Some(Request::Subscriptions), ..Self::new(names, "PersistentSubscriptionStats").since(24, 6) }
    }

    pub(super) const fn since(self, major: u32, minor: u32) -> Self {
        Self { since: (major, minor), ..self }
    }

    pub(super) const fn with_occasional(self, name: &'static str) -> Self {
        Self { occasional: Some(name), ..self }
    }

    /// Returns the first of its names.
    pub fn name(&self) -> &'static str {
        self.names.first().copied().unwrap_or_default()
    }
}
