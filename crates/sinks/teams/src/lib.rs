//! The Microsoft Teams sink of tidegate. It posts a card to the webhook of a workflow when an issue opens, gets worse or
//! is resolved. [`tidegate_chat`] describes the messages of an issue.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink_teams::TeamsConfig;
//!
//! let mut config = TeamsConfig::default();
//! config.webhook_url = Some(Secret::from_env("TEAMS_WEBHOOK_URL"));
//! let sink = config.build_sink()?;
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod config;
mod protocol;

pub use config::{TeamsConfig, registration};
pub use protocol::Teams;
