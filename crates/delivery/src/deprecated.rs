//! Former names, and former ways to drive a lane.

mod issue_lane;
mod standalone;

#[allow(deprecated)]
pub use self::issue_lane::{IssueLane, Openings};
pub(crate) use self::standalone::Standalone;
use crate::RemovedIntegrations;

/// The former name of [`RemovedIntegrations`].
#[deprecated(note = "use `RemovedIntegrations`")]
pub type Former = RemovedIntegrations;
