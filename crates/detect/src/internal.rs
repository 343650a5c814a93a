//! Items for the other crates of tidegate. They can change in any version.

use tidegate_event::{IssueEvent, Origin, Stability};

pub use crate::clock::{NEXT_TICK, to_ms};
use crate::ledger::content::{GONE, UNSTABLE};
pub use crate::sequence::{Sequence, Span};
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
