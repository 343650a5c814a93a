//! Connects a dialect to the mock of an on-call service. It uses no socket, so tests can run in simulated time.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use tidegate_event::IssueEvent;
use tidegate_http::{Dialect, HttpSink, Transport, TransportError, TransportErrorKind};
use tidegate_sink::Outcome;
use tidegate_testkit::acceptance::{Attempts, HttpMock};
use tidegate_testkit::model::{OpsgenieAlert, OpsgenieService, PagerDutyAlert, PagerDutyService};

/// The mock of an on-call service.
pub trait Pager: HttpMock {
    /// Returns the state of each alert, with the name that the service uses.
    fn states(&self) -> Vec<&'static str>;
}

/// Passes requests to the mock, and can lose a response.
pub struct Lossy<P> {
    pub mock: P,
    /// The number of requests up to the one whose response is lost; 0 for none.
    countdown: AtomicUsize,
}

#[async_trait]
impl<P: Pager> Transport for Lossy<P> {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        let response = self.mock.respond(&request);
        let left = self.countdown.load(Ordering::Relaxed);
        self.countdown.store(left.saturating_sub(1), Ordering::Relaxed);
        if left == 1 {
            return Err(TransportError::new(TransportErrorKind::TimedOut, "the response is lost"));
        }
        Ok(response)
    }
}

/// Delivers the events of one episode.
pub struct Lane<D, P> {
    pub network: Arc<Lossy<P>>,
    pub sink: HttpSink<D, Arc<Lossy<P>>>,
    attempts: Attempts,
}

impl<D: Dialect + 'static, P: Pager> Lane<D, P> {
    pub fn new(dialect: D, mock: P) -> Self {
        let network = Arc::new(Lossy { mock, countdown: AtomicUsize::new(0) });
        Self { sink: HttpSink::new(dialect, Arc::clone(&network)), network, attempts: Attempts::default() }
    }

    /// Loses the response to the `number`th request from now on.
    pub fn lose(&self, number: usize) {
        self.network.countdown.store(number, Ordering::Relaxed);
    }

    /// Returns whether the event was accepted.
    pub async fn attempt(&mut self, issue: IssueEvent) -> bool {
        match self.attempts.send(&self.sink, issue).await {
            Outcome::Accepted(_) => true,
            Outcome::Failed(_) => false,
            other => panic!("{other:?}"),
        }
    }

    /// Simulates a crash before the first receipt was saved.
    pub fn lose_receipt(&mut self) {
        self.attempts = Attempts::default().crashed();
    }

    /// Delivers an event, with at most one retry.
    pub async fn deliver(&mut self, issue: IssueEvent) {
        assert!(self.attempt(issue.clone()).await || self.attempt(issue).await);
        assert_eq!(self.network.mock.violations(), [""; 0]);
    }

    pub fn states(&self) -> Vec<&'static str> {
        self.network.mock.states()
    }
}

impl Pager for PagerDutyService {
    fn states(&self) -> Vec<&'static str> {
        let state = |alert: &PagerDutyAlert| match (alert.is_open(), alert.acknowledged) {
            (false, _) => "resolved",
            (true, true) => "acknowledged",
            (true, false) => "triggered",
        };
        self.alerts().iter().map(state).collect()
    }
}

impl Pager for OpsgenieService {
    fn states(&self) -> Vec<&'static str> {
        let state = |alert: &OpsgenieAlert| match (alert.is_open(), self.is_acknowledged(&alert.id)) {
            (false, _) => "closed",
            (true, true) => "acknowledged",
            (true, false) => "open",
        };
        self.alerts().iter().map(state).collect()
    }
}
