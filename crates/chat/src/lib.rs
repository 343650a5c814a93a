//! A kit for tidegate sinks that post messages to a chat.
//!
//! A sink implements [`Chat`]: it turns a [`Message`] into a request. [`ChatBuilder`] makes a
//! [`Sink`](tidegate_sink::Sink) of it, which cuts and escapes the texts, checks the address, applies the time limit and
//! masks the secrets in errors.
//!
//! ```
//! use serde_json::json;
//! use tidegate_base::Secret;
//! use tidegate_chat::{Access, Call, Chat, ChatBuilder, Format, Message};
//!
//! struct Board;
//!
//! impl Chat for Board {
//!     const NAME: &'static str = "Board";
//!     const FORMAT: Format = Format::new(2_000);
//!
//!     fn post(&self, access: &Access<'_>, message: &Message) -> Call {
//!         Call::post(access.url, "").with_json(&json!({ "text": message.plain_text() }))
//!     }
//! }
//!
//! let url = Secret::literal("https://board.example/hooks/s3cret");
//! let sink = ChatBuilder::new(Board, "url", Some(url)).build()?;
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
//!
//! # Messages of an issue
//!
//! | event | a chat that [edits](Chat::EDITS) | any other chat |
//! |---|---|---|
//! | the first | a new message | a new message |
//! | a higher severity, a new alert in a group, a reminder | a new message, because an edit notifies nobody. The old one is shortened and points to it | a new message |
//! | an acknowledgement | an edit | a [quiet](Message::is_quiet) message with the status `Acknowledged` |
//! | other changes | an edit | nothing |
//! | the close | an edit | a new message |
//!
//! - A message that someone has deleted is posted again.
//! - If the response to a new message is lost, the sink posts it again and marks it as a possible duplicate. A chat
//!   that edits keeps the mark, also after the close, because the first copy may still show the issue as open.
//! - If the service rejects a message, the sink tries once more with the title alone.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod builder;
mod chat;
mod conversation;
pub mod destination;
mod dialect;
mod format;
mod message;

pub use builder::{ChatBuilder, ChatSink};
pub use chat::{Access, Chat, Reply};
pub use dialect::ChatDialect;
pub use format::{Format, escape_html, escape_markdown};
pub use message::{Message, Part};
pub use tidegate_http::Call;
