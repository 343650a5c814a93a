//! A `tracing` layer that turns the events of your program into log records and issues.
//!
//! ```
//! use tidegate_event::Resource;
//! use tidegate_router::Router;
//! use tidegate_source_tracing::{IssueRule, Tracing};
//! use tracing_subscriber::prelude::*;
//!
//! async fn serve() {
//!     tracing::error!(target: "shop::payments", order = 17, "The bank does not respond.");
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let logs = Tracing::builder(Resource::new().with_cluster("shop")).build()?;
//! tracing_subscriber::registry().with(logs.layer()).init();
//!
//! let payments = IssueRule::new("payments-fail", "Payments fail").with_target("shop::payments");
//! let router = Router::builder().with_detector(logs.detector(payments)?).build()?;
//! let handle = router.handle();
//! let running = tokio::spawn(router.run());
//!
//! // Forwards events while `serve` runs, and flushes when it returns.
//! logs.forward(&handle, serve()).await;
//! assert_eq!(handle.snapshot().await?.issues.len(), 1);
//!
//! handle.stop();
//! running.await??;
//! # Ok(())
//! # }
//! ```
//!
//! # Feedback
//! A delivery must not cause another one, so the layer skips:
//! - events that a sink or its libraries emit while the router calls it;
//! - events of tidegate's crates;
//! - events of network libraries with background tasks, such as `hyper`, `h2`, `reqwest`, `rustls` and `aws_smithy_*`.
//!
//! The layer cannot recognise a task or thread that your own sink spawns, or your own detector or store. If one of them
//! logs, pass its module to [`TracingBuilder::with_ignored_target`].
//!
//! # Limits
//! - The layer never waits for the router. If its queue is full, it drops new events, and no rule matches them. A log
//!   record of level error reports their number in the field `dropped`.
//! - The queue is in memory. A crash loses its events, usually those of the last 0.1 s.
//! - A record has the fields of its event and `tracing.target`, but no fields of spans. Each text is cut at 4 KiB.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod error;
mod layer;
mod rule;
mod source;

pub use error::{TracingError, TracingErrorKind};
pub use rule::IssueRule;
pub use source::{Tracing, TracingBuilder};
