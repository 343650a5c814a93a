//! Former names, and former ways to drive a lane.

mod alert_lane;
mod issue_lane;
mod standalone;

use tidegate_event::IssueKey;

#[allow(deprecated)]
pub use self::issue_lane::{IssueLane, Openings};
pub(crate) use self::standalone::Standalone;
use crate::{AlertLane, RecipientState, RemovedIntegrations};

/// The former name of [`RemovedIntegrations`].
#[deprecated(since = "0.1.0", note = "use `RemovedIntegrations`")]
pub type Former = RemovedIntegrations;

impl RecipientState {
    /// Returns whether the last event of a group that the destination has accepted lists a member.
    #[deprecated(since = "0.1.0", note = "use `shown_members`")]
    pub fn shows(&self, member: &IssueKey, lane: &AlertLane) -> bool {
        let mut shown = self.open_groups().flat_map(|group| self.shown_members(group.episode, lane));
        shown.any(|(key, _)| key == member)
    }
}
