use std::fmt;

use tidegate_event::internal::{Machine, Need, Shortage, Supply};
use tidegate_event::{Resource, Signal};

/// A figure that a detector needs, but the server does not report and no option provides.
///
/// Its `Display` is a sentence that names the affected issue, such as `core-load is unknown: …`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MissingFigure {
    /// The missing figure.
    pub figure: Figure,
    /// The reason and the remedy, without a full stop.
    pub why: String,
    /// The length of the reason in `why`.
    reason_bytes: usize,
}

/// The figures of a node that detectors need. A [`Reader`](super::Reader) reports only those of the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Figure {
    /// The number of physical cores.
    Cores,
    /// The load averages.
    Load,
    /// The used memory.
    Memory,
    /// The total memory.
    MemoryTotal,
    /// The disk usage of the database's volume.
    Filesystem,
    /// The longest pause of the garbage collector.
    GcPause,
    /// The longest delay in each queue of the server.
    QueueDelay,
    /// The status of the projections.
    ProjectionStatus,
    /// The progress of the projections.
    ProjectionProgress,
    /// The size of the projections' states.
    ProjectionStateSize,
    /// The number of parked messages of the persistent subscriptions.
    ParkedMessages,
    /// The positions of the persistent subscriptions.
    SubscriptionPosition,
}

impl Figure {
    /// Returns the kind of issue that cannot open or close without this figure.
    pub fn issue_kind(self) -> &'static str {
        match self {
            Self::Cores | Self::Load => "core-load",
            Self::Memory | Self::MemoryTotal => "memory-usage",
            Self::Filesystem => "disk-usage",
            Self::GcPause => "gc-pause",
            Self::QueueDelay => "queue-delay",
            Self::ProjectionStatus => "projection-faulted",
            Self::ProjectionProgress => "projection-stalled",
            Self::ProjectionStateSize => "projection-state-size",
            Self::ParkedMessages => "subscription-parked",
            Self::SubscriptionPosition => "subscription-stalled",
        }
    }

    /// Returns the part of the node for gaps of this figure. Those of standard figures are the same as in the host
    /// source.
    pub fn part(self) -> &'static str {
        match self {
            Self::Cores => "cpu",
            Self::Load => "load",
            Self::Memory | Self::MemoryTotal => "memory",
            Self::Filesystem => "filesystems",
            Self::GcPause
            | Self::QueueDelay
            | Self::ProjectionStatus
            | Self::ProjectionProgress
            | Self::ProjectionStateSize
            | Self::ParkedMessages
            | Self::SubscriptionPosition => "metrics",
        }
    }
}

impl MissingFigure {
    pub(crate) fn new(figure: Figure, reason: &str, fix: &str) -> Self {
        Self { figure, why: format!("{reason}; {fix}"), reason_bytes: reason.len() }
    }

    /// Returns the need that lacks the figure.
    pub(crate) fn need(&self) -> Need {
        Need::Machine(match self.figure {
            Figure::Cores => Machine::Cores,
            Figure::Load => Machine::Load,
            Figure::Memory | Figure::MemoryTotal => Machine::Memory,
            _ => Machine::Volumes,
        })
    }

    pub(crate) fn supply(&self) -> Supply {
        let (reason, fix) = self.why.split_at_checked(self.reason_bytes).unwrap_or_default();
        let shortage = if self.figure == Figure::Cores { Shortage::Off } else { Shortage::Missing };
        shortage.because(reason, fix.trim_start_matches("; "))
    }

    /// Returns the gap in the measurements of `node`.
    pub fn gap(&self, node: &Resource) -> Signal {
        Signal::Gap { resource: node.clone().with_part(self.figure.part()), why: self.why.clone() }
    }
}

impl fmt::Display for MissingFigure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is unknown: {}", self.figure.issue_kind(), self.why)
    }
}
