//! The outcome of each response, recorded or by its status, and its effect on the rest of the batch.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use serde_json::Value;
use tidegate_http::{Transport, TransportError, TransportErrorKind};
use tidegate_sink::SinkErrorKind::{Gone, Misconfigured, Throttled, Unauthorized, Unavailable, Unconfirmed};
use tidegate_sink::{Delivery, Outcome, Sink, SinkErrorKind};
use tidegate_sink_webhook::WebhookSink;
use tidegate_testkit::{ManualClock, sample};

use crate::common::{
    OLD_SECRET, RecordedTransport, SECRET, URL, clock, kind, logs, message, notifications, outcomes, response,
    sink_over, webhook,
};
use tidegate_harness::recorded::recorded;

async fn outcome(response: Response<Bytes>) -> Outcome {
    outcomes(&[sample::delivery(sample::issue())], [response]).await.remove(0)
}

fn with_header(mut response: Response<Bytes>, name: &'static str, value: &'static str) -> Response<Bytes> {
    response.headers_mut().insert(name, value.parse().expect("a header value"));
    response
}

#[tokio::test]
async fn recorded_responses_have_their_expected_outcome() {
    let recorded = recorded(include_str!("../responses/answers.json"));
    assert_eq!(recorded.len(), 17);
    for recorded in recorded {
        let status = recorded.response.status();
        let outcome = outcome(recorded.response).await;
        let kind = kind(&outcome);
        let is_as_expected = match recorded.class.as_str() {
            "delivered" => matches!(outcome, Outcome::Accepted(Some(_))),
            // The router retries a rejected event until the receiver accepts others.
            "retry" if matches!(status.as_u16(), 400 | 409 | 422) => matches!(outcome, Outcome::Rejected(_)),
            "retry" => kind == Some(Unavailable),
            // After a 502 or 504 the request may have been applied, which `Throttled` would rule out.
            "throttled" if status.is_server_error() => kind == Some(Unavailable),
            "throttled" => kind == Some(Throttled),
            "pause" => kind == Some(Unauthorized),
            "disable" => kind == Some(Gone),
            "reject" => matches!(outcome, Outcome::Rejected(_)),
            other => panic!("unknown class {other}"),
        };
        assert!(is_as_expected, "{}: {outcome:?}", recorded.name);
        if let Outcome::Failed(error) = &outcome {
            assert_eq!(error.retry_after(), recorded.retry_after, "{}", recorded.name);
        }
    }
}

#[tokio::test]
async fn each_status_has_its_outcome() {
    for status in 100..1_000 {
        let outcome = outcome(response(status, "")).await;
        match status {
            200..300 => assert!(matches!(outcome, Outcome::Accepted(_)), "{status}: {outcome:?}"),
            401 | 403 => assert_eq!(kind(&outcome), Some(Unauthorized), "{status}"),
            410 => assert_eq!(kind(&outcome), Some(Gone), "{status}"),
            429 => assert_eq!(kind(&outcome), Some(Throttled), "{status}"),
            400..500 if ![404, 405, 408, 425].contains(&status) => {
                assert!(matches!(outcome, Outcome::Rejected(_)), "{status}: {outcome:?}");
            }
            _ => assert_eq!(kind(&outcome), Some(Unavailable), "{status}"),
        }
    }
    let Outcome::Failed(error) = outcome(with_header(response(422, ""), "retry-after", "30")).await else {
        panic!("not failed")
    };
    assert!(!error.is_of_item(), "a Retry-After applies to all events");
}

