//! The outcome of each response, recorded or by its status.

use std::time::Duration;

use bytes::Bytes;
use http::Response;
use serde_json::json;
use tidegate_http::{Dialect, ProbeStep, Step};
use tidegate_sink::Outcome;
use tidegate_sink::SinkErrorKind::{Misconfigured, Throttled, Unauthorized, Unavailable, Unconfirmed};
use tidegate_testkit::sample::{self, Episode};

use crate::common::{KEY, body, dialect, invalid, kind, message, now, ok, outcome, response, step};
use tidegate_harness::recorded::recorded;

/// Returns the outcome if PagerDuty always sends this response. An event that is too large is sent twice.
fn outcome_of(response: &Response<Bytes>) -> Outcome {
    let delivery = sample::delivery(sample::issue());
    let responses = [response.clone(), response.clone()];
    match step(&dialect(), &delivery, &responses[..1]) {
        Ok(Step::Send { .. }) => outcome(&delivery, &responses),
        _ => outcome(&delivery, &responses[..1]),
    }
}

#[test]
fn recorded_responses_have_their_expected_outcome() {
    let recorded = recorded(include_str!("../responses/events.json"));
    assert_eq!(recorded.len(), 12);
    for recorded in recorded {
        let outcome = outcome_of(&recorded.response);
        let is_as_expected = match recorded.class.as_str() {
            "delivered" => matches!(outcome, Outcome::Accepted(_)),
            "reject" => matches!(outcome, Outcome::Rejected(_)),
            "pause" => kind(&outcome) == Some(Unauthorized),
            "throttled" => kind(&outcome) == Some(Throttled),
            "retry" => kind(&outcome) == Some(Unavailable),
            other => panic!("unknown class {other}"),
        };
        assert!(is_as_expected, "{}: {outcome:?}, expected {}", recorded.name, recorded.class);
    }
}

#[test]
fn a_refused_edit_or_acknowledgement_pauses_only_if_pagerduty_rejects_the_key() {
    let open = sample::delivery(sample::issue());
    let Outcome::Accepted(Some(receipt)) = outcome(&open, &[ok()]) else { panic!("no receipt") };
    let edit = open.with_prior(receipt.clone());
    let acknowledged = sample::delivery(sample::acknowledged(sample::issue())).with_prior(receipt);
    for status in [401, 403, 404, 410] {
        let refusal = response(status, &json!("<html>"));
        for outcome in [outcome(&edit, std::slice::from_ref(&refusal)), outcome(&acknowledged, &[ok(), refusal])] {
            assert!(matches!(&outcome, Outcome::Failed(error) if error.is_of_item()), "{outcome:?}");
            assert_eq!(kind(&outcome), Some(Unavailable));
        }
    }
    assert_eq!(kind(&outcome(&edit, &[invalid(&["Invalid routing key"])])), Some(Unauthorized));
}

#[test]
fn each_status_has_its_outcome() {
    let table = [
        (vec![301, 302, 307, 308, 404, 405, 407, 410, 421], Some(Misconfigured)),
        (vec![401, 402, 403], Some(Unauthorized)),
        (vec![425, 429], Some(Throttled)),
        (vec![408, 500, 501, 502, 503, 504, 520, 599], Some(Unavailable)),
        (vec![400, 406, 409, 411, 413, 415, 422, 451], None),
    ];
    for (statuses, expected) in table {
        for status in statuses {
            for body in [json!("<html>Please log in.</html>"), json!({}), json!({ "errors": null, "status": 1 })] {
                let outcome = outcome_of(&response(status, &body));
                assert_eq!(kind(&outcome), expected, "{status}: {outcome:?}");
                assert!(expected.is_some() || matches!(outcome, Outcome::Rejected(_)), "{status}: {outcome:?}");
            }
        }
    }
}

#[test]
fn accepts_a_2xx_unless_it_is_a_web_page_or_reports_a_failure() {
    for status in [200, 201, 202, 204] {
        assert!(matches!(outcome_of(&response(status, &json!(""))), Outcome::Accepted(_)), "{status}");
        assert_eq!(kind(&outcome_of(&response(status, &json!("<html>")))), Some(Unconfirmed), "{status}");
    }
    let success = json!({ "status": "success" });
    assert!(matches!(outcome_of(&response(202, &success)), Outcome::Accepted(_)));
    assert!(matches!(outcome_of(&response(200, &success)), Outcome::Accepted(_)), "from a mock");
    assert_eq!(kind(&outcome_of(&response(200, &json!({ "status": "invalid event" })))), Some(Unconfirmed));
    assert_eq!(kind(&outcome_of(&response(500, &success))), Some(Unavailable));
}

