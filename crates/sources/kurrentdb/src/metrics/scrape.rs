use chrono::{DateTime, Utc};
use tidegate_detect::internal::{Heap, ServerFigures};
use tidegate_event::{Name, Sample};
use tidegate_exposition::LineError;

use super::MissingFigure;

/// The content of one response of `/metrics`.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct Scrape {
    /// The samples, the standard ones last. They share a timestamp.
    pub samples: Vec<Sample>,
    /// The samples under the server's names, if these are forwarded.
    pub(crate) originals: Vec<Sample>,
    /// The values of the standard samples, also if these are disabled.
    pub(crate) figures: ServerFigures,
    pub(crate) heap: Option<Heap>,
    /// The standard figures that the server does not report and no option provides, each once. Empty if standard
    /// samples are disabled.
    pub missing: Vec<MissingFigure>,
    /// The current status of each component of the server (`Node`, `Index`, `Scavenge`), by name.
    pub statuses: Vec<Status>,
    /// The number of invalid lines.
    pub faults: usize,
    /// The first invalid line.
    pub first_fault: Option<LineError>,
    /// The number of values that were skipped because they are not finite.
    pub not_finite: usize,
    /// The number of samples beyond the [limit](super::ReaderOptions::with_most_samples).
    pub over: usize,
    /// Whether the response is truncated: it lacks the final `# EOF`, which the server sends in both formats.
    pub is_cut: bool,
}

impl Scrape {
    /// Returns the role of the node, such as `Leader`, if reported.
    pub fn role(&self) -> Option<&Name> {
        self.statuses.iter().find(|status| &*status.name == "Node").map(|status| &status.status)
    }

    /// Returns whether the node reports itself as the leader; `None` without a role. That is more recent than its gossip.
    pub(crate) fn is_leader(&self) -> Option<bool> {
        self.role().map(|role| &**role == "Leader")
    }
}

/// The last status of a component of the server.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// The component: `Node`, `Index` or `Scavenge`.
    pub name: Name,
    /// The status. For `Node`, the state as in gossip, such as `Leader` or `PreLeader`.
    pub status: Name,
    /// The step that the component waits for, such as `WaitingForChaser`.
    pub detail: Option<Name>,
    /// The last time at which the server reported this status, by its clock, to the second.
    pub at: DateTime<Utc>,
    /// The last time at which it reported `Idle` for the component.
    pub(crate) idle_at: Option<DateTime<Utc>>,
}
