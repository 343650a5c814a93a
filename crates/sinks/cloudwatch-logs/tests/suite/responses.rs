use std::time::Duration;

use bytes::Bytes;
use chrono::TimeDelta;
use http::{HeaderValue, Response};
use serde_json::Value;
use tidegate_sink::SinkErrorKind::{
    self, Misconfigured, Throttled, Unauthorized, Unavailable, Unconfirmed, Unreachable,
};
use tidegate_sink::{Delivery, Outcome, Sink};
use tidegate_testkit::model::LogsService;
use tidegate_testkit::sample;

use crate::common::{
    MockClient, builder, deliver, error, is_accepted, kind, line, lines, node, operations, rejected, response, sink,
};
use tidegate_harness::recorded::recorded;

const RECORDED: &str = include_str!("responses/logs.json");
const NOT_FOUND: &str = "ResourceNotFoundException";

async fn outcomes(batch: &[Delivery], responses: impl IntoIterator<Item = Response<Bytes>>) -> Vec<Outcome> {
    sink(&MockClient::scripted(responses)).deliver(batch).await.expect("outcomes")
}

/// Whether `kind` is the result for a class of recorded responses.
fn matches_class(class: &str, kind: Option<SinkErrorKind>) -> bool {
    match class {
        "retry" => kind == Some(Unavailable),
        "throttled" => kind == Some(Throttled),
        "pause" => matches!(kind, Some(Unauthorized | Misconfigured)),
        _ => false,
    }
}

#[tokio::test]
async fn classifies_recorded_responses_to_put_log_events() {
    let rows: Vec<Value> = serde_json::from_str(RECORDED).expect("recorded responses");
    let mut count = 0;
    for (row, recorded) in rows.iter().zip(recorded(RECORDED)) {
        if row["operation"] != "PutLogEvents" {
            continue;
        }
        count += 1;
        let name = &recorded.name;
        let mut response = recorded.response;
        if recorded.class == "reject" {
            // The service refuses all events, which the sink detects by sending them one by one.
            let sink = sink(&MockClient::scripted([response]));
            let error = sink.deliver(&lines(5)).await.expect_err("a failure");
            assert_eq!(error.kind(), Misconfigured, "{name}");
            continue;
        }
        // Every response of AWS has an ID, but some were recorded without it.
        response.headers_mut().insert("x-amzn-requestid", HeaderValue::from_static("6a0f1c52"));
        let outcomes = outcomes(&lines(5), [response]).await;
        match recorded.class.as_str() {
            "delivered" => assert!(outcomes.iter().all(is_accepted), "{name}: {outcomes:?}"),
            "partial" => {
                let expected: Vec<usize> = serde_json::from_value(row["rejected"].clone()).expect("positions");
                assert_eq!(rejected(&outcomes), expected, "{name}");
                let accepted = outcomes.iter().filter(|outcome| is_accepted(outcome)).count();
                assert_eq!(accepted + expected.len(), 5, "{name}: {outcomes:?}");
            }
            "create_group" | "create_stream" => assert_eq!(kind(&outcomes[0]), Some(Misconfigured), "{name}"),
            class => assert!(matches_class(class, kind(&outcomes[0])), "{name}: {outcomes:?}"),
        }
    }
    assert_eq!(count, 24);
}

#[tokio::test]
async fn classifies_recorded_responses_to_creations() {
    let rows: Vec<Value> = serde_json::from_str(RECORDED).expect("recorded responses");
    let mut count = 0;
    for (row, recorded) in rows.iter().zip(recorded(RECORDED)) {
        let put = response(200, "{}");
        let responses = match row["operation"].as_str() {
            Some("CreateLogStream") => vec![error(NOT_FOUND), recorded.response.clone(), put],
            Some("CreateLogGroup") => {
                vec![error(NOT_FOUND), error(NOT_FOUND), recorded.response.clone(), response(200, ""), put]
            }
            _ => continue,
        };
        count += 1;
        let client = MockClient::scripted(responses);
        let outcome = deliver(&builder(&client).with_create_group().build().expect("a sink"), &lines(1)[0]).await;
        match recorded.class.as_str() {
            "delivered" => {
                assert!(is_accepted(&outcome), "{}: {outcome:?}", recorded.name);
                assert_eq!(operations(&client).last().map(String::as_str), Some("PutLogEvents"));
            }
            class => assert!(matches_class(class, kind(&outcome)), "{}: {outcome:?}", recorded.name),
        }
    }
    assert_eq!(count, 8);
}

