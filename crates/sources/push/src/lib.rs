//! A tidegate source with a bounded queue, for events from your own program.
//!
//! Most programs need only `Handle::publish` of the router. Use this source if the caller must not wait
//! ([`Publisher::try_publish`]), or if the queue must outlive a router.
//!
//! # Example
//! [`Push::new`] returns the source for `RouterBuilder::with_source`, and a [`Publisher`], which any part of the program can
//! clone. [`Publisher::publish`] accepts every [`Signal`](tidegate_event::Signal), and returns once the events are durable.
//! The example imports from the crate `tidegate`, with the feature `source-push`.
//!
//! ```
//! # mod tidegate {
//! #     pub use {tidegate_event::Notification, tidegate_source::Source};
//! #     pub mod sources { pub use tidegate_source_push as push; }
//! # }
//! # use {futures::StreamExt, tidegate::Source};
//! use tidegate::Notification;
//! use tidegate::sources::push::Push;
//!
//! let (source, publisher) = Push::new("deployments");
//! # let at = chrono::DateTime::UNIX_EPOCH;
//! # let routing = async { source.open(None).await.unwrap().next().await.unwrap().unwrap().ack.complete() };
//! # let publishing = async {
//!
//! // While a router with `source` runs:
//! publisher.publish([Notification::new("deploy-118", "deployment", "Deploying version 118.", at)]).await?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # };
//! # futures::executor::block_on(futures::future::join(publishing, routing)).0.unwrap();
//! ```
//!
//! # Guarantees
//! - **Atomic and in order**: the router accepts all signals of a call or none. Consecutive calls of a task keep their
//!   order.
//! - **Bounded memory**: the queue has a limit in bytes ([`DEFAULT_CAPACITY`]). When it is full,
//!   [`publish`](Publisher::publish) waits in order, and [`try_publish`](Publisher::try_publish) returns the signals. A
//!   call larger than the whole queue waits until the queue is empty.
//! - **Restarts of the router**: the queue stays while no router reads it. If the router stops while it processes
//!   signals, `publish` fails with [`PushErrorKind::NotTaken`]; publish them again.
//! - **Shutdown**: when all publishers are dropped, the source delivers the rest of the queue and ends. When the source
//!   is dropped, publishers get [`PushErrorKind::Closed`].
//!
//! `publish` waits as long as no router opens the source. The queue does not survive a restart of the program: publish
//! again what was not acknowledged. A notification with the same id and revision is delivered once.
//!
//! No async runtime is needed.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod error;
mod publisher;
mod queue;
mod source;

pub use error::{PushError, PushErrorKind};
pub use publisher::Publisher;
pub use source::{DEFAULT_CAPACITY, Push};
