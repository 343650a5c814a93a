//! Building blocks for tidegate sinks that deliver over HTTP.
//!
//! A [`Dialect`] implements the protocol of one service: from the responses so far it computes the next request, or the
//! outcome of the delivery. A [`Transport`] sends a request. [`HttpSink`] combines the two into a
//! [`Sink`](tidegate_sink::Sink) and reports after each failure whether the service may have applied the delivery. A
//! dialect does no I/O, so its tests are tables of recorded responses.
//!
//! ```
//! use bytes::Bytes;
//! use chrono::{DateTime, Utc};
//! use http::Response;
//! use serde_json::json;
//! use tidegate_base::Secret;
//! use tidegate_http::{Call, Dialect, HttpSink, HttpTransport, ProbeStep, Step, judge, reveal};
//! use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
//!
//! /// Posts the kind of each event to a help desk.
//! struct Desk {
//!     profile: Profile,
//!     endpoint: String,
//!     token: Secret,
//! }
//!
//! impl Dialect for Desk {
//!     fn profile(&self) -> &Profile {
//!         &self.profile
//!     }
//!
//!     fn step(&self, delivery: &Delivery, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<Step, SinkError> {
//!         let token = reveal(&self.token, "the desk's token")?;
//!         let Some(response) = responses.first() else {
//!             let body = json!({ "id": delivery.id, "text": delivery.event.kind().to_string() });
//!             let call = Call::post(&self.endpoint, "/messages").with_bearer(&token).with_json(&body);
//!             return Ok(Step::send(call.build()?));
//!         };
//!         Ok(Step::Done(judge("the desk", response, &[&token], now).unwrap_or(Outcome::Accepted(None))))
//!     }
//!
//!     fn probe(&self, _: &[Response<Bytes>], _: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
//!         Ok(ProbeStep::Done(Probe::new().with_unproven("the desk accepts messages")))
//!     }
//! }
//!
//! let desk = Desk {
//!     profile: Profile::new("desk"),
//!     endpoint: "https://desk.example/api".into(),
//!     token: Secret::literal("t0ken"),
//! };
//! let sink = HttpSink::new(desk, HttpTransport::new()?);
//! assert_eq!(&**sink.profile().destination(), "desk");
//! # Ok::<(), tidegate_http::TransportError>(())
//! ```
//!
//! # Helpers for dialects
//! [`reveal`] reads a secret. [`Call`] builds requests and marks secret headers. [`judge`], [`failure`] and [`rejection`]
//! turn a response into an outcome, an error or a reason. [`retry_after`], [`date`], [`excerpt`] and [`masked`] read its
//! parts. [`HttpTransport`] is the network client; its page lists the defaults for timeouts, sizes, redirects, proxies and
//! certificates.
//!
//! # Failures
//!
//! | failure | [`TransportErrorKind`] | [`SinkErrorKind`](tidegate_sink::SinkErrorKind) |
//! |---|---|---|
//! | unknown host, connection refused or timed out, TLS handshake or proxy failed | `Unreachable` | `Unreachable` |
//! | untrusted certificate | `Certificate` | `Misconfigured` |
//! | invalid address or proxy variable, or plain HTTP to another machine | `Invalid` | `Misconfigured` |
//! | connection closed or reset after it was established, incomplete or invalid response | `Interrupted` | `Unconfirmed` |
//! | no complete response in time | `TimedOut` | `Unconfirmed` |
//! | a 2xx response over 64 KiB | `TooLarge` | `Unconfirmed` |
//! | any of these after a request that may have been applied | | `Unconfirmed` |
//!
//! A request with an [`OptionalBody`] does not fail because of the body of a 2xx.
//!
//! TLS is rustls with ring, so a build needs a C compiler and no other tools; [`tls`] configures it for other clients
//! too. `Debug` output and errors show the host at most, never a path, header or body.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod body;
mod call;
mod client;
mod dialect;
mod error;
mod preview;
mod response;
mod secrets;
mod sink;
pub mod tls;
mod transport;
mod verdict;

#[doc(no_inline)]
pub use bytes::Bytes;
#[doc(no_inline)]
pub use http::{Method, Request, Response, StatusCode, header};

pub use body::{CutBody, OptionalBody, is_web_page};
pub use call::Call;
pub use client::{HttpTransport, HttpTransportBuilder, check_proxy, has_invalid_port, is_loopback};
pub use dialect::{Dialect, Harmless, ProbeStep, Progress, Step};
pub use error::{MayBeCut, TransportError, TransportErrorKind, TransportReason};
pub use preview::preview;
pub use response::{date, excerpt, retry_after};
pub use secrets::{masked, reveal, url_encoded, url_secrets};
pub use sink::{HasBuilder, HttpSink};
pub use transport::Transport;
pub use verdict::{Verdict, failure, judge, rejection};

/// Items for the other crates of tidegate. They can change in every version.
#[doc(hidden)]
pub mod internal {
    pub use crate::client::streaming::send_streaming;
}
