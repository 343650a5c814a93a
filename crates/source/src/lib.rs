//! The [`Source`] trait, which every tidegate source implements.
//!
//! A source is a stream of [`Intake`]s. Each has a batch of signals, the position of the source after it, and an
//! [`Ack`] that completes once the batch is stored. The crate does not depend on an async runtime.
//!
//! ```
//! use async_trait::async_trait;
//! use futures::stream::{self, BoxStream, StreamExt};
//! use tidegate_event::{Cursor, Signal};
//! use tidegate_source::{Ack, Intake, Source, SourceError};
//!
//! /// Sends one signal, once.
//! struct Once(Signal);
//!
//! #[async_trait]
//! impl Source for Once {
//!     fn name(&self) -> &str {
//!         "once"
//!     }
//!
//!     async fn open(
//!         &self,
//!         from: Option<Cursor>,
//!     ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
//!         if from.is_some() {
//!             return Ok(stream::empty().boxed()); // sent before the restart
//!         }
//!         let (ack, _stored) = Ack::new();
//!         let intake = Intake { signals: vec![self.0.clone()], cursor: Some(Cursor::new("sent")), ack };
//!         Ok(stream::once(async { Ok(intake) }).boxed())
//!     }
//! }
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod ack;
mod deprecated;
mod error;
mod inspection;
mod source;

/// The former name of [`NotAcknowledged`].
#[doc(hidden)]
pub use ack::NotAcknowledged as NotTaken;
pub use ack::{Ack, AckReceiver, NotAcknowledged};
#[doc(hidden)]
#[expect(deprecated, reason = "former names stay available")]
pub use deprecated::Taken;
pub use error::{SourceError, SourceErrorKind};
pub use inspection::Inspection;
pub use source::{Intake, Source};
