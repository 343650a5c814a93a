//! The Google Chat sink of tidegate. It posts a message to the webhook of a space when an issue opens, gets worse or is
//! resolved, with one thread for each issue. [`tidegate_chat`] describes the messages of an issue.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink_google_chat::GoogleChatConfig;
//!
//! let mut config = GoogleChatConfig::default();
//! config.webhook_url = Some(Secret::from_env("GOOGLE_CHAT_WEBHOOK_URL"));
//! let sink = config.build_sink()?;
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod config;
mod protocol;

pub use config::{GoogleChatConfig, registration};
pub use protocol::GoogleChat;
