//! The ntfy sink of tidegate. It publishes a push notification to a topic when an issue opens, gets worse or is resolved.
//! [`tidegate_chat`] describes the messages of an issue.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink_ntfy::NtfyConfig;
//!
//! let mut config = NtfyConfig::default();
//! config.topic = Some("kurrentdb-alerts".to_owned());
//! config.token = Some(Secret::from_env("NTFY_TOKEN"));
//! let sink = config.build_sink()?;
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod config;
mod protocol;

pub use config::{NtfyConfig, registration};
pub use protocol::Ntfy;
