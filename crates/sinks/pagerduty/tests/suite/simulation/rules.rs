//! Disables the sink's rules one at a time. Some schedule must fail without each.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use serde_json::Value;
use tidegate_event::Event;
use tidegate_sink::{Delivery, Outcome, Sink, SinkErrorKind};

use tidegate_harness::simulation::altered::Altered;
use tidegate_harness::simulation::disabled_rules::{
    assert_rules_needed, disabled, dropped, is_disabled, not_applied, without_wait,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Send a `dedup_key` with each trigger.
    DedupKey,
    /// Resolve the alert of a closed issue.
    Resolve,
    /// Send updates.
    Update,
    /// Require a body in PagerDuty's format for success.
    Success,
    /// Treat a request without a response as possibly applied.
    MaybeApplied,
    /// Report the `Retry-After` time.
    RetryAfter,
    /// Pause after an invalid routing key, without rejecting the event.
    Pause,
    /// Retry throttled requests.
    Throttled,
    /// Leave retries to the lane, which knows the newer events.
    OnlyTheLane,
}

/// Returns the outcome of a delivery that a disabled rule skips.
pub(super) fn outcome_instead(event: &Event, responses: &[Response<Bytes>]) -> Option<Outcome> {
    let is_update = matches!(event, Event::Issue(issue) if !issue.is_closed() && issue.sequence > 1);
    let is_success = responses.last().is_some_and(|response| response.status().is_success());
    let accepted = (is_disabled(Rule::Update) && is_update) || (is_disabled(Rule::Success) && is_success);
    accepted.then_some(Outcome::Accepted(None))
}

/// Changes a request as without the disabled rule.
pub(super) fn altered_request(mut request: Request<Bytes>) -> Request<Bytes> {
    if !is_disabled(Rule::DedupKey) && !is_disabled(Rule::Resolve) {
        return request;
    }
    let mut body: Value = serde_json::from_slice(request.body()).expect("JSON");
    let fields = body.as_object_mut().expect("an object");
    if is_disabled(Rule::Resolve) && fields["event_action"] == "resolve" {
        fields["event_action"] = "acknowledge".into();
    }
    if is_disabled(Rule::DedupKey) && fields["event_action"] == "trigger" {
        fields.remove("dedup_key");
    }
    *request.body_mut() = body.to_string().into();
    request
}

/// Changes an outcome before it reaches the lane.
fn after(outcome: Outcome) -> Outcome {
    match disabled() {
        Some(Rule::Pause) => dropped(outcome, SinkErrorKind::Unauthorized),
        Some(Rule::Throttled) => dropped(outcome, SinkErrorKind::Throttled),
        Some(Rule::MaybeApplied) => not_applied(outcome),
        Some(Rule::RetryAfter) => without_wait(outcome),
        _ => outcome,
    }
}

/// Returns `sink` without the disabled rule.
pub(super) fn altered_sink<S: Sink + 'static>(sink: S) -> Altered<Arc<S>> {
    let sink = Arc::new(sink);
    let altered = Altered::new(Arc::clone(&sink)).with_probes_for_notifications();
    altered.with_after(move |delivery, outcome| {
        if is_disabled(Rule::OnlyTheLane) && matches!(outcome, Outcome::Failed(_)) {
            tokio::spawn(retry_later(Arc::clone(&sink), delivery.clone()));
        }
        after(outcome)
    })
}

/// Sends a delivery again after 20 s, even if the lane has sent newer ones.
async fn retry_later(sink: impl Sink, delivery: Delivery) {
    tokio::time::sleep(Duration::from_secs(20)).await;
    let _ = sink.deliver(&[delivery]).await;
}

assert_rules_needed! {
    crate::world;
    sends_a_dedup_key: DedupKey, seed 1, "PagerDuty: promise 2: there is no alert";
    resolves_closed_issues: Resolve, seed 0, "PagerDuty: promise 2: an open alert";
    sends_updates: Update, seed 2, "PagerDuty: promise 2: the alert is not up to date";
    requires_a_success_body: Success, seed 271, "PagerDuty: promise 2";
    treats_lost_responses_as_possibly_applied: MaybeApplied, seed 0, "PagerDuty: promise 2: an open alert";
    waits_as_long_as_pagerduty_asks: RetryAfter, seed 1, "before the Retry-After time";
    pauses_after_an_invalid_routing_key: Pause, seed 119, "PagerDuty: promise 2";
    retries_throttled_requests: Throttled, seed 98, "PagerDuty: promise 2";
    leaves_retries_to_the_lane: OnlyTheLane, seed 2, "after a newer resolve";
}
