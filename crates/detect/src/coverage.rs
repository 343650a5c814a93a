//! The coverage: which kinds of issue can open for each cluster and machine.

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
