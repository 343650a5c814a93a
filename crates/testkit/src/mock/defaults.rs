//! The mocks of the traits with optional methods.
//!
//! mockall panics in each method without an expectation, and the router calls optional methods that a test does not care about.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::{Clock, Secret};
use tidegate_detect::{BlindSpot, Detector, Finding, Inputs, PendingIssue, RuleStatus, Variation};
use tidegate_event::{Cursor, IssueEvent, Resource, Signal, Trace};
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Responder, Sink, SinkError, sink_fn};
use tidegate_source::{MetricDemand, Source};
use tidegate_store::{Append, BatchChunk, Chunk, EventBatch, EventLog, Mark, Position, StoreError};

use super::calls::{self, Opened};

/// Defines a mock that records which of its `expect_` methods were called. The other names are mockall's modules.
macro_rules! mock_with_defaults {
    ($(#[$doc:meta])* $mock:ident in $module:ident: $($expect:ident $method:ident,)+) => {
        $(#[$doc])*
        #[derive(Debug, Default)]
        pub struct $mock {
            calls: calls::$mock,
            expected: BTreeSet<&'static str>,
        }

        impl $mock {
            /// Creates a mock without expectations.
            pub fn new() -> Self {
                Self::default()
            }

            /// Checks the expectations, and removes them.
            pub fn checkpoint(&mut self) {
                self.expected.clear();
                self.calls.checkpoint();
            }

            $(
                /// Adds an expectation for the method of this name, as [mockall] does.
                pub fn $expect(&mut self) -> &mut calls::$module::$method::Expectation {
                    self.expected.insert(stringify!($expect));
                    self.calls.$expect()
                }
            )+

            fn expects(&self, method: &str) -> bool {
                self.expected.contains(method)
            }
        }
    };
}

mock_with_defaults! {
    /// A mock of [`Clock`]. [`ManualClock`](crate::ManualClock) is easier to use.
    MockClock in __mock_MockClock:
    expect_now __now,
    expect_system_time __system_time,
    expect_steady_time __steady_time,
}

impl Clock for MockClock {
    fn now(&self) -> DateTime<Utc> {
        self.calls.now()
    }

    fn system_time(&self) -> DateTime<Utc> {
        if self.expects("expect_system_time") { self.calls.system_time() } else { self.now() }
    }

    fn steady_time(&self) -> DateTime<Utc> {
        if self.expects("expect_steady_time") { self.calls.steady_time() } else { self.now() }
    }
}

mock_with_defaults! {
    /// A mock of [`Source`].
    MockSource in __mock_MockSource:
    expect_name __name,
    expect_open __open,
    expect_open_with_demand __open_with_demand,
}

#[async_trait]
impl Source for MockSource {
    fn name(&self) -> &str {
        self.calls.name()
    }

    async fn open(&self, from: Option<Cursor>) -> Opened {
        self.calls.open(from)
    }

    async fn open_with_demand(&self, from: Option<Cursor>, demand: MetricDemand) -> Opened {
        if self.expects("expect_open_with_demand") {
            self.calls.open_with_demand(from, demand)
        } else {
            self.calls.open(from)
        }
    }
}

mock_with_defaults! {
    /// A mock of [`Detector`]. It wraps no other detector.
    MockDetector in __mock_MockDetector:
    expect_kind __kind,
    expect_observe __observe,
    expect_tick __tick,
    expect_inputs __inputs,
    expect_metric_limit __metric_limit,
    expect_variation __variation,
    expect_status __status,
    expect_pending __pending,
    expect_blind_spot __blind_spot,
    expect_trace __trace,
    expect_save_progress __save_progress,
    expect_restore_progress __restore_progress,
    expect_step_clock __step_clock,
    expect_reports_silence __reports_silence,
    expect_forget_issue __forget_issue,
}

impl Detector for MockDetector {
    fn kind(&self) -> &str {
        self.calls.kind()
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        self.calls.observe(signal, findings);
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        self.calls.tick(now, findings);
    }

    fn inputs(&self) -> Inputs {
        if self.expects("expect_inputs") { self.calls.inputs() } else { Inputs::all() }
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        if self.expects("expect_metric_limit") { self.calls.metric_limit() } else { None }
    }

    fn variation(&self) -> Option<Arc<dyn Variation>> {
        if self.expects("expect_variation") { self.calls.variation() } else { None }
    }

    fn status(&self) -> Option<RuleStatus> {
        if self.expects("expect_status") { self.calls.status() } else { None }
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        if self.expects("expect_pending") { self.calls.pending(cluster) } else { Vec::new() }
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        if self.expects("expect_blind_spot") { self.calls.blind_spot() } else { None }
    }

    fn trace(&self, issue: &IssueEvent) -> Option<Trace> {
        if self.expects("expect_trace") { self.calls.trace(issue) } else { None }
    }

    fn save_progress(&self) -> Option<String> {
        if self.expects("expect_save_progress") { self.calls.save_progress() } else { None }
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        if self.expects("expect_restore_progress") {
            self.calls.restore_progress(saved, pause);
        }
    }

    fn step_clock(&mut self, step: TimeDelta) {
        if self.expects("expect_step_clock") {
            self.calls.step_clock(step);
        }
    }

    fn reports_silence(&self) -> bool {
        !self.expects("expect_reports_silence") || self.calls.reports_silence()
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        if self.expects("expect_forget_issue") {
            self.calls.forget_issue(issue);
        }
    }
}

mock_with_defaults! {
    /// A mock of [`Sink`].
    MockSink in __mock_MockSink:
    expect_profile __profile,
    expect_deliver __deliver,
    expect_probe __probe,
    expect_deliver_with_fields __deliver_with_fields,
    expect_preview __preview,
    expect_preview_with_fields __preview_with_fields,
    expect_listener __listener,
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl Sink for MockSink {
    fn profile(&self) -> &Profile {
        self.calls.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.calls.deliver(batch)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.calls.probe()
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        if self.expects("expect_deliver_with_fields") {
            self.calls.deliver_with_fields(batch, fields)
        } else {
            self.calls.deliver(batch)
        }
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        if self.expects("expect_preview") {
            self.calls.preview(delivery)
        } else {
            sink_fn("mock", async |_| Ok(())).preview(delivery)
        }
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        if self.expects("expect_preview_with_fields") {
            self.calls.preview_with_fields(delivery, fields)
        } else {
            self.preview(delivery)
        }
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        if self.expects("expect_listener") { self.calls.listener() } else { None }
    }
}

mock_with_defaults! {
    /// A mock of [`Listener`].
    MockListener in __mock_MockListener:
    expect_connection __connection,
    expect_listen __listen,
    expect_tokens __tokens,
    expect_allows __allows,
    expect_probe __probe,
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl Listener for MockListener {
    fn connection(&self) -> &str {
        self.calls.connection()
    }

    async fn listen(&self, responder: &dyn Responder) -> SinkError {
        self.calls.listen(responder)
    }

    fn tokens(&self) -> Vec<&Secret> {
        if self.expects("expect_tokens") { self.calls.tokens().iter().collect() } else { Vec::new() }
    }

    fn allows(&self, user: &str) -> bool {
        !self.expects("expect_allows") || self.calls.allows(user)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        if self.expects("expect_probe") { self.calls.probe() } else { Ok(Probe::new()) }
    }
}

mock_with_defaults! {
    /// A mock of [`EventLog`].
    MockEventLog in __mock_MockEventLog:
    expect_append __append,
    expect_read __read,
    expect_release __release,
    expect_marks __marks,
    expect_append_batches __append_batches,
    expect_read_batches __read_batches,
    expect_is_filling __is_filling,
    expect_oldest __oldest,
    expect_size_bytes __size_bytes,
}

#[async_trait]
impl EventLog for MockEventLog {
    async fn append(&self, append: Append) -> Result<Position, StoreError> {
        self.calls.append(append)
    }

    async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        self.calls.read(from, max_bytes)
    }

    async fn release(&self, before: Position) -> Result<(), StoreError> {
        self.calls.release(before)
    }

    async fn marks(&self) -> Result<Vec<Mark>, StoreError> {
        self.calls.marks()
    }

    async fn append_batches(&self, batches: Vec<EventBatch>, marks: Vec<Mark>) -> Result<Position, StoreError> {
        if self.expects("expect_append_batches") {
            self.calls.append_batches(batches, marks)
        } else {
            self.calls.append(Append::of_batches(&batches, marks))
        }
    }

    async fn read_batches(&self, from: Position, max_bytes: usize) -> Result<BatchChunk, StoreError> {
        if self.expects("expect_read_batches") {
            self.calls.read_batches(from, max_bytes)
        } else {
            self.calls.read(from, max_bytes).map(BatchChunk::from)
        }
    }

    fn is_filling(&self) -> bool {
        !self.expects("expect_is_filling") || self.calls.is_filling()
    }

    fn oldest(&self) -> Option<Position> {
        if self.expects("expect_oldest") { self.calls.oldest() } else { None }
    }

    fn size_bytes(&self) -> Option<u64> {
        if self.expects("expect_size_bytes") { self.calls.size_bytes() } else { None }
    }
}
