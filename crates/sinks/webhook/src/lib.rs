//! The webhook sink of tidegate. It posts events of every kind as JSON to a program of your own, signed as the
//! [Standard Webhooks] specification 1.0.0 defines.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink::Sink;
//! use tidegate_sink_webhook::WebhookSink;
//!
//! let sink = WebhookSink::builder().with_url("https://receiver.example.com/hook").with_secret(Secret::from_env("WEBHOOK_SECRET"))
//!     .with_secret(Secret::from_file("previous-secret"))
//!     .build()?;
//! assert_eq!(&**sink.profile().destination(), "webhook:receiver.example.com/fe25a8dc");
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
//!
//! For other consumers, the sink sends [the body of Alertmanager](WebhookBuilder::with_alertmanager_format) or
//! [a custom one](WebhookBuilder::with_body). The next two sections describe the default format.
//!
//! # Requests
//! The body is `{"type": …, "timestamp": …, "data": {…}}`. `timestamp` is the time of the event. The body is the same for
//! every attempt.
//!
//! | type | data |
//! |---|---|
//! | `issue.opened` | the issue event in the format of [`tidegate_event`], with the `id` of its key and the [`guide_url`](tidegate_event::IssueEvent::guide_url); the first one delivered of its episode |
//! | `issue.updated` | a later event of the open issue, or a reminder; with a [`notice`](tidegate_event::Notice::as_str) if people should be notified again |
//! | `issue.closed` | the last event |
//! | `notification.created` | the notification; the first one delivered with its `id` |
//! | `notification.updated` | a later revision |
//! | `log.batch` | `{"logs": […]}`, each with an `id` |
//! | `metric.batch` | `{"metrics": […]}`, each with an `id` |
//!
//! | header | value |
//! |---|---|
//! | `webhook-id` | the same for every attempt: the [`DeliveryId`](tidegate_sink::DeliveryId), or a hash of those in the batch |
//! | `webhook-timestamp` | the time of the attempt, in seconds |
//! | `webhook-signature` | `v1,` and the HMAC-SHA256 of ID, timestamp and body; one per secret, separated by spaces |
//!
//! # Requirements for receivers
//! - Verify the signature over the raw bytes of the body, and refuse timestamps that differ by more than five minutes.
//! - Ignore a `webhook-id` received before. In a batch, also ignore items whose `id` was received before: after a failed
//!   attempt, items may be divided into other batches.
//! - Ignore an issue event whose `sequence` is not higher than the last one of its `episode`, unless it has a `notice`.
//! - Respond with 2xx within the timeout.
//!
//! `examples/webhook-receiver` does all of this.
//!
//! # Responses
//!
//! | response | result |
//! |---|---|
//! | 2xx | accepted, whatever the body |
//! | 401, 403 | [`Unauthorized`](tidegate_sink::SinkErrorKind::Unauthorized): the integration pauses until it is fixed |
//! | 410 | [`Gone`](tidegate_sink::SinkErrorKind::Gone): the integration stops until its configuration changes |
//! | 413 | a batch is sent again in halves; a single event is rejected |
//! | 429 | [`Throttled`](tidegate_sink::SinkErrorKind::Throttled) |
//! | 408, 5xx, 3xx, 404, 405 | [`Unavailable`](tidegate_sink::SinkErrorKind::Unavailable): retried; only 307 and 308 are [followed](tidegate_http::HttpTransportBuilder::with_redirects) |
//! | any other 4xx | [rejected](tidegate_sink::Outcome::Rejected), unless it has a `Retry-After` |
//! | no complete response | [`Unconfirmed`](tidegate_sink::SinkErrorKind::Unconfirmed): retried; the ID prevents duplicates |
//!
//! `Retry-After` applies to any of them. The sink sends one request at a time, so events arrive in order.
//!
//! # Limits
//! - The specification recommends bodies of up to 20 KB. A batch has at most 100 items and 20,000 bytes. While the receiver
//!   falls behind, a router enlarges it up to 1,000 items and 512 KiB. Set a constant size with
//!   [`with_batch`](WebhookBuilder::with_batch) and [`with_batch_bytes`](WebhookBuilder::with_batch_bytes). A larger event is
//!   sent alone and complete.
//! - After a crash, an event delivered as `issue.updated` may be repeated as `issue.opened`, with the same `webhook-id`.
//! - Only symmetric signatures (`v1`) are supported, not ed25519 (`v1a`).
//! - The sink posts to any address, internal ones included, and has no protection against server-side request forgery. Only
//!   trusted people may edit the configuration.
//! - Errors, `Debug` output and the destination show the host of the URL only. The destination also has a fingerprint of
//!   scheme and path: if one of them changes, the open issues are sent to the new destination. The password and the query
//!   may change.
//! - The clocks of both machines must agree within five minutes, or the receiver refuses every signature. A probe compares
//!   them.
//!
//! [Standard Webhooks]: https://github.com/standard-webhooks/standard-webhooks/blob/main/spec/standard-webhooks.md
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod address;
mod alertmanager;
mod body;
mod builder;
mod config;
mod dialect;
mod format;
mod headers;
mod payload;
mod registration;
mod response;
mod signature;
mod sink;

pub use body::BodyValue;
pub use builder::WebhookBuilder;
pub use config::WebhookConfig;
pub use dialect::Webhook;
pub use format::FormatName;
pub use registration::registration;
pub use sink::WebhookSink;
