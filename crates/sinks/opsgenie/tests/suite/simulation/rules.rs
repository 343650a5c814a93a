//! Disables the sink's rules one at a time. Some schedule must fail without each.

use bytes::Bytes;
use http::{Method, Request, Response};
use serde_json::{Value, json};
use tidegate_sink::{Delivery, Outcome, SinkErrorKind};
use tidegate_testkit::server;

use tidegate_harness::simulation::disabled_rules::{
    assert_rules_needed, disabled, dropped, is_disabled, not_applied, without_wait,
};

/// A rule of the sink.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Polls a queued change until it is applied.
    Poll,
    /// Evaluates the reason why a queued change failed.
    Reason,
    /// Creates an alert again if a person closed it while the issue is open.
    Closed,
    /// Looks up an alert that may exist before creating it.
    Lookup,
    /// Gives an alert the alias by which it is changed.
    Alias,
    /// Updates the description.
    Description,
    /// Treats a request without a response as one that may have been applied.
    MaybeApplied,
    /// Passes on the wait that the service requests.
    RetryAfter,
    /// Pauses when the key is invalid, and keeps all deliveries.
    KeyPauses,
    /// Retries after a rate limit.
    Throttled,
}

/// Changes a request as without the disabled rule.
pub(crate) fn request(request: &Request<Bytes>) -> Request<Bytes> {
    let mut request = request.clone();
    if is_disabled(Rule::Alias) && request.uri().path().ends_with("/v2/alerts") {
        let mut body: Value = serde_json::from_slice(request.body()).expect("JSON");
        body.as_object_mut().expect("an object").remove("alias");
        *request.body_mut() = body.to_string().into();
    }
    if is_disabled(Rule::Description) && *request.method() == Method::PUT {
        let path = request.uri().to_string().replace("/description", "/priority");
        if path != request.uri().to_string() {
            *request.uri_mut() = path.parse().expect("an address");
            *request.body_mut() = json!({ "priority": "P3" }).to_string().into();
        }
    }
    request
}

/// Changes the status of a queued change as without the disabled rule.
pub(crate) fn response(request: &Request<Bytes>, response: Response<Bytes>) -> Response<Bytes> {
    if !request.uri().path().contains("/v2/alerts/requests/") {
        return response;
    }
    let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let (status, action) = (&body["data"]["status"], &body["data"]["action"]);
    let applied = match disabled() {
        Some(Rule::Poll) => response.status() == 404,
        Some(Rule::Reason) => response.status() == 200,
        Some(Rule::Closed) => status.to_string().contains("no open alert") && action != "close",
        _ => false,
    };
    if applied { server::json(200, &json!({ "data": { "isSuccess": true, "status": "Done" } })) } else { response }
}

/// Changes a delivery before it reaches the sink.
pub(crate) fn before(delivery: &mut Delivery) {
    if is_disabled(Rule::Lookup) {
        delivery.maybe_applied = false;
    }
}

/// Changes an outcome before it reaches the lane.
pub(crate) fn after(outcome: Outcome) -> Outcome {
    match disabled() {
        Some(Rule::KeyPauses) => dropped(outcome, SinkErrorKind::Unauthorized),
        Some(Rule::Throttled) => dropped(outcome, SinkErrorKind::Throttled),
        Some(Rule::MaybeApplied) => not_applied(outcome),
        Some(Rule::RetryAfter) => without_wait(outcome),
        _ => outcome,
    }
}

assert_rules_needed! {
    crate::world;
    queued_changes_are_polled: Poll, seed 9, "accepted but not applied";
    the_reason_of_a_failed_change_is_evaluated: Reason, seed 10, "accepted but not applied";
    an_alert_closed_by_a_person_is_created_again: Closed, seed 10, "accepted but not applied";
    an_alert_that_may_exist_is_looked_up: Lookup, seed 8, "accepted but not applied";
    an_alert_has_the_alias_by_which_it_is_changed: Alias, seed 7, "promise 2";
    an_update_sets_the_description: Description, seed 1, "accepted but not applied";
    a_request_without_a_response_may_be_applied: MaybeApplied, seed 7, "promise 2";
    the_requested_wait_is_kept: RetryAfter, seed 8, "before the Retry-After time";
    an_invalid_key_loses_no_delivery: KeyPauses, seed 8, "promise 2";
    a_rate_limit_loses_no_delivery: Throttled, seed 8, "promise 2";
}
