//! Dialects, responses and the Slack mock.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_base::Secret;
use tidegate_event::Event;
use tidegate_http::{Harmless, Step};
use tidegate_sink::{Delivery, Receipt};
use tidegate_sink_slack::{Slack, SlackSink};
use tidegate_testkit::model::SlackService;
use tidegate_testkit::sample;

pub(crate) use tidegate_harness::delivery::{
    deliver, deliver_episode, deliver_until_accepted, kind, message, now, outcome, response, step,
};

pub(crate) const TOKEN: &str = "xoxb-s3cret-t0ken";
pub(crate) const HOOK: &str = "https://hooks.slack.com/services/T000/B000/s3cretHook";
pub(crate) const CHANNEL: &str = "C0TIDE00001";

pub(crate) fn bot() -> Slack {
    SlackSink::builder().with_channel(CHANNEL).with_token(Secret::literal(TOKEN)).build_dialect().expect("a dialect")
}

pub(crate) fn webhook() -> Slack {
    SlackSink::builder().with_webhook_url(Secret::literal(HOOK)).build_dialect().expect("a dialect")
}

/// A mock with two messages per page, so that a search needs several.
pub(crate) fn service() -> SlackService {
    SlackService::new(CHANNEL, TOKEN).with_page(2)
}

/// A delivery of a later event, with the receipt of an earlier one.
pub(crate) fn later(event: impl Into<Event>) -> Delivery {
    let receipt = Receipt::new(&json!({ "channel": CHANNEL, "ts": "1767225600.000247" })).expect("JSON");
    sample::delivery(event).with_prior(receipt)
}

pub(crate) fn ok(ts: &str) -> Response<Bytes> {
    response(200, &json!({ "ok": true, "channel": CHANNEL, "ts": ts }))
}

pub(crate) fn error(code: &str) -> Response<Bytes> {
    response(200, &json!({ "ok": false, "error": code }))
}

/// Returns the name of the next method and the body of its request.
#[track_caller]
pub(crate) fn next(dialect: &Slack, delivery: &Delivery, responses: &[Response<Bytes>]) -> (String, Value) {
    let request = request(dialect, delivery, responses);
    let is_form = request.headers()["content-type"] == "application/x-www-form-urlencoded";
    let body = if is_form { form(request.body()) } else { serde_json::from_slice(request.body()).expect("JSON") };
    (request.uri().path().trim_start_matches("/api/").to_owned(), body)
}

#[track_caller]
pub(crate) fn request(dialect: &Slack, delivery: &Delivery, responses: &[Response<Bytes>]) -> Request<Bytes> {
    match step(dialect, delivery, responses) {
        Ok(Step::Send { after, request }) => {
            assert!(after.is_zero());
            assert!(request.extensions().get::<Harmless>().is_some(), "Slack's response tells whether it was applied");
            request
        }
        other => panic!("no request: {other:?}"),
    }
}

fn form(body: &[u8]) -> Value {
    let text = std::str::from_utf8(body).expect("text");
    let fields = text.split('&').map(|field| {
        let (name, value) = field.split_once('=').expect("a name and a value");
        (name.to_owned(), value.replace("%3D", "=").into())
    });
    Value::Object(fields.collect())
}
