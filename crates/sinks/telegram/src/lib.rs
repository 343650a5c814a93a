//! The Telegram sink of tidegate. A bot posts one message for each issue to a chat, and edits it until the issue is
//! resolved. [`tidegate_chat`] describes the messages of an issue.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink_telegram::TelegramConfig;
//!
//! let mut config = TelegramConfig::default();
//! config.token = Some(Secret::from_env("TELEGRAM_TOKEN"));
//! config.chat_id = Some("-1001234567890".to_owned());
//! let sink = config.build_sink()?;
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod buttons;
mod config;
mod listener;
mod protocol;
mod text;

pub use config::{TelegramConfig, registration};
pub use protocol::Telegram;
