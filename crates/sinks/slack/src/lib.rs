//! The Slack sink of tidegate. It posts one message per issue, edits it as the issue changes, and turns it green when the
//! issue is resolved.
//!
//! ```
//! use std::time::Duration;
//!
//! use tidegate_base::Secret;
//! use tidegate_sink::Sink;
//! use tidegate_sink_slack::SlackSink;
//!
//! let sink = SlackSink::builder().with_channel("C0123456789").with_token(Secret::from_env("SLACK_TOKEN"))
//!     .with_update_interval(Duration::from_mins(10))
//!     .build()?;
//! assert_eq!(&**sink.profile().destination(), "slack:C0123456789");
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
//!
//! # Bot token or webhook
//!
//! | | [bot token](SlackBuilder::with_token) | [webhook](SlackBuilder::with_webhook_url) |
//! |---|---|---|
//! | requires | a channel and the token of an app | the URL of an incoming webhook, which is secret |
//! | messages per issue | one, edited | one for the start, each [reason to notify](tidegate_sink::Delivery::must_notify) and the end |
//! | after a lost response | searches for the message | posts again and marks the message as a possible duplicate |
//! | updates of an issue | at most every 5 min | none |
//!
//! New issues, higher severities and resolved issues are sent at once. With [`Updates::Thread`], a bot also replies to
//! the message at each update. A notification is a message of its own, which later revisions edit. The sink supports
//! issues and notifications, four at a time, about 45 a minute. If one of them needs several requests of the same
//! method, such as the pages of a search, those are [limited](Paced) to 45 a minute as well, except with an `endpoint`
//! on this machine.
//!
//! # Buttons
//!
//! With an [app-level token](SlackBuilder::with_app_token), the message of an open issue has the button *Acknowledge* and
//! the menu *Mute*. The sink's [listener](tidegate_sink::Sink::listener) receives the clicks by Socket Mode, which needs no
//! open port. Slack sends each click to only one connection of an app, so each router needs its own app.
//!
//! # Scopes of the token
//!
//! | scope | purpose |
//! |---|---|
//! | `chat:write` | required; the app must be a member of the channel (`/invite @app`) |
//! | `chat:write.public` | post to public channels without being a member |
//! | `channels:history`, or `groups:history` for a private channel | find a message after a lost response |
//! | `metadata.message:read` | the same: messages are recognised by their metadata |
//!
//! Without the last two, the sink posts such a message again and marks it as a possible duplicate. See the
//! [limits](#limits).
//!
//! # Responses
//!
//! | Slack's response | result |
//! |---|---|
//! | token or app not allowed | [`Unauthorized`](tidegate_sink::SinkErrorKind::Unauthorized): the integration pauses until it is fixed |
//! | channel missing, archived or closed to the app | [`Misconfigured`](tidegate_sink::SinkErrorKind::Misconfigured): the same |
//! | rate limit exceeded | [`Throttled`](tidegate_sink::SinkErrorKind::Throttled) for the time in `Retry-After`; for a search, only this message waits |
//! | internal error | [`Unavailable`](tidegate_sink::SinkErrorKind::Unavailable): searched for, then retried |
//! | message deleted or too old to edit | a new message replaces it |
//! | invalid layout | sent again once as plain text |
//! | any other error | rejected |
//!
//! All texts are escaped, so that a log line cannot mention a channel or forge a link. They are then cut to Slack's limits
//! and marked with `…`. The tokens and the webhook URL appear in no error, `Debug` output or receipt.
//!
//! # Limits
//! - Without search (a webhook, or a token without the scopes), each response lost after Slack posted the message adds a
//!   duplicate. The sink keeps retrying, because a lost response looks the same as a lost request, and a missed issue is
//!   worse than a duplicate. The lane backs off exponentially, and a bot posts again only after Slack has
//!   answered its search. Grant the scopes if responses are lost often.
//! - A search covers the last 1,000 messages since the issue opened. An older message is posted again and marked as a
//!   possible duplicate.
//! - Slack allows apps distributed outside its marketplace only one search a minute, with 15 messages. The search continues
//!   with each attempt, while other messages are posted. If Slack delays it for over 2 min, the message is posted again
//!   and marked as a possible duplicate. Use an internal app of your workspace, which has no such limit.
//! - Slack searches only by the ID of a channel. If the channel is configured as `#name`, the sink cannot search until
//!   it has posted or edited a message there since its start.
//! - After a lost response, a reply can appear twice in a thread. Replies are not marked as possible duplicates.
//! - Messages are recognised by their episode or notification. If two integrations post the same issue to one channel, one
//!   may edit the other's message after a lost response.
//! - A webhook cannot edit: earlier messages of a resolved issue keep their colour, and the last one is green.
//! - When the channel and the token change together, messages in the old channel stay as they are.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod builder;
mod button_settings;
mod buttons;
mod channel;
mod config;
mod dialect;
mod error_code;
mod exchange;
mod listener;
mod mention;
mod pace;
mod payload;
mod registration;
mod response;
mod search;
mod socket;
mod webhook;

pub use builder::{SlackBuilder, SlackSink};
pub use config::{SlackConfig, Updates};
pub use dialect::Slack;
pub use pace::Paced;
pub use registration::registration;
