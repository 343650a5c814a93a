//! What has happened to an issue: the attempts to deliver it, its story, its recap, and the timeline of its cluster.

mod attempt;
mod evidence;
mod recap;
mod retention;
mod review;
pub(crate) mod story;
mod story_kind;
mod timeline;

pub use self::evidence::{Course, Evidence, NodeRecord, Update};
pub use attempt::{About, Attempt};
pub use recap::{Recap, Worst};
pub use retention::Retention;
pub use review::{ReviewLog, Totals};
pub use story::{StoryEntry, StoryLog};
pub use story_kind::StoryKind;
pub use timeline::{ClusterLog, TimelineEntry, TimelineKind, record_downtime};
