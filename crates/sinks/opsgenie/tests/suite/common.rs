//! Dialects, deliveries, responses and the Opsgenie mock.

use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_base::Secret;
use tidegate_event::{Event, IssueEvent};
use tidegate_http::Step;
use tidegate_sink::{Delivery, Outcome, Receipt};
use tidegate_sink_opsgenie::{Flavor, Opsgenie, OpsgenieSink};
use tidegate_testkit::sample;

pub(crate) use tidegate_harness::delivery::{
    deliver, deliver_until_accepted, kind, message, now, outcome, response, step,
};

pub(crate) const KEY: &str = "s3cret-0f-the-integration";
pub(crate) const REQUEST_ID: &str = "5d2f6b1e-0c3a-4b7e-9a51-2e8f4c6d7a90";

pub(crate) fn opsgenie() -> Opsgenie {
    OpsgenieSink::builder().with_api_key(Secret::literal(KEY)).build_dialect().expect("a dialect")
}

pub(crate) fn jsm() -> Opsgenie {
    OpsgenieSink::builder()
        .with_api_key(Secret::literal(KEY))
        .with_flavor(Flavor::Jsm)
        .build_dialect()
        .expect("a dialect")
}

/// A delivery about an issue that has an alert.
pub(crate) fn delivered_before(issue: IssueEvent) -> Delivery {
    let receipt = Receipt::new(&json!({ "alias": issue.key.id() })).expect("JSON");
    sample::delivery(issue).with_prior(receipt)
}

/// The response to a change.
pub(crate) fn queued() -> Response<Bytes> {
    response(202, &json!({ "result": "Request will be processed", "took": 0.02, "requestId": REQUEST_ID }))
}

/// The status of a change in the queue.
pub(crate) fn pending() -> Response<Bytes> {
    response(404, &json!({ "message": "Request not found. It might not be processed, yet.", "requestId": "r" }))
}

pub(crate) fn applied() -> Response<Bytes> {
    processed(true, "Done")
}

/// The response to the lookup after a creation that has opened a new alert.
pub(crate) fn new_alert() -> Response<Bytes> {
    response(200, &json!({ "data": { "id": "an-alert", "status": "open", "count": 1 } }))
}

/// The status of a change that was not applied.
pub(crate) fn not_applied(reason: &str) -> Response<Bytes> {
    processed(false, reason)
}

/// The status of a change that found no open alert.
pub(crate) fn not_open() -> Response<Bytes> {
    not_applied("There is no open alert with alias [disk-usage_c.coffee-filter].")
}

fn processed(success: bool, status: &str) -> Response<Bytes> {
    response(200, &json!({ "data": { "isSuccess": success, "status": status, "alertId": "an-alert", "alias": "" } }))
}

/// A response of the service to a request without the necessary permission.
pub(crate) fn forbidden() -> Response<Bytes> {
    response(403, &json!({ "message": "no", "code": 40_301, "requestId": "r" }))
}

/// The request after `responses`, with the wait before it.
#[track_caller]
pub(crate) fn request(
    dialect: &Opsgenie,
    delivery: &Delivery,
    responses: &[Response<Bytes>],
) -> (Duration, Request<Bytes>) {
    match step(dialect, delivery, responses) {
        Ok(Step::Send { after, request }) => (after, request),
        other => panic!("no request: {other:?}"),
    }
}

/// The method and path of the request after `responses`, without `/v2/alerts` and with placeholders for the IDs.
#[track_caller]
pub(crate) fn path(dialect: &Opsgenie, delivery: &Delivery, responses: &[Response<Bytes>]) -> String {
    let (_, request) = request(dialect, delivery, responses);
    let Event::Issue(issue) = &*delivery.event else { panic!("no issue") };
    let path = request.uri().path().split("/v2/alerts").last().unwrap_or_default();
    let path = path.replace(&issue.key.id(), "alias").replace(REQUEST_ID, "id");
    format!("{} {path}", request.method())
}

pub(crate) fn body(request: &Request<Bytes>) -> Value {
    serde_json::from_slice(request.body()).expect("JSON")
}

pub(crate) fn is_accepted(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Accepted(Some(_)))
}

/// The note of an accepted delivery.
#[track_caller]
pub(crate) fn note(outcome: &Outcome) -> &str {
    let Outcome::Accepted(Some(receipt)) = outcome else { panic!("not accepted: {outcome:?}") };
    receipt.note().expect("a note")
}
