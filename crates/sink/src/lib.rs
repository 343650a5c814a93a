//! The [`Sink`] trait, which every tidegate sink implements.
//!
//! A sink delivers a batch of [`Delivery`]s and returns an [`Outcome`] for each. It keeps no state between calls: data
//! that it needs to update an issue later, such as the id of a Slack message, is returned as a [`Receipt`] and passed
//! back as [`Delivery::prior`]. The router does everything else: it batches, paces and retries.
//!
//! ```
//! use async_trait::async_trait;
//! use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
//!
//! /// Prints the kind of each event.
//! struct Kinds {
//!     profile: Profile,
//! }
//!
//! #[async_trait]
//! impl Sink for Kinds {
//!     fn profile(&self) -> &Profile {
//!         &self.profile
//!     }
//!
//!     async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
//!         Ok(batch
//!             .iter()
//!             .map(|delivery| {
//!                 println!("{}", delivery.event.kind());
//!                 Outcome::Accepted(None)
//!             })
//!             .collect())
//!     }
//!
//!     async fn probe(&self) -> Result<Probe, SinkError> {
//!         Ok(Probe::new().with_proven("standard output is open"))
//!     }
//! }
//!
//! let sink = Kinds { profile: Profile::new("stdout").with_batch(100) };
//! assert_eq!(sink.profile().batch(), 100);
//! ```
//!
//! A [`Registration`] makes a sink available in configuration files and in the agent.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod delivery;
mod error;
mod field;
mod function;
mod listener;
mod outcome;
mod profile;
mod registration;
mod setup;
mod sink;

pub use delivery::{Delivery, DeliveryId, DeliveryNamespace, Receipt, ReceiptError};
pub use error::{SinkError, SinkErrorKind};
#[doc(hidden)]
pub use field::Shape;
pub use field::{Field, FieldValues};
pub use function::{SinkFn, sink_fn};
pub use listener::{Listener, OpenAlert, Reply, Responder, Response, ResponseAction};
pub use outcome::{Outcome, Probe, Reason};
pub use profile::{EventKinds, Keeps, Profile, Rate};
pub use registration::Registration;
#[doc(hidden)]
pub use registration::{Credential, Metadata};
#[doc(hidden)]
pub use setup::SecretQuestion;
pub use setup::Setup;
pub use sink::Sink;
