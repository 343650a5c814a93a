//! Tests that kill the program, fill its disk or wait for its retries. They take up to two minutes, mostly waiting, so run
//! them at the same time: `cargo test -p tidegate-agent --features slow-tests --test slow -- --test-threads 8`.
#![cfg(target_os = "linux")]

#[path = "../common/mod.rs"]
mod common;
mod connections;
mod deleted_state;
mod escalation;
mod feed;
mod full_disk;
mod kill;
mod kill_clicks;
mod logs_and_metrics;
mod node_exporter;
mod notifications;
mod prometheus;
mod restart;
mod revoked_keys;
mod state_commands;
