//! What has happened to an issue: the attempts to deliver it, its story, and the timeline of its cluster.

mod attempt;
mod retention;
pub(crate) mod story;
mod timeline;

pub use attempt::{About, Attempt};
pub use retention::Retention;
pub use story::{StoryEntry, StoryKind, StoryLog};
pub use timeline::{ClusterLog, TimelineEntry, TimelineKind};