#[tokio::test]
async fn repeats_a_request_once_for_a_sequence_token() {
    let client = MockClient::scripted([error("InvalidSequenceTokenException"), response(200, "{}")]);
    assert!(is_accepted(&deliver(&sink(&client), &lines(1)[0]).await));
    assert_eq!(operations(&client), ["PutLogEvents"; 2]);
    let client = MockClient::scripted([error("InvalidSequenceTokenException")]);
    let outcome = deliver(&sink(&client), &lines(1)[0]).await;
    assert_eq!((kind(&outcome), client.requests().len()), (Some(Unavailable), 2));
}

#[tokio::test]
async fn passes_on_the_delay_after_throttling() {
    let outcome = outcomes(&lines(1), [LogsService::throttled(Some(1_500))]).await.remove(0);
    let Outcome::Failed(error) = &outcome else { panic!("{outcome:?}") };
    assert_eq!((error.kind(), error.retry_after()), (Throttled, Some(Duration::from_millis(1_500))));
}

#[tokio::test]
async fn sends_nothing_after_a_failure() {
    // One stream with three requests, of which the second fails, and another stream.
    let mut batch: Vec<Delivery> =
        [-4, -2, 0].into_iter().map(|days| sample::delivery(line(0, TimeDelta::days(days)))).collect();
    let mut other = line(9, TimeDelta::zero());
    other.resource = node(9);
    batch.push(sample::delivery(other));
    for (error, expected) in [
        (response(500, ""), [None, Some(Unavailable), Some(Unreachable)]),
        (LogsService::throttled(None), [None, Some(Throttled), None]),
    ] {
        let client = MockClient::scripted([response(200, "{}"), error]);
        let sink = builder(&client).with_streams(1).build().expect("a sink");
        let outcomes = sink.deliver(&batch).await.expect("outcomes");
        assert!(is_accepted(&outcomes[0]), "{outcomes:?}");
        assert_eq!(outcomes[..3].iter().map(kind).collect::<Vec<_>>(), expected);
        assert!(matches!(outcomes[3], Outcome::Untouched), "{outcomes:?}");
        assert_eq!(client.requests().len(), 2);
    }
}

#[tokio::test]
async fn lost_responses_are_unconfirmed_only_for_events() {
    let lost = MockClient::new(|_| None);
    assert_eq!(kind(&deliver(&sink(&lost), &lines(1)[0]).await), Some(Unconfirmed));
    let creation = MockClient::new(|request| {
        let puts = request.headers()["x-amz-target"] == "Logs_20140328.PutLogEvents";
        puts.then(|| error(NOT_FOUND))
    });
    let outcome = deliver(&sink(&creation), &lines(1)[0]).await;
    assert_eq!(kind(&outcome), Some(Unreachable), "{outcome:?}");
}

#[tokio::test]
async fn empty_response_of_a_proxy_is_unconfirmed() {
    let page = Response::builder().status(200).body(Bytes::new()).expect("a response");
    assert_eq!(kind(&outcomes(&lines(1), [page]).await[0]), Some(Unconfirmed));
}

#[tokio::test]
async fn old_events_are_not_rejected_while_the_service_is_unavailable() {
    let client = MockClient::scripted([response(503, "")]);
    let batch = [line(0, -TimeDelta::weeks(3)), line(1, TimeDelta::zero())].map(sample::delivery);
    let outcomes = sink(&client).deliver(&batch).await.expect("outcomes");
    assert!(matches!(outcomes[0], Outcome::Untouched), "{outcomes:?}");
    assert_eq!((kind(&outcomes[1]), client.requests().len()), (Some(Unavailable), 1));
}
