//! Sinks with recorded responses, and the receiver mock.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use tidegate_base::Secret;
use tidegate_http::{Transport, TransportError};
use tidegate_sink::{Delivery, Outcome, Sink};
use tidegate_sink_webhook::{WebhookBuilder, WebhookSink};
use tidegate_testkit::model::WebhookReceiver;
use tidegate_testkit::{ManualClock, sample};

pub(crate) use tidegate_harness::delivery::{deliver, deliver_episode, kind, message, now};

pub(crate) const SECRET: &str = "whsec_dGlkZWdhdGUtYWNjZXB0YW5jZS1zZWNyZXQtMDE=";
pub(crate) const OLD_SECRET: &str = "whsec_b2xkLXNlY3JldC1vbGQtc2VjcmV0LTAx";
pub(crate) const URL: &str = "https://receiver.example.com/hook/s3cretPath?key=s3cretKey";

pub(crate) fn webhook(url: &str) -> WebhookBuilder {
    WebhookSink::builder().with_url(url).with_secret(Secret::literal(SECRET))
}

pub(crate) fn clock() -> ManualClock {
    ManualClock::starting_at(now())
}

/// A mock whose clock agrees with the sink's.
pub(crate) fn receiver() -> WebhookReceiver {
    WebhookReceiver::new([SECRET]).with_clock(clock())
}

type Recording = Result<Response<Bytes>, TransportError>;

/// Returns recorded responses in order, repeating the last one, and records the requests. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct RecordedTransport {
    responses: Arc<Mutex<VecDeque<Recording>>>,
    requests: Arc<Mutex<Vec<Request<Bytes>>>>,
}

impl RecordedTransport {
    pub(crate) fn new(responses: impl IntoIterator<Item = Response<Bytes>>) -> Self {
        let responses = responses.into_iter().map(Ok).collect();
        Self { responses: Arc::new(Mutex::new(responses)), requests: Arc::default() }
    }

    pub(crate) fn failing(error: TransportError) -> Self {
        Self { responses: Arc::new(Mutex::new([Err(error)].into())), requests: Arc::default() }
    }

    pub(crate) fn requests(&self) -> Vec<Request<Bytes>> {
        self.requests.lock().expect("a lock").clone()
    }
}

#[async_trait]
impl Transport for RecordedTransport {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        self.requests.lock().expect("a lock").push(request);
        let mut responses = self.responses.lock().expect("a lock");
        let next = if responses.len() > 1 { responses.pop_front() } else { responses.front().cloned() };
        next.expect("a response")
    }
}

pub(crate) fn sink_over(transport: &RecordedTransport) -> WebhookSink<RecordedTransport> {
    WebhookSink::new(webhook(URL).build_dialect().expect("a webhook"), transport.clone()).with_clock(clock())
}

pub(crate) fn response(status: u16, body: &str) -> Response<Bytes> {
    tidegate_harness::delivery::response(status, &body.into())
}

/// Delivers `batch` to a receiver with these responses.
pub(crate) async fn outcomes(batch: &[Delivery], responses: impl IntoIterator<Item = Response<Bytes>>) -> Vec<Outcome> {
    sink_over(&RecordedTransport::new(responses)).deliver(batch).await.expect("outcomes")
}

pub(crate) fn logs(count: u32) -> Vec<Delivery> {
    (0..count).map(|number| sample::delivery(sample::log(&format!("line {number}")))).collect()
}

pub(crate) fn notifications(count: u32) -> Vec<Delivery> {
    (0..count).map(|number| sample::delivery(sample::notification(&format!("n-{number}")))).collect()
}
