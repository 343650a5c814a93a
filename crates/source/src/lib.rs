//! The [`Source`] trait, which feeds metrics, logs and notifications into tidegate.
//!
//! A source is a stream of batches, each with the position of the source after it. The router stores both, and opens the
//! source at that position after an error or a restart. The crate does not depend on an async runtime.
//!
//! # Write a source
//! Implement [`Source`], whose page has the rules, and pass it to `RouterBuilder::with_source`. The example imports from
//! the crate `tidegate`, which has this library as `tidegate::source`. `Jobs` is your client for a service:
//!
//! ```
//! # mod tidegate { pub use {async_trait::async_trait, futures, tidegate_event as event, tidegate_source as source}; }
//! use tidegate::async_trait;
//! use tidegate::event::{Cursor, Notification};
//! use tidegate::futures::stream::{self, BoxStream, StreamExt};
//! use tidegate::source::{Intake, Source, SourceError, SourceErrorKind};
//! # #[derive(Clone)]
//! # struct Jobs;
//! # struct Job { number: u64, result: String, at: chrono::DateTime<chrono::Utc> }
//! # impl Jobs {
//! #     async fn wait_for_job_after(&self, last: u64) -> std::io::Result<Job> {
//! #         Ok(Job { number: last + 1, result: "Done.".into(), at: Default::default() })
//! #     }
//! # }
//!
//! /// A source with a notification for each finished job. The cursor is the number of the last job.
//! struct FinishedJobs(Jobs);
//!
//! #[async_trait]
//! impl Source for FinishedJobs {
//!     fn name(&self) -> &str {
//!         "jobs"
//!     }
//!
//!     async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
//!         let last: u64 = from.and_then(|cursor| cursor.as_str().parse().ok()).unwrap_or(0);
//!         // The stream cannot borrow from `self`, so it gets a clone of the client.
//!         let intakes = stream::try_unfold((self.0.clone(), last), |(jobs, last)| async move {
//!             let job = jobs.wait_for_job_after(last).await.map_err(|error| {
//!                 SourceError::new(SourceErrorKind::Unreachable, "cannot list the jobs").with_source(error)
//!             })?;
//!             let finished = Notification::new(format!("job-{}", job.number), "job-finished", job.result, job.at);
//!             let intake = Intake::new(vec![finished.into()]).with_cursor(Cursor::new(job.number.to_string()));
//!             Ok(Some((intake, (jobs, job.number))))
//!         });
//!         Ok(intakes.boxed())
//!     }
//! }
//!
//! // The test: a second stream continues at the cursor of the first.
//! # futures::FutureExt::now_or_never(async {
//! let source = FinishedJobs(Jobs);
//! let first = source.open(None).await?.next().await.expect("an intake")?;
//! let second = source.open(first.cursor).await?.next().await.expect("an intake")?;
//! assert_eq!(second.cursor.expect("a cursor").as_str(), "2");
//! # Ok::<(), SourceError>(())
//! # }).unwrap().unwrap();
//! ```
//!
//! The client in `tidegate::http` also works for sources. It limits a response to 64 KiB, unless you call `with_answer_limit`.
//! Wrap its errors with [`SourceError::with_source`], and check the status yourself: `judge` is for sinks.
//!
//! # Test it
//! A test needs no router: open the source and read its stream, as above. Check that it resumes at a cursor, skips invalid
//! records, and returns an error while the service fails. If the source waits for an acknowledgement, call
//! [`Ack::complete`]. To mock an HTTP service and its faults, use `tidegate_testkit::server::Server` (feature `server`).
//!
//! # Other options
//! - A program that already has the data needs no source: call `Handle::publish`, or `Handle::raise` and `Handle::clear`
//!   for issues.
//! - The feature `source-push` is better if the caller must not wait, or its queue must outlive a router.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod ack;
mod demand;
mod error;
mod inspection;
mod source;
#[doc(hidden)]
pub mod unnamed;

pub use ack::{Ack, AckReceiver, NotAcknowledged};
#[doc(hidden)]
pub use ack::{LineUse, Progress};
pub use demand::MetricDemand;
pub use error::{SourceError, SourceErrorKind};
pub use inspection::Inspection;
#[doc(hidden)]
pub use source::PollIntervals;
pub use source::{Intake, Source};
