//! The [`Sink`] trait, which delivers tidegate's events to a service.
//!
//! A sink sends a batch of events and returns an outcome for each. The router does the rest: it stores events, keeps their
//! order, retries, limits the rate, and pauses while the service is unavailable.
//!
//! # Write a sink
//! Implement [`Sink`]; its page has the rules. For an HTTP API, start from the complete sink and test in `tidegate-http`.
//!
//! A crate with a sink needs only `tidegate-sink`, which compiles much faster than the router. A program that depends on `tidegate`
//! has the same items in `tidegate::sink`, and with the feature `http` in `tidegate::http`.
//!
//! This sink keeps one ticket for each occurrence of an issue. `Desk` is your client for a service in which nobody deletes tickets:
//!
//! ```
//! use tidegate_sink::event::{Event, EventKind};
//! use tidegate_sink::{Delivery, Outcome, Probe, Profile, Reason, Receipt, Sink, SinkError, async_trait};
//! # #[derive(Debug)]
//! # struct Desk;
//! # impl Desk {
//! #     async fn find(&self, _: &str) -> Result<Option<u64>, SinkError> { Ok(None) }
//! #     async fn create(&self, _: &str, _: &str, _: bool) -> Result<u64, SinkError> { Ok(1) }
//! #     async fn update(&self, _: u64, _: &str, _: bool) -> Result<(), SinkError> { Ok(()) }
//! # }
//!
//! #[derive(Debug)]
//! struct Tickets {
//!     profile: Profile,
//!     desk: Desk,
//! }
//!
//! impl Tickets {
//!     async fn save(&self, delivery: &Delivery) -> Result<Outcome, SinkError> {
//!         let Event::Issue(issue) = &*delivery.event else {
//!             return Ok(Outcome::Rejected(Reason::new("only issues become tickets")));
//!         };
//!         let reference = issue.episode.to_string();
//!         let mut id: Option<u64> = delivery.prior.as_ref().and_then(|receipt| receipt.read().ok());
//!         if id.is_none() && delivery.maybe_applied {
//!             // An attempt without a response may have created the ticket.
//!             id = self.desk.find(&reference).await?;
//!         }
//!         let id = match id {
//!             Some(id) => self.desk.update(id, &issue.summary, issue.is_closed()).await.map(|()| id)?,
//!             None => self.desk.create(&reference, &issue.summary, issue.is_closed()).await?,
//!         };
//!         Ok(Outcome::Accepted(Receipt::new(&id).ok()))
//!     }
//! }
//!
//! #[async_trait]
//! impl Sink for Tickets {
//!     fn profile(&self) -> &Profile {
//!         &self.profile
//!     }
//!
//!     async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
//!         let mut outcomes = Vec::new();
//!         for delivery in batch {
//!             outcomes.push(self.save(delivery).await.unwrap_or_else(Outcome::Failed));
//!         }
//!         Ok(outcomes)
//!     }
//!
//!     async fn probe(&self) -> Result<Probe, SinkError> {
//!         self.desk.find("probe").await?;
//!         Ok(Probe::new().with_proven("the desk accepts the credentials"))
//!     }
//! }
//!
//! let sink = Tickets { profile: Profile::new("desk:ops").with_kinds([EventKind::Issue].into()), desk: Desk };
//! ```
//!
//! Pass `Integration::new("tickets", sink, Subscription::new([EventKind::Issue]))` to `RouterBuilder::with_integration`. A
//! [`Registration`] makes the sink available in configuration files and in the agent.
//!
//! For logs and metrics, set [`Profile::with_batch`] and send one request for the batch. Return `Err` if it fails, and `Rejected`
//! for each event if the service refuses it.
//!
//! # Test it
//! Add `tidegate-testkit` with the feature `acceptance` as a dev-dependency, and run its `acceptance::SinkTests` in a
//! `#[tokio::test]`. It checks the rules of [`Sink`] against your mock of the service, with network faults, lost responses
//! and crashes of the router. Use `SinkTests::http` for HTTP, and `SinkTests::new` for another protocol. Add `with_lookup()`
//! if the sink searches before it creates, as this one does. The sink must implement `Debug`.
//!
//! # Other options
//! - [`send`] sends one event to any sink, without a router.
//! - [`sink_fn`] is enough for a closure that needs no receipts, limits or probe.
//! - `tidegate_http::Dialect` is better if one delivery needs several requests that change something.
//! - The crate `tidegate-chat` is better for a chat: it formats, posts and edits the messages.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod bulk_note;
mod delivery;
mod error;
mod event_kinds;
mod field;
mod function;
mod listener;
mod outcome;
mod page_reason;
mod price;
mod profile;
mod rate;
mod registration;
mod send;
mod setup;
mod sink;

#[doc(hidden)]
pub use bulk_note::BulkNote;
pub use delivery::{Delivery, DeliveryId, DeliveryNamespace, Receipt, ReceiptError};
pub use error::{SinkError, SinkErrorKind};
pub use event_kinds::EventKinds;
#[doc(hidden)]
pub use field::Shape;
pub use field::{Field, FieldValues};
pub use function::{SinkFn, sink_fn};
pub use listener::{Listener, OpenAlert, Reply, Responder, Response, ResponseAction};
pub use outcome::{Outcome, Probe, Reason};
pub use page_reason::PageReason;
pub use price::SeriesPrice;
pub use profile::{Keeps, Profile};
pub use rate::Rate;
pub use registration::Registration;
#[doc(hidden)]
pub use registration::{Credential, Metadata};
pub use send::send;
#[doc(hidden)]
pub use setup::SecretQuestion;
pub use setup::{Setup, SinkRole};
pub use sink::Sink;

// A sink needs no other dependency.
#[doc(no_inline)]
pub use async_trait::async_trait;
pub use {tidegate_base as base, tidegate_event as event};
