//! The examples that are new in commit 2f3901ca.

#[path = "embed/src/bin/cluster.rs"]
mod cluster;
#[path = "monitor/src/main.rs"]
mod monitor;
