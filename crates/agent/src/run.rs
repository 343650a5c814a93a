//! The running agent: its configuration, stores, reloads and shard, and the requests that it answers.

pub(crate) mod certificate;
mod changes;
pub(crate) mod configuration;
pub(crate) mod control;
mod file_watch;
pub(crate) mod flags;
pub(crate) mod gaps;
mod heartbeat;
pub(crate) mod integrations;
mod kept_rules;
mod private_file;
pub(crate) mod reload;
pub(crate) mod requests;
pub(crate) mod scheduled_tests;
pub(crate) mod session;
pub(crate) mod shard;
pub(crate) mod state;
pub(crate) mod stop;
mod stores;
#[cfg(unix)]
mod systemd;
mod threads;
