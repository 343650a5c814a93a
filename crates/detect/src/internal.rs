//! Items for the other crates of tidegate. They can change in any version.

use tidegate_event::{IssueEvent, Name, Origin, Stability};

use crate::ConsensusCheck;
pub use crate::clock::{NEXT_TICK, Pause, to_ms};
pub use crate::consensus::LINK_PAUSE;
pub use crate::coverage::CoverageTracker;
pub use crate::kinds::metrics::*;
use crate::ledger::content::GONE;
pub use crate::ledger::content::UNSTABLE;
pub use crate::log::{LINES, StateSize};
pub use crate::not_measured::{COVERAGE_LOST, NotMeasured};
pub use crate::sequence::{Sequence, Span};
pub use crate::stalled::{MIN_CHECKPOINT, SUBSYSTEM_PART};
pub use crate::standard::{Standard, Unit, thresholds};
pub use crate::tracker::{Gap, Subject, Tick, Tracker};
pub use crate::uncovered::Uncovered;

/// Returns the stability of an event that was saved without one. Earlier versions recorded it only at the end of the cause.
pub fn former_stability(issue: &IssueEvent) -> Stability {
    match issue.key.origin() {
        Origin::Own if issue.cause.ends_with(GONE) => Stability::Recovering,
        Origin::Own if issue.cause.ends_with(UNSTABLE) => Stability::Unstable,
        _ => Stability::Steady,
    }
}

/// Returns the leader in a round of gossip, if there is exactly one with a majority.
pub fn leader(check: &ConsensusCheck) -> Option<&Name> {
    check.leader()
}

/// Returns whether a node lists another one as dead in a round, although both respond.
pub fn has_link_report(check: &ConsensusCheck) -> bool {
    check.has_link_report
}
