//! Test utilities for tidegate and for everything built on its traits. Tests need no outside services, and are
//! reproducible.
//!
//! | | |
//! |---|---|
//! | `acceptance` | all tests for a sink in one call: rules, pages, listeners, network faults, secrets, crashes; feature `acceptance` |
//! | [`conformance`] | the part of these tests that needs no server and no runtime |
//! | [`model`] | mocks of remote services: Slack, PagerDuty, Opsgenie, webhooks, CloudWatch |
//! | [`faults`] | sinks and stores that fail by script, seed or closure |
//! | [`Crash`] | the end of a process at any await point, and its effect on the stores |
//! | [`ManualClock`] | a clock that moves only when a test moves it |
//! | `TokioClock` | a clock that follows tokio's paused time, for tests with a router; feature `server` or `acceptance` |
//! | [`TestResponder`] | the router for the tests of a listener |
//! | `mock` | [mockall](https://docs.rs/mockall) mocks of all traits; feature `mock`, enabled by default |
//! | [`sample`] | events and deliveries |
//! | `server` | an HTTP server with injected faults, for the mocks of HTTP services; feature `server` |
//! | `kurrentdb` | a simulated KurrentDB cluster that gossips, elects leaders and fails; feature `kurrentdb` |
//!
//! # Testing a sink
//! Write a mock of the service, and pass it to `acceptance::SinkTests` with a function that builds the sink for a URL. The
//! tests serve the mock on a local port, lose responses, and crash a real router. A failure names the broken rule and the fix.
//!
//! Add this crate to `[dev-dependencies]` with the feature `acceptance`. This is the test for the `BoardSink` on the
//! page of `tidegate::http`, which sends `PUT /cards/<episode>`:
//!
//! ```
//! # #[cfg(feature = "acceptance")]
//! # mod example {
//! use std::collections::HashMap;
//! use std::sync::{Arc, Mutex};
//!
//! # mod tidegate { pub use {serde_json, tidegate_event as event, tidegate_http as http}; }
//! use tidegate::event::IssueEvent;
//! use tidegate::http::{Bytes, Request, Response};
//! use tidegate::serde_json::{Value, from_slice};
//! use tidegate_testkit::acceptance::{HttpMock, Mock, SinkTests};
//! use tidegate_testkit::conformance::Shown;
//! use tidegate_testkit::server::text;
//!
//! /// The mock of the service. Clones must share its state.
//! #[derive(Clone, Default)]
//! struct MockBoard {
//!     is_open: Arc<Mutex<HashMap<String, bool>>>,
//! }
//!
//! impl HttpMock for MockBoard {
//!     fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
//!         if let Ok(card) = from_slice::<Value>(request.body()) {
//!             self.is_open.lock().unwrap().insert(request.uri().path().to_owned(), card["open"] == true);
//!         }
//!         text(200, "ok")
//!     }
//! }
//!
//! impl Mock for MockBoard {
//!     // Errors that the real service would not report, such as a text that it truncates.
//!     fn violations(&self) -> Vec<String> {
//!         Vec::new()
//!     }
//!
//!     // Without this method, the tests cannot detect a duplicate or a card that stays open.
//!     fn view(&self, issue: &IssueEvent) -> Option<Shown> {
//!         let card = self.is_open.lock().unwrap().get(&format!("/cards/{}", issue.episode)).copied();
//!         Some(Shown { open: card == Some(true), copies: usize::from(card.is_some()) })
//!     }
//! }
//!
//! # fn board_sink(_: &str) -> tidegate_testkit::model::AlertService { tidegate_testkit::model::AlertService::new("board") }
//! // With `#[tokio::test]`:
//! async fn the_board_passes() {
//!     SinkTests::http(MockBoard::default, |url| board_sink(url)).run().await;
//! }
//! # }
//! ```
//!
//! A run can take half a minute in a debug build. The sink must implement `Debug`. `cargo test -- --nocapture` lists each skipped rule with the method
//! that enables it, such as `with_secrets`.
//!
//! For a pager, implement `Mock::paged`, and for a listener call `with_response`. Otherwise the tests cannot detect most missed pages
//! and responses. `examples/custom-sink` does both.
//!
//! For logs or metrics, implement `Mock::has_stored`, or the tests cannot detect lost events. They do not count copies of these
//! events; if the sink declares `with_deduplication`, report duplicates in `Mock::violations`.
//!
//! Use [`conformance`] instead for a sink without a server, such as one that writes a file.
//!
//! # Testing a source
//! Open it and read its stream. Then open it at the last cursor, as the router does after a restart:
//!
//! ```
//! # mod tidegate { pub use {futures, tidegate_source::Source}; }
//! use tidegate::Source;
//! use tidegate::futures::StreamExt;
//!
//! /// `source` reads a service that has two batches.
//! async fn continues_after_a_restart(source: impl Source) {
//!     let mut stream = source.open(None).await.unwrap();
//!     let first = stream.next().await.unwrap().unwrap();
//!     drop(stream);
//!
//!     let mut stream = source.open(first.cursor).await.unwrap();
//!     let second = stream.next().await.unwrap().unwrap();
//!     assert_ne!(second.signals, first.signals);
//! }
//! ```
//!
//! For a source that polls over HTTP, `server::Server` serves the responses and injects faults.
//!
//! # Testing a detector
//! A detector needs no router and no clock. Pass it signals and times, and check its findings:
//!
//! ```
//! use tidegate_detect::{Condition, Detector, Measure, Rule, Threshold};
//! use tidegate_testkit::sample;
//!
//! let mut detector = Threshold::builder("disk-usage", Measure::value("disk", "1"), Rule::at_once(0.8)).build().unwrap();
//! let mut findings = Vec::new();
//! detector.observe(&sample::metric("disk", 0.9).into(), &mut findings);
//! detector.tick(sample::at(), &mut findings);
//! assert!(matches!(findings[0].condition, Condition::Met(_)));
//! ```
//!
//! # Simulating crashes
//! Stores and mocks outlive the process that uses them. Keep a [`MemoryLog`](tidegate_store::MemoryLog), a
//! [`MemoryState`](tidegate_store::MemoryState) and the mocks; for each run of the process wrap them with a new
//! [`Crash`], run until it [happens](Crash::tripped), and drop everything else. At the end run without faults and check
//! which alerts are open in the mocks.
//!
//! ```
//! use std::sync::Arc;
//!
//! use futures::executor::LocalPool;
//! use futures::task::LocalSpawnExt;
//! use tidegate_base::Random;
//! use tidegate_sink::Sink;
//! use tidegate_store::{Append, EventLog, MemoryLog};
//! use tidegate_testkit::model::AlertService;
//! use tidegate_testkit::{Crash, CrashingLog, sample};
//!
//! let (log, pager) = (Arc::new(MemoryLog::new()), AlertService::new("pager"));
//! for point in 1..=4 {
//!     let crash = Crash::at(point); // before and after the append, before and after the delivery
//!     let log = CrashingLog::new(log.clone(), crash.clone(), Random::seeded(point));
//!     let pager = pager.clone().with_crash(crash.clone());
//!     let process = async move {
//!         log.append(Append::new().with_events(vec![Arc::new(sample::issue().into())])).await.unwrap();
//!         pager.deliver(&[sample::delivery(sample::issue())]).await.unwrap();
//!     };
//!     let mut pool = LocalPool::new();
//!     pool.spawner().spawn_local(process).unwrap();
//!     pool.run_until_stalled();
//!     assert!(crash.is_tripped());
//! }
//! assert_eq!(pager.opened_for(sample::issue().episode).len(), 1, "deduplicated");
//! ```
#![cfg_attr(docsrs, feature(doc_cfg))]

#[cfg_attr(not(feature = "acceptance"), allow(unreachable_pub, reason = "`acceptance` exports it"))]
mod attempts;
mod crash;
mod responder;
mod shared;
#[cfg(feature = "server")]
mod tokio_clock;

#[cfg(feature = "acceptance")]
pub mod acceptance;
pub mod conformance;
pub mod faults;
#[cfg(feature = "mock")]
pub mod mock;
pub mod model;
pub mod sample;
#[cfg(feature = "server")]
pub mod server;

pub use crash::{Crash, CrashingLog, CrashingState};
pub use responder::TestResponder;
pub use tidegate_base::ManualClock;
#[cfg(feature = "kurrentdb")]
pub use tidegate_mock_kurrentdb as kurrentdb;
#[cfg(feature = "server")]
pub use tokio_clock::TokioClock;
