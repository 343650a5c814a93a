//! The Discord sink of tidegate. It posts one message for each issue to a webhook, and edits it until the issue is
//! resolved. [`tidegate_chat`] describes the messages of an issue.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink_discord::DiscordConfig;
//!
//! let mut config = DiscordConfig::default();
//! config.webhook_url = Some(Secret::from_env("DISCORD_WEBHOOK_URL"));
//! let sink = config.build_sink()?;
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod config;
mod protocol;

pub use config::{DiscordConfig, registration};
pub use protocol::Discord;
