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

mod agent;
mod args;
mod commands;
mod context;
mod failure;
mod hint;
mod limits;
mod location;
mod logging;
mod measure;
mod own_token;
mod program;
mod prompt;
mod query;
mod report;
mod run;
mod service;
mod state_files;
#[cfg(test)]
mod tests;
mod toml;
mod user;

pub use self::agent::Agent;
