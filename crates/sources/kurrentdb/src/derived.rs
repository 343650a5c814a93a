//! Samples that follow from several responses of one node.

mod blocked_queues;
mod failed_calls;
mod maintenance;
mod pauses;
mod secondary_index;

pub(crate) use blocked_queues::BlockedQueues;
pub(crate) use failed_calls::{FailedCalls, count_appends};
pub(crate) use maintenance::Maintenance;
pub(crate) use pauses::Pauses;
pub(crate) use secondary_index::SecondaryIndex;
