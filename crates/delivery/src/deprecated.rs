//! Former names. Deprecated code that needs the internals of a lane is in `lane/issue_lane.rs` and
//! `lane/alerts/deprecated.rs`.

use crate::RemovedIntegrations;

/// The former name of [`RemovedIntegrations`].
#[deprecated(note = "use `RemovedIntegrations`")]
pub type Former = RemovedIntegrations;
