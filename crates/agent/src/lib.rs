//! The tidegate agent as a library: all its commands, with your own sinks, sources and detectors.
//!
//! ```no_run
//! use std::process::ExitCode;
//!
//! use tidegate::config::Registry;
//! use tidegate_agent_lib::Agent;
//!
//! fn main() -> ExitCode {
//!     let registry = Registry::standard(); // add your components with `with_registration` and the like
//!     Agent::new("shop-agent", env!("CARGO_PKG_VERSION"), registry).run()
//! }
//! ```
//!
//! The only sink that this crate enables is the console. Select the others as features of `tidegate`, such as
//! `sink-slack`. The crate sets no global allocator.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod ack;
mod agent;
mod args;
mod certificate;
mod chains;
mod changes;
mod check;
mod close;
mod command;
mod configuration;
mod context;
mod control;
mod counter;
mod dead_letters;
mod explain;
mod failure;
mod file_watch;
mod flags;
mod gaps;
mod guide;
mod heartbeat;
mod holds;
mod import;
mod init;
mod integrations;
mod kept_rules;
mod limits;
mod logging;
mod measure;
mod metrics;
mod mute;
mod preview;
mod private_file;
mod program;
mod query;
mod readings;
mod record;
mod reload;
mod repair;
mod replay;
mod route;
mod run;
mod scheduled_tests;
mod series;
mod session;
mod shard;
mod simulate;
mod state;
mod status;
mod status_line;
mod stop;
mod stores;
mod summary;
#[cfg(unix)]
mod systemd;
mod test;
mod test_rule;
mod threads;
mod transfer;
mod unrouted;

pub use self::agent::Agent;
