//! Follows files that grow and are rotated, truncated, replaced or removed, and reads every line.

mod batch;
mod closed;
mod content;
mod cursor;
mod discover;
mod file_id;
mod follower;
mod handle;
mod log_file;
mod moved;
mod opening;
mod overwritten;
mod pod;
mod report;
mod rotated;
mod supply;
#[cfg(test)]
mod tests;
mod watch;

pub(crate) use self::batch::Batch;
pub(crate) use self::cursor::fit;
pub(crate) use self::follower::{Follower, Now};
