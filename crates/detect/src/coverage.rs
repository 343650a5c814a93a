//! The coverage: which kinds of issue can open for each cluster and machine.
//!
//! Each built-in kind has *needs*, which `event/src/kind.rs` lists. `assessment.rs` compares them with the *supplies* of the
//! sources. Samples, gaps and gossip show most supplies. Sources report the others in samples that no sink receives
//! (`event/src/supply.rs`).
//!
//! A source repeats the report of a missing supply, and only these repetitions count towards `not-measured`. So a node that is
//! down opens no second issue. `silence.rs` uses a `Cadence` to find the sources that have stopped without an error.

mod assessment;
mod kinds;
mod missing;
mod part;
mod progress;
mod result;
mod scope;
mod server;
mod signals;
mod silence;
#[cfg(test)]
mod tests;
mod tracker;

pub use self::missing::{DataChange, MissingData};
pub(crate) use self::result::scope_of;
pub use self::result::{Coverage, CoverageLine, CoverageState};
pub use self::tracker::CoverageTracker;
