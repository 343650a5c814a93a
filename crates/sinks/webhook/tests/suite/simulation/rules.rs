//! Disables the sink's rules one at a time. Some schedule must fail without each.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use async_trait::async_trait;
use bytes::Bytes;
use http::{HeaderValue, Request, Response};
use standardwebhooks::Webhook;
use tidegate_http::{Transport, TransportError};
use tidegate_sink::SinkErrorKind::Unauthorized;
use tidegate_sink::{Delivery, Outcome, Receipt};

use crate::common::SECRET;
use tidegate_harness::simulation::disabled_rules::{assert_rules_needed, disabled, dropped, is_disabled, without_wait};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Use the same ID for every attempt.
    SameId,
    /// Sign each attempt at its own time.
    NewSignature,
    /// Send the first accepted event of an episode as `issue.opened`.
    Opened,
    /// Report the `Retry-After` time.
    RetryAfter,
    /// Pause after a refused secret, without rejecting the event.
    Pause,
    /// Treat a failed request as not accepted.
    Failure,
}

thread_local! {
    static FIRST_SIGNED: RefCell<BTreeMap<String, HeaderValue>> = const { RefCell::new(BTreeMap::new()) };
    static ATTEMPTS: Cell<u64> = const { Cell::new(0) };
}

/// A transport with a rule disabled.
pub(crate) struct AlteredTransport<T>(pub(crate) T);

#[async_trait]
impl<T: Transport> Transport for AlteredTransport<T> {
    async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        let text = |request: &Request<Bytes>, name: &str| request.headers()[name].to_str().expect("text").to_owned();
        if is_disabled(Rule::SameId) {
            ATTEMPTS.set(ATTEMPTS.get() + 1);
            let id = format!("attempt_{}", ATTEMPTS.get());
            request.headers_mut().insert("webhook-id", id.parse().expect("a header value"));
        }
        if is_disabled(Rule::NewSignature) {
            let (id, now) = (text(&request, "webhook-id"), request.headers()["webhook-timestamp"].clone());
            let first = FIRST_SIGNED.with_borrow_mut(|first| first.entry(id).or_insert(now).clone());
            request.headers_mut().insert("webhook-timestamp", first);
        }
        if is_disabled(Rule::SameId) || is_disabled(Rule::NewSignature) {
            let timestamp = text(&request, "webhook-timestamp").parse().expect("seconds");
            let webhook = Webhook::new(SECRET).expect("a secret");
            let signature = webhook.sign(&text(&request, "webhook-id"), timestamp, request.body()).expect("signed");
            request.headers_mut().insert("webhook-signature", signature.parse().expect("a header value"));
        }
        self.0.send(request).await
    }
}

/// Changes a delivery before it reaches the sink.
pub(super) fn before(delivery: &mut Delivery) {
    if is_disabled(Rule::Opened) {
        delivery.prior = Receipt::new(&serde_json::json!({ "told": true })).ok();
    }
}

/// Changes an outcome before it reaches the lane.
pub(super) fn after(_: &Delivery, outcome: Outcome) -> Outcome {
    match (disabled(), outcome) {
        (Some(Rule::RetryAfter), outcome) => without_wait(outcome),
        (Some(Rule::Pause), outcome) => dropped(outcome, Unauthorized),
        (Some(Rule::Failure), Outcome::Failed(error)) if error.kind().may_have_applied() => Outcome::Accepted(None),
        (_, outcome) => outcome,
    }
}

assert_rules_needed! {
    crate::world;
    uses_the_same_id_for_every_attempt: SameId, seed 0, "promise 1: received in the order";
    signs_each_attempt_at_its_own_time: NewSignature, seed 1, "signed at";
    sends_the_first_accepted_event_as_opened: Opened, seed 0, "an update of an episode that was never opened";
    waits_as_long_as_the_receiver_asks: RetryAfter, seed 1, "before the Retry-After time";
    pauses_after_a_refused_secret: Pause, seed 1, "promise 2: the last message is";
    retries_failed_requests: Failure, seed 1, "promise 2: the last message is";
}