#[tokio::test]
async fn continues_after_a_refused_event_and_stops_after_a_failure() {
    for (status, continues) in [(422, true), (413, true), (404, false), (500, false), (401, false), (410, false)] {
        let outcomes = outcomes(&notifications(3), [response(status, ""), response(204, "")]).await;
        let accepted = outcomes[1..].iter().all(|outcome| matches!(outcome, Outcome::Accepted(_)));
        let untouched = outcomes[1..].iter().all(|outcome| matches!(outcome, Outcome::Untouched));
        assert_eq!((accepted, untouched), (continues, !continues), "{status}: {outcomes:?}");
    }
    let busy = with_header(response(503, ""), "retry-after", "30");
    for responses in [vec![response(204, ""), response(422, ""), busy.clone()], vec![response(422, ""), busy.clone()]] {
        let index = responses.len() - 1;
        let outcomes = outcomes(&notifications(4), responses).await;
        let Outcome::Failed(error) = &outcomes[index] else { panic!("{outcomes:?}") };
        assert_eq!((error.kind(), error.retry_after()), (Unavailable, Some(Duration::from_secs(30))));
    }
}

/// A transport whose responses take ten seconds.
#[derive(Clone)]
struct SlowTransport {
    transport: RecordedTransport,
    clock: ManualClock,
}

#[async_trait]
impl Transport for SlowTransport {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        self.clock.advance(Duration::from_secs(10));
        self.transport.send(request).await
    }
}

#[tokio::test]
async fn stops_sending_after_thirty_seconds() {
    let clock = clock();
    let slow = SlowTransport { transport: RecordedTransport::new([response(204, "")]), clock: clock.clone() };
    let sink = WebhookSink::new(webhook(URL).build_dialect().expect("a webhook"), slow.clone()).with_clock(clock);
    let outcomes = sink.deliver(&notifications(9)).await.expect("outcomes");
    let accepted = outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Accepted(_))).count();
    assert_eq!((accepted, slow.transport.requests().len()), (4, 4));
    assert!(outcomes[4..].iter().all(|outcome| matches!(outcome, Outcome::Untouched)), "{outcomes:?}");
}

#[tokio::test]
async fn keeps_logs_in_order_after_a_refused_batch() {
    // Large enough for one batch each.
    let long = "x".repeat(900);
    let batch: Vec<Delivery> =
        (0..3).map(|number| sample::delivery(sample::log(&format!("{number} {long}")))).collect();
    let transport = RecordedTransport::new([response(204, ""), response(400, ""), response(204, "")]);
    let webhook = webhook(URL).with_batch_bytes(1_000).build_dialect().expect("a webhook");
    let outcomes = WebhookSink::new(webhook, transport.clone()).with_clock(clock()).deliver(&batch).await;
    let outcomes = outcomes.expect("outcomes");
    assert!(matches!(outcomes[0], Outcome::Accepted(None)) && matches!(outcomes[2], Outcome::Untouched));
    assert!(matches!(outcomes[1], Outcome::Rejected(_)) && transport.requests().len() == 2, "{outcomes:?}");
}

#[tokio::test]
async fn splits_a_batch_that_is_too_large() {
    // In order: all, the first half, its first half, line 0, line 1, lines 2 and 3, the second half.
    let transport = RecordedTransport::new([413, 413, 413, 413, 204, 204, 204].map(|status| response(status, "")));
    let outcomes = sink_over(&transport).deliver(&logs(8)).await.expect("outcomes");
    assert!(matches!(outcomes[0], Outcome::Rejected(_)), "{outcomes:?}");
    assert!(outcomes[1..].iter().all(|outcome| matches!(outcome, Outcome::Accepted(_))), "{outcomes:?}");
    let counts: Vec<usize> = transport
        .requests()
        .iter()
        .map(|request| serde_json::from_slice::<Value>(request.body()).expect("JSON"))
        .map(|body| body["data"]["logs"].as_array().expect("a batch").len())
        .collect();
    assert_eq!(counts, [8, 4, 2, 1, 1, 2, 4]);
}

#[tokio::test]
async fn grown_batch_is_one_request_and_is_not_split() {
    let (transport, mut batch) = (RecordedTransport::new([response(413, "")]), logs(1_000));
    batch[0].prior = tidegate_sink::BulkNote::Grown { bytes: 512 * 1024 }.to_receipt();
    let outcomes = sink_over(&transport).deliver(&batch).await.expect("outcomes");
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Rejected(_))) && transport.requests().len() == 1);
}

