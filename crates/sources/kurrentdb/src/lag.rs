//! Measures the lag of consumers that keep their own checkpoints.
//!
//! Each round reads the checkpoints, searches the oldest relevant event after each, and converts that to a lag.

mod checkpoint;
mod consumer;
mod failure;
mod history;
mod incidents;
mod lookup;
mod metric;
mod poller;
#[cfg(feature = "postgres")]
mod postgres;
mod probe;
mod scan;
mod search;
mod selection;
mod session;
mod stores;
mod stream;
mod trend;
mod watched;

pub use self::checkpoint::{Checkpoint, CheckpointStore};
pub use self::consumer::Consumer;
pub(crate) use self::consumer::LagSettings;
pub(crate) use self::poller::LagPoller;