#[test]
fn errors_about_the_routing_key_are_unauthorized() {
    let about_key = [
        invalid(&["Invalid routing key"]),
        invalid(&["'payload.summary' is missing or blank", "'routing_key' is missing or blank"]),
        response(400, &json!({ "status": "invalid event", "message": "INVALID ROUTING KEY" })),
        response(400, &json!({ "status": "invalid event", "errors": "Invalid routing key" })),
        response(422, &json!({ "errors": ["routing_key not known"] })),
    ];
    for response in about_key {
        assert_eq!(kind(&outcome_of(&response)), Some(Unauthorized), "{response:?}");
    }
    for response in [invalid(&["'dedup_key' is too long"]), invalid(&[]), response(400, &json!("routing_key"))] {
        assert!(matches!(outcome_of(&response), Outcome::Rejected(_)), "{response:?}");
    }
}

#[test]
fn waits_thirty_seconds_after_a_429_without_retry_after() {
    let wait = |retry_after: Option<&'static str>| {
        let mut response = response(429, &json!(""));
        if let Some(value) = retry_after {
            response.headers_mut().insert("retry-after", value.parse().expect("a header value"));
        }
        match outcome_of(&response) {
            Outcome::Failed(error) => error.retry_after(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(wait(Some("7")), Some(Duration::from_secs(7)));
    assert_eq!(wait(Some("Tue, 24 Nov 2026 03:04:00 GMT")), Some(Duration::from_mins(2)));
    assert_eq!(wait(None), Some(Duration::from_secs(30)));
    assert_eq!(wait(Some("soon")), Some(Duration::from_secs(30)));
}

#[test]
fn errors_quote_pagerduty_and_say_how_to_fix_the_problem() {
    let cases = [
        (
            invalid(&["'payload.summary' is missing or blank", "'payload.severity' is invalid"]),
            "PagerDuty rejected the event: 400 Bad Request (response: Event object is invalid; \
             'payload.summary' is missing or blank; 'payload.severity' is invalid)",
        ),
        (
            response(400, &json!("<html>\nNo.</html>")),
            "PagerDuty rejected the event: 400 Bad Request (response: <html> No.</html>)",
        ),
        (
            invalid(&["Invalid routing key"]),
            "PagerDuty rejected the routing key (Event object is invalid; Invalid routing key); copy the integration key \
             of the service's Events API v2 integration into `routing_key` again, and check `region`: unauthorized",
        ),
        (
            response(403, &json!("")),
            "PagerDuty returned 403 Forbidden; check `routing_key` and the proxy: unauthorized",
        ),
        (
            response(404, &json!("no such page")),
            "PagerDuty returned 404 Not Found (no such page); check `region` or `endpoint`, and the proxy: misconfigured",
        ),
    ];
    for (response, expected) in cases {
        assert_eq!(message(&outcome_of(&response)), expected);
    }
}

#[test]
fn errors_hide_the_routing_key() {
    let echo = format!("no such routing_key:\n {KEY}");
    for status in [302, 400, 403, 404, 413, 422, 429, 500] {
        for body in [json!(echo), json!({ "status": KEY, "message": echo, "errors": [KEY] }), json!(KEY.repeat(99))] {
            let outcome = outcome_of(&response(status, &body));
            let message = message(&outcome);
            assert_eq!(message.lines().count(), 1, "{message}");
            assert!(!format!("{message} {outcome:?}").contains("s3cret"), "{outcome:?}");
        }
    }
    let sent = step(&dialect(), &sample::delivery(sample::issue()), &[]);
    let probe = dialect().probe(&[], now());
    assert!(!format!("{:?} {sent:?} {probe:?}", dialect()).contains("s3cret"));
}

#[test]
fn sends_less_detail_once_if_the_event_is_too_large() {
    let delivery = sample::delivery(sample::issue());
    let too_large = response(413, &json!(""));
    let body = body(&delivery, std::slice::from_ref(&too_large));
    assert_eq!((&body["event_action"], body.get("links")), (&json!("trigger"), None));
    let details = body["payload"]["custom_details"].as_object().expect("details");
    assert_eq!(details.keys().collect::<Vec<_>>(), ["note"]);
    assert!(matches!(outcome(&delivery, &[too_large.clone(), ok()]), Outcome::Accepted(_)));
    let closed = sample::delivery(Episode::new("disk-usage").close());
    for delivery in [delivery, closed] {
        assert!(matches!(outcome(&delivery, &[too_large.clone(), too_large.clone()]), Outcome::Rejected(_)));
    }
}

#[test]
fn probe_checks_the_routing_key_without_an_alert() {
    let probe = |response| dialect().probe(&[response], now());
    let Ok(ProbeStep::Done(accepted)) = probe(ok()) else { panic!("not done") };
    assert_eq!((accepted.proven().len(), accepted.unproven().len()), (1, 1), "{accepted:?}");
    for (response, expected) in [
        (invalid(&["Invalid routing key"]), Unauthorized),
        (invalid(&["'dedup_key' is odd"]), Misconfigured),
        (response(413, &json!("")), Misconfigured),
        (response(302, &json!("")), Misconfigured),
        (response(200, &json!("<html>")), Unconfirmed),
    ] {
        assert_eq!(probe(response).expect_err("a failure").kind(), expected);
    }
}
