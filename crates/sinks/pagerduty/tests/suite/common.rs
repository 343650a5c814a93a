//! A dialect, responses and the PagerDuty mock.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_base::Secret;
use tidegate_http::Step;
use tidegate_sink::{Delivery, Outcome};
use tidegate_sink_pagerduty::{Link, PagerDuty, PagerDutySink};
use tidegate_testkit::model::PagerDutyService;

pub(crate) use tidegate_harness::delivery::{deliver, deliver_until_accepted, kind, message, now, response, step};

pub(crate) const KEY: &str = "s3cret0key9abcdef0123456789abcde";

pub(crate) fn dialect() -> PagerDuty {
    let runbook = Link::new("https://wiki.example.com/runbooks/{kind}").with_text("Runbook");
    let dashboard = Link::new("https://grafana.example.com/d/node?var-node={node}");
    let builder = PagerDutySink::builder().with_routing_key(Secret::literal(KEY));
    builder.with_link(runbook).with_link(dashboard).build_dialect().expect("a dialect")
}

pub(crate) fn service() -> PagerDutyService {
    PagerDutyService::new(KEY)
}

pub(crate) fn ok() -> Response<Bytes> {
    response(202, &json!({ "status": "success", "message": "Event processed", "dedup_key": "x" }))
}

/// An error in PagerDuty's format.
pub(crate) fn invalid(errors: &[&str]) -> Response<Bytes> {
    response(400, &json!({ "status": "invalid event", "message": "Event object is invalid", "errors": errors }))
}

/// Returns the request after `responses`.
#[track_caller]
pub(crate) fn request(delivery: &Delivery, responses: &[Response<Bytes>]) -> Request<Bytes> {
    match step(&dialect(), delivery, responses) {
        Ok(Step::Send { after, request }) => {
            assert!(after.is_zero());
            assert_eq!(request.uri().path(), "/v2/enqueue");
            request
        }
        other => panic!("no request: {other:?}"),
    }
}

/// Returns the body of the request after `responses`, without the routing key.
#[track_caller]
pub(crate) fn body(delivery: &Delivery, responses: &[Response<Bytes>]) -> Value {
    let mut body: Value = serde_json::from_slice(request(delivery, responses).body()).expect("JSON");
    assert_eq!(body.as_object_mut().expect("an object").remove("routing_key"), Some(KEY.into()));
    body
}

#[track_caller]
pub(crate) fn outcome(delivery: &Delivery, responses: &[Response<Bytes>]) -> Outcome {
    tidegate_harness::delivery::outcome(&dialect(), delivery, responses)
}
