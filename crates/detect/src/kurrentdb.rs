//! The detectors that read the gossip, the consumers and the logs of KurrentDB, and the advice that they share.
//!
//! The thresholds on its metrics need no code of their own, and are rows in `standard/kurrentdb.rs`.

pub(crate) mod cluster;
pub(crate) mod consensus;
pub(crate) mod consumer_reading;
pub(crate) mod events_lost;
pub(crate) mod lagging;
pub(crate) mod leadership;
pub(crate) mod leak;
pub(crate) mod log;
pub(crate) mod plan;
pub(crate) mod replication;
pub(crate) mod skipped;
pub(crate) mod stalled;
