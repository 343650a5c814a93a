//! Items for the other crates of tidegate. They can change in any version.

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Kind, set_within_limit, with_hints};
use tidegate_event::{ClusterState, ClusterViews, IssueEvent, IssueKey, Origin, Stability};

pub use crate::by_cluster::ByCluster;
pub use crate::cadence::Cadence;
pub use crate::clock::{NEXT_TICK, Pause, step_back, to_ms};
pub use crate::coverage::{CoverageTracker, DataChange, MissingData};
pub use crate::disk_full::CHUNK;
pub use crate::essentials::Essentials;
pub use crate::inputs::markers;
pub use crate::invocation::Invocation;
pub use crate::kinds::metrics::*;
pub use crate::kinds::payloads::{Advice, Deployment, Lifetime, Restarts};
pub use crate::kurrentdb::cluster::{ClusterHistory, LEADER_PROOF, cluster_state};
pub use crate::kurrentdb::consensus::{Impact, LINK_PAUSE, SetupWarning};
pub use crate::kurrentdb::consumer_reading::{
    Backlog, Checkpoints, ConsumerFigure, ConsumerReading, Details, Exposure, GroupDetails, MIN_CHECKPOINT,
    ProjectionReading, SubscriptionReading, Unlinked,
};
pub use crate::kurrentdb::lagging::{LagIncident, LagNote};
pub use crate::kurrentdb::log::{LINES, StateSize};
pub use crate::kurrentdb::stalled::{SUBSYSTEM_PART, omit_stalled_streams};
pub use crate::ledger::acknowledgements::Update;
pub use crate::ledger::timers::LedgerTimers;
pub use crate::machine::{Fallback, Heap, Selected, ServerFigures, ServerMemory, Usage};
pub use crate::not_measured::{COVERAGE_LOST, NotMeasured};
pub use crate::pod::writer;
pub use crate::remedy::{OUT_OF_MEMORY, SCAVENGE_NEEDS, SCAVENGE_ROOM, shell_word};
pub use crate::sequence::{Sequence, Span};
pub use crate::standard::{Standard, Unit, thresholds};
pub use crate::tracker::{Gap, Subject, Tick, Tracker};
pub use crate::uncovered::Uncovered;
use crate::unstable::GONE;
pub use crate::unstable::UNSTABLE;
pub use crate::variation::{Variation, issue_resources};
use crate::{ClusterConsensus, Condition, ConsensusCheck, Finding};

/// The advice for clusters in which the start of a node can erase events or end the writes.
pub mod plan {
    pub use crate::kurrentdb::plan::{for_copies, for_members, has_other_bans, leader_without_follower};
}

/// The cause with which the issues of a cluster close when the source follows another one.
pub const NO_LONGER_MONITORED: &str = "No longer monitored: the configured addresses now lead to another cluster.";

/// Returns the stability of an event that was saved without one. Earlier versions recorded it only at the end of the cause.
pub fn former_stability(issue: &IssueEvent) -> Stability {
    match issue.key.origin() {
        Origin::Own if issue.cause.ends_with(GONE) => Stability::Recovering,
        Origin::Own if issue.cause.ends_with(UNSTABLE) => Stability::Unstable,
        _ => Stability::Steady,
    }
}

/// Returns the finding for an issue whose problem has ended, while its detector waits before the close. It opens nothing.
pub fn waiting_to_close(mut key: IssueKey, cause: &str, at: DateTime<Utc>) -> Finding {
    set_within_limit(&mut key, true);
    Finding::new(key, Condition::Unknown { why: format!("{cause} The issue closes if that lasts.") }, at)
}

/// Returns the finding that closes an issue at once, so that the next finding opens a new one, which notifies.
pub fn replaced(key: IssueKey, cause: &str, at: DateTime<Utc>) -> Finding {
    Finding::new(with_hints(key, |hints| hints.is_replaced = true), Condition::cleared(cause), at)
}

/// Returns whether an issue is the outage of a cluster.
pub fn is_outage(issue: &IssueEvent) -> bool {
    Kind::of(&issue.key).is_some_and(|kind| kind.name == ClusterConsensus::UNAVAILABLE)
}

/// Checks one gossip round whose state is known.
pub fn check_round(views: &ClusterViews, state: &ClusterState) -> ConsensusCheck {
    ConsensusCheck::with_state(views, state)
}
