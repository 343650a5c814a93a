//! Delivers events to the mock of an on-call service, over a network that loses one response.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use tidegate_event::IssueEvent;
use tidegate_http::{Dialect, HttpSink, Transport, TransportError, TransportErrorKind};
use tidegate_sink::{Outcome, Receipt, Sink as _};
use tidegate_testkit::model::{OpsgenieAlert, OpsgenieService, PagerDutyAlert, PagerDutyService};
use tidegate_testkit::sample;

/// The mock of an on-call service.
pub trait Pager: Send + Sync + 'static {
    fn answer(&self, request: &Request<Bytes>) -> Response<Bytes>;
    fn complaints(&self) -> Vec<String>;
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
        let response = self.mock.answer(&request);
        let left = self.countdown.load(Ordering::Relaxed);
        self.countdown.store(left.saturating_sub(1), Ordering::Relaxed);
        if left == 1 {
            return Err(TransportError::new(TransportErrorKind::TimedOut, "the response is lost"));
        }
        Ok(response)
    }
}

/// Delivers the events of one episode, and keeps the receipts as a lane does.
pub struct Lane<D, P> {
    pub network: Arc<Lossy<P>>,
    pub sink: HttpSink<D, Arc<Lossy<P>>>,
    pub prior: Option<Receipt>,
    has_failed: bool,
}

impl<D: Dialect + 'static, P: Pager> Lane<D, P> {
    pub fn new(dialect: D, mock: P) -> Self {
        let network = Arc::new(Lossy { mock, countdown: AtomicUsize::new(0) });
        Self { sink: HttpSink::new(dialect, Arc::clone(&network)), network, prior: None, has_failed: false }
    }

    /// Loses the response to the `number`th request from now on.
    pub fn lose(&self, number: usize) {
        self.network.countdown.store(number, Ordering::Relaxed);
    }

    /// Returns whether the event was accepted.
    pub async fn attempt(&mut self, issue: IssueEvent) -> bool {
        let mut delivery = sample::delivery(issue);
        delivery.prior = self.prior.clone();
        delivery.maybe_applied = self.has_failed;
        let outcome = self.sink.deliver(&[delivery]).await.expect("outcomes").remove(0);
        match &outcome {
            Outcome::Accepted(receipt) => self.prior.clone_from(receipt),
            Outcome::Failed(error) => self.prior = error.receipt().cloned().or(self.prior.take()),
            other => panic!("{other:?}"),
        }
        self.has_failed = matches!(outcome, Outcome::Failed(_));
        !self.has_failed
    }

    /// Delivers an event, with at most one retry.
    pub async fn deliver(&mut self, issue: IssueEvent) {
        assert!(self.attempt(issue.clone()).await || self.attempt(issue).await);
        assert_eq!(self.network.mock.complaints(), [""; 0]);
    }

    pub fn states(&self) -> Vec<&'static str> {
        self.network.mock.states()
    }
}

impl Pager for PagerDutyService {
    fn answer(&self, request: &Request<Bytes>) -> Response<Bytes> {
        self.answer(request)
    }

    fn complaints(&self) -> Vec<String> {
        self.complaints()
    }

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
    fn answer(&self, request: &Request<Bytes>) -> Response<Bytes> {
        self.answer(request)
    }

    fn complaints(&self) -> Vec<String> {
        self.complaints()
    }

    fn states(&self) -> Vec<&'static str> {
        let state = |alert: &OpsgenieAlert| match (alert.is_open(), self.is_acknowledged(&alert.id)) {
            (false, _) => "closed",
            (true, true) => "acknowledged",
            (true, false) => "open",
        };
        self.alerts().iter().map(state).collect()
    }
}