#[tokio::test]
async fn reports_transport_errors_except_for_long_success_responses() {
    for error_kind in TransportErrorKind::ALL {
        let transport = RecordedTransport::failing(TransportError::new(error_kind, "recorded"));
        let outcomes = sink_over(&transport).deliver(&logs(2)).await.expect("outcomes");
        if error_kind == TransportErrorKind::TooLarge {
            assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Accepted(_))), "{outcomes:?}");
        } else {
            assert_eq!(kind(&outcomes[1]), Some(error_kind.sink_kind()), "{error_kind:?}");
        }
    }
    assert_eq!(TransportErrorKind::Interrupted.sink_kind(), Unconfirmed);
}

#[tokio::test]
async fn errors_say_how_to_fix_the_problem() {
    for (status, expected) in [
        (401, "401 Unauthorized (no); compare `secret` with the receiver's: unauthorized"),
        (404, "404 Not Found (no); check `url`: unavailable"),
        (302, "302 Found (no); the redirect was not followed; set `url` to the new address: unavailable"),
        (
            410,
            "410 Gone (no); the receiver no longer accepts events: remove the integration, or set another `url`: gone",
        ),
    ] {
        let message = message(&outcome(response(status, "no")).await);
        assert_eq!(message, format!("the receiver at receiver.example.com returned {expected}"));
    }
    let skewed = with_header(response(403, ""), "date", "Tue, 24 Nov 2026 03:09:00 GMT");
    let message = message(&outcome(skewed).await);
    assert!(message.contains("its clock differs from this machine's by 7 min"), "{message}");
}

#[tokio::test]
async fn errors_hide_the_secrets_and_the_url() {
    for secret in
        [SECRET, OLD_SECRET, URL, "/hook/s3cretPath", "s3cretPath", "s3cretKey", "hook/s3cretPath?key=s3cretKey"]
    {
        for status in [302, 400, 401, 404, 410, 413, 429, 500] {
            let outcome = outcome(response(status, &format!("no {secret} here, and {secret}\n twice"))).await;
            let message = message(&outcome);
            assert!(!format!("{outcome:?} {message}").contains("s3cret"), "{outcome:?}");
            assert_eq!(message.lines().count(), 1);
        }
    }
}

#[tokio::test]
async fn probe_sends_no_event_and_checks_the_clock() {
    let accepted = with_header(response(405, ""), "date", "Tue, 24 Nov 2026 03:02:01 GMT");
    let transport = RecordedTransport::new([accepted]);
    let probe = sink_over(&transport).probe().await.expect("a probe");
    assert_eq!(
        probe.proven(),
        [
            "the secret is available and has a valid format",
            "receiver.example.com responds",
            "its clock agrees with this machine's",
        ]
    );
    assert_eq!(
        probe.unproven(),
        ["it accepts events at this path (it returned 405 Method Not Allowed to a HEAD request; no event was sent)"]
    );
    let requests = transport.requests();
    assert_eq!((requests.len(), requests[0].method().as_str(), requests[0].body().len()), (1, "HEAD", 0));

    let skewed = with_header(response(405, ""), "date", "Tue, 24 Nov 2026 02:50:00 GMT");
    let error = sink_over(&RecordedTransport::new([skewed])).probe().await.expect_err("a wrong clock");
    assert_eq!(error.kind(), Misconfigured);
    assert!(error.to_string().contains("by 12 min"), "{error}");
    for (status, kind) in [(503, Unavailable), (502, Unavailable), (429, Throttled)] {
        let error = sink_over(&RecordedTransport::new([response(status, "")])).probe().await.expect_err("unavailable");
        assert_eq!(error.kind(), kind, "{status}");
    }
    let unreachable = TransportError::new(TransportErrorKind::Unreachable, "no connection to receiver.example.com:443");
    let error = sink_over(&RecordedTransport::failing(unreachable)).probe().await.expect_err("unreachable");
    assert_eq!(error.kind(), SinkErrorKind::Unreachable);
}
