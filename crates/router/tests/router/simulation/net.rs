//! The safety net: plays random incidents on a real router, and compares two runs instead of expected messages.
//!
//! The [`trace`] compares two commits. The [`promises`] compare the router with itself, or with what its sinks have seen.
//! `CONTRIBUTING.md` has the commands.

mod cluster;
mod journal;
mod play;
mod promises;
mod random;
mod schedule;
mod service;
mod trace;
