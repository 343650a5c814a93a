//! The HTTP client for tidegate sinks.
//!
//! [`Call`] builds a request, [`HttpTransport`] sends it, and [`judge`] converts the status of the response to an outcome.
//! Their errors hold no secrets, and show the router whether the service may have applied the request.
//!
//! # Write and test a sink
//! Implement [`Sink`](tidegate_sink::Sink); its page has the rules. This sink shows each issue as a card on a board. A
//! repeated `PUT` does no harm, so it needs no receipts; [the sink overview](tidegate_sink) has an example with them.
//!
//! The example needs the crates `tidegate-sink`, `tidegate-http` and `serde_json`. Its test needs `tidegate-testkit` with the
//! feature `acceptance`, and `tokio`.
//!
//! ```
//! use serde_json::json;
//! use tidegate_http::{Call, HttpTransport, Method, Transport, TransportError, judge, reveal};
//! use tidegate_sink::base::{Clock, Secret, SystemClock};
//! use tidegate_sink::event::{Event, EventKind, text};
//! use tidegate_sink::{Delivery, Outcome, Probe, Profile, Reason, Sink, SinkError, SinkErrorKind, async_trait};
//!
//! #[derive(Debug)]
//! struct BoardSink {
//!     profile: Profile,
//!     transport: HttpTransport,
//!     url: String,
//!     token: Secret,
//! }
//!
//! impl BoardSink {
//!     fn new(url: &str, token: Secret) -> Result<Self, TransportError> {
//!         let profile = Profile::new(format!("board {url}")).with_kinds([EventKind::Issue].into()).with_deduplication();
//!         Ok(Self { profile, transport: HttpTransport::new()?, url: url.to_owned(), token })
//!     }
//!
//!     async fn send(&self, call: Call) -> Result<Outcome, SinkError> {
//!         let token = reveal(&self.token, "the token of the board")?;
//!         let response = self.transport.send(call.with_bearer(&token).build()?).await?;
//!         // `judge` returns `None` for a 2xx. To return a receipt, parse `response.body()` then.
//!         Ok(judge("the board", &response, &[&token], SystemClock::new().now()).unwrap_or(Outcome::Accepted(None)))
//!     }
//! }
//!
//! #[async_trait]
//! impl Sink for BoardSink {
//!     fn profile(&self) -> &Profile {
//!         &self.profile
//!     }
//!
//!     async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
//!         let mut outcomes = Vec::new();
//!         for delivery in batch {
//!             let Event::Issue(issue) = &*delivery.event else {
//!                 outcomes.push(Outcome::Rejected(Reason::new("the board shows issues only")));
//!                 continue;
//!             };
//!             let card = json!({ "open": !issue.is_closed(), "title": text::line(&issue.summary, 200) });
//!             let call = Call::new(Method::PUT, &self.url, &format!("/cards/{}", issue.episode)).with_json(&card);
//!             outcomes.push(self.send(call).await.unwrap_or_else(Outcome::Failed));
//!         }
//!         Ok(outcomes)
//!     }
//!
//!     async fn probe(&self) -> Result<Probe, SinkError> {
//!         match self.send(Call::get(&self.url, "/cards")).await? {
//!             Outcome::Accepted(_) => Ok(Probe::new().with_proven("the board accepts the token")),
//!             Outcome::Failed(error) => Err(error),
//!             _ => Err(SinkError::new(SinkErrorKind::Misconfigured, "cannot list the cards; check the URL")),
//!         }
//!     }
//! }
//!
//! // The test.
//! use std::collections::HashMap;
//! use std::sync::{Arc, Mutex};
//!
//! use serde_json::{Value, from_slice};
//! use tidegate_http::{Bytes, Request, Response};
//! use tidegate_sink::event::IssueEvent;
//! use tidegate_testkit::acceptance::{HttpMock, Mock, SinkTests};
//! use tidegate_testkit::conformance::Shown;
//!
//! /// The cards by path. Clones share them.
//! #[derive(Clone, Default)]
//! struct MockBoard(Arc<Mutex<HashMap<String, Value>>>);
//!
//! impl HttpMock for MockBoard {
//!     fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
//!         if request.method() == Method::PUT {
//!             self.0.lock().unwrap().insert(request.uri().path().to_owned(), from_slice(request.body()).unwrap());
//!         }
//!         tidegate_testkit::server::text(200, "ok")
//!     }
//! }
//!
//! impl Mock for MockBoard {
//!     fn violations(&self) -> Vec<String> {
//!         Vec::new() // List the requests that break a limit of the real service here.
//!     }
//!
//!     fn view(&self, issue: &IssueEvent) -> Option<Shown> {
//!         let cards = self.0.lock().unwrap();
//!         let card = cards.get(&format!("/cards/{}", issue.episode));
//!         Some(Shown { open: card.is_some_and(|card| card["open"] == true), copies: card.iter().count() })
//!     }
//! }
//!
//! // In a `#[tokio::test]`:
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() {
//! SinkTests::http(MockBoard::default, |url| BoardSink::new(url, Secret::literal("s3cret")).unwrap())
//!     .with_secrets(["s3cret"])
//!     .run()
//!     .await;
//! # }
//! ```
//!
//! A [`Dialect`] in an [`HttpSink`] is better if one delivery needs several requests that change something.
//!
//! # Responses
//! [`Verdict`] lists how [`judge`] reads each status. Handle the exceptions of your service first, such as a 404 for a
//! deleted ticket, or an error in the body of a 200. [`failure`] and [`rejection`] create the error or the reason, and
//! [`retry_after`], [`date`], [`excerpt`] and [`masked`] read the parts of a response. Report a 2xx whose body you cannot
//! parse as `Unconfirmed`.
//!
//! [`HttpTransport`] lists the defaults for timeouts, sizes, redirects, proxies and certificates.
//!
//! # Failures
//! The operator `?` converts a [`TransportError`] to a `SinkError` of the right kind:
//!
//! | failure | [`TransportErrorKind`] | [`SinkErrorKind`](tidegate_sink::SinkErrorKind) |
//! |---|---|---|
//! | unknown host, connection refused or timed out, TLS handshake or proxy failed | `Unreachable` | `Unreachable` |
//! | untrusted certificate | `Certificate` | `Misconfigured` |
//! | invalid address or proxy variable, or plain HTTP to another machine | `Invalid` | `Misconfigured` |
//! | connection closed or reset after it was established, incomplete or invalid response | `Interrupted` | `Unconfirmed` |
//! | no complete response in time | `TimedOut` | `Unconfirmed` |
//! | a 2xx response over 64 KiB | `TooLarge` | `Unconfirmed` |
//!
//! If an earlier request of the same delivery may have been applied, report each failure as `Unconfirmed`. [`HttpSink`] does
//! that for a dialect.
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
mod time_limit;
pub mod tls;
mod transport;
mod verdict;

#[doc(no_inline)]
pub use bytes::Bytes;
#[doc(no_inline)]
pub use http::{Method, Request, Response, StatusCode, header};

pub use body::{CutBody, OptionalBody, is_web_page};
pub use call::Call;
pub use client::resolver::{DnsError, Resolver};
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
    pub use crate::client::descriptors::{Descriptor, Polled};
    pub use crate::client::polls::OwnDelay;
    pub use crate::client::streaming::{connect_http2, send_streaming};
    pub use crate::response::parse_date;
    pub use crate::time_limit::{Elapsed, TimeLimit, time_limited};
}
