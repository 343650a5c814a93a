//! The keys `priority`, `responders` and `tags`.

use bytes::Bytes;
use http::Response;
use serde_json::{Value, json};
use tidegate_http::{Dialect as _, Step};
use tidegate_sink::{Delivery, FieldValues, Outcome};
use tidegate_testkit::sample::{self, Episode};

use crate::common::{self, applied, delivered_before, now, opsgenie, queued, response};

fn step(delivery: &Delivery, responses: &[Response<Bytes>]) -> Step {
    let team = [("type", "team"), ("name", "dba")].map(|(key, value)| (key.to_owned(), value.to_owned()));
    let fields = FieldValues::new().with_text("priority", "p1").with_list("tags", ["eu, orders,db"]);
    let fields = fields.with_tables("responders", vec![team.into()]);
    opsgenie().step_with_fields(delivery, &fields, responses, now()).expect("a step")
}

fn body(delivery: &Delivery, responses: &[Response<Bytes>]) -> Value {
    match step(delivery, responses) {
        Step::Send { request, .. } => common::body(&request),
        other @ Step::Done(_) => panic!("no request: {other:?}"),
    }
}

#[test]
fn an_alert_has_the_fields_and_an_update_keeps_the_priority() {
    let episode = Episode::new("disk-usage");
    let created = body(&sample::delivery(episode.open()), &[]);
    assert_eq!(created["priority"], "P1");
    assert_eq!(created["responders"], json!([{ "type": "team", "name": "dba" }]));
    assert_eq!(created["tags"], json!(["tidegate", "disk-usage", "orders", "eu", "db"]));
    assert_eq!(body(&delivered_before(episode.update()), &[queued(), queued()]), json!({ "priority": "P1" }));
}

#[test]
fn a_rejected_alert_is_created_again_without_responders() {
    let open = sample::delivery(sample::issue());
    let invalid =
        || response(422, &json!({ "message": "Invalid", "errors": { "responders": "invalid" }, "requestId": "r" }));
    let again = body(&open, &[invalid()]);
    assert_eq!((&again["priority"], &again["responders"]), (&json!("P1"), &Value::Null));
    let accepted = step(&open, &[invalid(), queued(), applied(), common::new_alert()]);
    assert!(matches!(accepted, Step::Done(Outcome::Accepted(Some(receipt))) if receipt.note().is_some()));
    assert!(matches!(step(&open, &[invalid(), invalid()]), Step::Done(Outcome::Rejected(_))));
}
