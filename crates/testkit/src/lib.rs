//! Test utilities for tidegate and for everything built on its traits. Tests need no network and no waiting, and are
//! reproducible.
//!
//! | | |
//! |---|---|
//! | `acceptance` | all tests for a sink in one call: rules, network faults, secrets, crashes; feature `acceptance` |
//! | [`conformance`] | a test suite with the rules for every sink |
//! | [`model`] | mocks of remote services: Slack, PagerDuty, Opsgenie, webhooks, CloudWatch |
//! | [`faults`] | sinks and stores that fail by script, seed or closure |
//! | [`Crash`] | the end of a process at any await point, and its effect on the stores |
//! | [`ManualClock`] | a clock that moves only when a test moves it |
//! | [`TestResponder`] | the router for the tests of a listener |
//! | `mock` | [mockall](https://docs.rs/mockall) mocks of all traits; feature `mock`, enabled by default |
//! | [`sample`] | events and deliveries |
//! | `server` | an HTTP server with injected faults, for the mocks of HTTP services; feature `server` |
//! | `kurrentdb` | a simulated KurrentDB cluster that gossips, elects leaders and fails; feature `kurrentdb` |
//!
//! # Testing a sink
//! Add a test like this to the crate of the sink, with a mock of the service:
//!
//! ```
//! use std::sync::{Arc, Mutex, PoisonError};
//!
//! use async_trait::async_trait;
//! use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
//! use tidegate_testkit::conformance::{Suite, check};
//!
//! /// Writes one line per event.
//! #[derive(Debug)]
//! struct Lines {
//!     profile: Profile,
//!     written: Arc<Mutex<Vec<String>>>,
//! }
//!
//! impl Lines {
//!     fn new() -> Self {
//!         Self { profile: Profile::new("lines").with_batch(100), written: Arc::default() }
//!     }
//! }
//!
//! #[async_trait]
//! impl Sink for Lines {
//!     fn profile(&self) -> &Profile {
//!         &self.profile
//!     }
//!
//!     async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
//!         let mut written = self.written.lock().unwrap_or_else(PoisonError::into_inner);
//!         written.extend(batch.iter().map(|delivery| format!("{:?}", delivery.event)));
//!         Ok(batch.iter().map(|_| Outcome::Accepted(None)).collect())
//!     }
//!
//!     async fn probe(&self) -> Result<Probe, SinkError> {
//!         Ok(Probe::new().with_proven("memory is available"))
//!     }
//! }
//!
//! # futures::executor::block_on(async {
//! check(async || Lines::new()).await; // panics and lists the broken rules
//!
//! let report = Suite::new(async || Lines::new()).with_secrets(["a-token"]).run().await;
//! println!("{report}"); // passed, BROKEN or skipped for each rule
//! # assert!(report.broken().is_empty());
//! # });
//! ```
//!
//! The suite checks more rules with more information: [the state of the service](conformance::Suite::with_view), [an
//! event it rejects](conformance::Suite::with_rejected), [failing services](conformance::Suite::with_failing), [the
//! secrets](conformance::Suite::with_secrets), [a service with a queue](conformance::Suite::with_slow), [deleted
//! messages](conformance::Suite::with_deletion) and [rotated secrets](conformance::Suite::with_rotation). The report
//! names what is missing for each skipped rule. `Suite::with_server_faults` lets an HTTP service fail in every possible
//! way. `docs/extend.md` is a tutorial, and `examples/custom-sink` is its result.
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

mod crash;
mod responder;
mod shared;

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
