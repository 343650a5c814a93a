//! The outcome of each response: recorded ones, and every status.

use std::time::Duration;

use bytes::Bytes;
use http::Response;
use serde_json::{Value, json};
use tidegate_event::Notice;
use tidegate_http::{Dialect, ProbeStep, Step};
use tidegate_sink::SinkErrorKind::{Misconfigured, Throttled, Unauthorized, Unavailable, Unconfirmed};
use tidegate_sink::{Delivery, Outcome, Probe, SinkError};
use tidegate_sink_opsgenie::Opsgenie;
use tidegate_testkit::sample::{self, Episode};

use crate::common::{
    KEY, applied, delivered_before, forbidden, is_accepted, jsm, kind, message, new_alert, not_applied, not_open, note,
    now, opsgenie, outcome, path, pending, queued, response, step,
};
use tidegate_harness::recorded::{Recorded, recorded};

const OPSGENIE: &str = include_str!("../responses/opsgenie.json");
const JSM: &str = include_str!("../responses/jsm.json");

fn open() -> Delivery {
    sample::delivery(sample::issue())
}

fn update() -> Delivery {
    delivered_before(sample::issue())
}

fn closed() -> Delivery {
    let episode = Episode::new("disk-usage");
    episode.open();
    delivered_before(episode.close())
}

/// A response of the service with a message only.
fn from_service(status: u16, message: &str) -> Response<Bytes> {
    response(status, &json!({ "message": message, "took": 0.1, "requestId": "r" }))
}

fn probe(dialect: &Opsgenie, responses: &[Response<Bytes>]) -> Result<Probe, SinkError> {
    match dialect.probe(responses, now())? {
        ProbeStep::Done(probe) => Ok(probe),
        ProbeStep::Send { .. } => panic!("the probe needs another response"),
    }
}

fn is_jsm(dialect: &Opsgenie) -> bool {
    &**dialect.profile().destination() == "jsm"
}

/// Checks that the outcome after `recorded` has its class.
fn has_class(dialect: &Opsgenie, delivery: &Delivery, before: usize, recorded: &Recorded) -> bool {
    let mut responses = vec![queued(); before];
    responses.push(recorded.response.clone());
    if recorded.class == "queued" {
        return matches!(step(dialect, delivery, &responses), Ok(Step::Send { .. }));
    }
    let outcome = outcome(dialect, delivery, &responses);
    if let Outcome::Failed(error) = &outcome
        && recorded.retry_after.is_some()
        && error.retry_after() != recorded.retry_after
    {
        return false;
    }
    match recorded.class.as_str() {
        "reject" => matches!(outcome, Outcome::Rejected(reason) if reason.answer.is_some()),
        "pause" => kind(&outcome) == Some(Unauthorized),
        "throttled" => kind(&outcome) == Some(Throttled),
        "retry" => kind(&outcome) == Some(Unavailable),
        other => panic!("unknown class: {other}"),
    }
}

#[test]
fn recorded_responses_to_changes_have_their_class() {
    let mut checked = 0;
    for (dialect, text) in [(opsgenie(), OPSGENIE), (jsm(), JSM)] {
        let is_jsm = is_jsm(&dialect);
        for recorded in recorded(text) {
            // The delivery with this operation, and the number of changes before it.
            let (delivery, before) = match recorded.name.split('.').next().unwrap_or_default() {
                "create" => (open(), 0),
                "close" => (closed(), 0),
                "note" if is_jsm => (update(), 0),
                "message" => (update(), 0),
                "description" => (update(), 1),
                "priority" => (update(), 2),
                "note" | "acknowledge" | "tags" | "details" | "request_status" => continue,
                other => panic!("unknown operation: {other}"),
            };
            // Recorded as a rejection, but an alert that does not exist needs no close.
            if recorded.name == "close.not_found" {
                assert!(is_accepted(&outcome(&dialect, &delivery, &[recorded.response])), "{}", recorded.name);
            } else {
                assert!(has_class(&dialect, &delivery, before, &recorded), "{}: not {}", recorded.name, recorded.class);
            }
            checked += 1;
        }
    }
    assert!(checked > 30, "{checked}");
}

#[test]
fn recorded_statuses_of_queued_changes_have_their_outcome() {
    let name = |step: Result<Step, SinkError>| match step {
        Ok(Step::Done(Outcome::Accepted(_))) => "accepted",
        Ok(Step::Done(Outcome::Rejected(_))) => "rejected",
        Ok(Step::Send { .. }) => "polls",
        _ => "failed",
    };
    for recorded in recorded(OPSGENIE) {
        let Some(case) = recorded.name.strip_prefix("request_status.") else { continue };
        let status = recorded.response;
        let responses = [queued(), status.clone()];
        let checked = [&responses[..], &[new_alert()]].concat();
        let of_open = if matches!(case, "created" | "closed") { &checked[..] } else { &responses };
        let outcomes = [name(step(&opsgenie(), &open(), of_open)), name(step(&opsgenie(), &closed(), &responses))];
        let responses = [queued(), queued(), queued(), status, applied(), applied()];
        match case {
            "created" | "closed" => {
                assert_eq!(outcomes, ["accepted", "accepted"], "{case}");
                assert!(is_accepted(&outcome(&opsgenie(), &update(), &responses)), "{case}");
            }
            // A creation cannot fail for these reasons, so it is rejected.
            "absent" | "already_closed" => {
                assert_eq!(outcomes, ["rejected", "accepted"], "{case}");
                assert_eq!(path(&opsgenie(), &update(), &responses), "POST ", "{case}");
            }
            "dropped" => {
                assert_eq!(outcomes, ["rejected", "accepted"], "{case}");
                let parts = "rejected: message; applied: description, priority";
                assert!(note(&outcome(&opsgenie(), &update(), &responses)).contains(parts));
            }
            "pending" => {
                assert_eq!(outcomes, ["polls", "polls"], "{case}");
                assert_eq!(path(&opsgenie(), &update(), &responses[..4]), "GET /requests/id", "{case}");
            }
            other => panic!("unknown case: {other}"),
        }
    }
}

#[test]
fn recorded_responses_of_the_service_have_a_request_id() {
    for recorded in [OPSGENIE, JSM].into_iter().flat_map(recorded) {
        let body: Value = serde_json::from_slice(recorded.response.body()).unwrap_or_default();
        assert!(recorded.response.status() == 503 || body["requestId"].is_string(), "{}", recorded.name);
    }
}

#[test]
fn each_status_has_its_outcome() {
    let table = [
        (response(200, &json!("")), Some(Unconfirmed)),
        (response(202, &json!({})), Some(Unconfirmed)),
        (response(202, &json!("<html>")), Some(Unconfirmed)),
        (response(202, &json!({ "requestId": "../../count" })), Some(Unconfirmed)),
        (response(302, &json!("")), Some(Misconfigured)),
        (response(401, &json!("")), Some(Unauthorized)),
        (response(404, &json!("<html>")), Some(Misconfigured)),
        (from_service(404, "No such page"), Some(Misconfigured)),
        (response(410, &json!("")), Some(Misconfigured)),
        (response(413, &json!("")), Some(Misconfigured)),
        (from_service(413, "too large"), None),
        (response(400, &json!("<html>")), Some(Misconfigured)),
        (response(400, &json!({ "message": "Bad Request" })), Some(Misconfigured)),
        (from_service(400, "Could not parse request body"), None),
        (from_service(422, "Key format is not valid!"), Some(Unauthorized)),
        (response(422, &json!("")), Some(Misconfigured)),
        (response(422, &json!({ "message": "no", "errors": {} })), Some(Misconfigured)),
        (response(422, &json!({ "message": "no", "errors": {}, "requestId": "r" })), None),
        (response(429, &json!("")), Some(Throttled)),
        (from_service(500, "Internal Server Error"), Some(Unavailable)),
        (response(503, &json!({ "requestId": "5d2f" })), Some(Unavailable)),
    ];
    for (response, expected) in table {
        let outcome = outcome(&opsgenie(), &open(), std::slice::from_ref(&response));
        assert_eq!(kind(&outcome), expected, "{response:?}");
        assert_eq!(matches!(outcome, Outcome::Rejected(_)), expected.is_none(), "{response:?}");
    }
}

#[test]
fn responses_of_a_gateway_are_not_taken_for_those_of_the_service() {
    let repeated = open().with_maybe_applied();
    for gateway in [
        response(404, &json!("<html>")),
        response(404, &json!({ "message": "no Route matched with those values" })),
        response(404, &json!({ "message": "no Route matched with those values", "request_id": "5d2f" })),
        response(404, &json!({ "statusCode": 404, "message": "Resource not found", "code": 404, "errors": {} })),
    ] {
        for (dialect, delivery, before) in [
            (opsgenie(), closed(), vec![]),
            (jsm(), closed(), vec![]),
            (opsgenie(), open(), vec![queued()]),
            (opsgenie(), closed(), vec![queued()]),
            (opsgenie(), repeated.clone(), vec![gateway.clone()]),
        ] {
            let responses = [before, vec![gateway.clone()]].concat();
            let outcome = outcome(&dialect, &delivery, &responses);
            assert_eq!(kind(&outcome), Some(Misconfigured), "{responses:?}");
            assert!(format!("{outcome:?}").contains("check `endpoint`"), "{outcome:?}");
        }
        for dialect in [opsgenie(), jsm()] {
            let error = probe(&dialect, std::slice::from_ref(&gateway)).expect_err("a gateway");
            assert_eq!(error.kind(), Misconfigured, "{gateway:?}");
            assert!(error.to_string().contains("check `endpoint`"), "{error}");
        }
    }
    // Without read access, queued changes count as applied. A gateway that forbids all requests must not have that
    // effect.
    for status in [402, 403] {
        let gateway = response(status, &json!({ "message": "Forbidden" }));
        assert_eq!(kind(&outcome(&opsgenie(), &closed(), &[queued(), gateway.clone()])), Some(Unauthorized));
        assert_eq!(kind(&outcome(&opsgenie(), &repeated, &vec![gateway.clone(); 2])), Some(Unauthorized));
        assert_eq!(probe(&opsgenie(), &[gateway]).expect_err("a gateway").kind(), Unauthorized);
    }
}

#[test]
fn a_queued_change_counts_as_applied_only_without_read_access() {
    let table = [
        (response(200, &json!("<html>")), Some(Unconfirmed)),
        (response(200, &json!({ "data": {} })), Some(Unconfirmed)),
        (response(401, &json!({ "message": "no" })), Some(Unauthorized)),
        (response(404, &json!("<html>")), Some(Misconfigured)),
        (forbidden(), None),
        (from_service(402, "no"), None),
    ];
    for (status, expected) in table {
        let outcome = outcome(&opsgenie(), &open(), &[queued(), status.clone(), status.clone()]);
        assert_eq!(kind(&outcome), expected, "{status:?}");
        assert_eq!(is_accepted(&outcome), expected.is_none(), "{status:?}");
    }
    let responses = [vec![queued()], vec![response(502, &json!("")); 5]].concat();
    assert_eq!(path(&opsgenie(), &open(), &responses[..5]), "GET /requests/id");
    assert_eq!(kind(&outcome(&opsgenie(), &open(), &responses)), Some(Unavailable));
    // Jira Service Management omits the wrapper `data`.
    let unwrapped = response(200, &json!({ "isSuccess": true, "success": true, "status": "Created alert" }));
    assert!(is_accepted(&outcome(&opsgenie(), &open(), &[queued(), unwrapped, new_alert()])));
}

#[test]
fn a_wait_requested_by_the_service_ends_the_delivery() {
    let with_header = |mut response: Response<Bytes>, name: &'static str, value: &str| {
        response.headers_mut().insert(name, value.parse().expect("a value"));
        response
    };
    let later = with_header(from_service(503, "busy"), "retry-after", "7");
    let limited = with_header(from_service(429, "TooManyRequests"), "x-ratelimit-period-in-sec", "60");
    for (status, expected, wait) in
        [(later, Unavailable, Some(7)), (limited, Throttled, Some(60)), (response(429, &json!("")), Throttled, None)]
    {
        let Outcome::Failed(error) = outcome(&opsgenie(), &open(), &[queued(), status]) else { panic!("accepted") };
        assert_eq!((error.kind(), error.retry_after()), (expected, wait.map(Duration::from_secs)), "{error}");
    }
}

#[test]
fn a_change_that_failed_for_an_unknown_reason_is_rejected() {
    let ended = delivered_before(sample::issue().with_notice(Notice::AcknowledgementEnded));
    for (delivery, changes) in [(open(), 1), (closed(), 1), (update(), 3), (ended, 1)] {
        let status = not_applied("Something new with alias [disk-usage_c.coffee-filter].");
        let responses = [vec![queued(); changes], vec![status; changes]].concat();
        let Outcome::Rejected(reason) = outcome(&opsgenie(), &delivery, &responses) else { panic!("not rejected") };
        assert!(reason.to_string().contains("Something new"), "{reason}");
    }
}

#[test]
fn a_change_that_the_plan_does_not_include_rejects_only_a_new_alert() {
    let status = not_applied("Your account plan does not support alert priority action.");
    let responses = [vec![queued(); 3], vec![status.clone(); 3]].concat();
    assert!(note(&outcome(&opsgenie(), &update(), &responses)).contains("your plan"));
    let outcome = outcome(&opsgenie(), &open(), &[queued(), status]);
    assert!(matches!(&outcome, Outcome::Rejected(reason) if reason.message.contains("your plan")), "{outcome:?}");
}

#[test]
fn a_failed_edit_or_acknowledgement_delays_no_other_event() {
    let acknowledged = delivered_before(sample::acknowledged(sample::issue()));
    for (dialect, edits) in [(opsgenie(), 3), (jsm(), 1)] {
        let gateway = |status| response(status, &json!("<html>"));
        for refusal in [forbidden(), from_service(402, "no"), gateway(400), gateway(403), gateway(404), gateway(405)] {
            let refusals = vec![refusal.clone(); edits];
            assert!(note(&outcome(&dialect, &update(), &refusals)).contains(refusal.status().as_str()));
            assert_eq!(path(&dialect, &acknowledged, &refusals), "POST /alias/acknowledge");
            let responses = [vec![queued(); edits], vec![applied(); edits], vec![refusal]].concat();
            assert!(note(&outcome(&dialect, &acknowledged, &responses)).starts_with("not acknowledged"));
        }
        for failure in [from_service(401, "no"), from_service(500, "no"), gateway(501)] {
            let Outcome::Failed(error) = outcome(&dialect, &update(), &[failure]) else { panic!("not failed") };
            assert!(error.kind() == Unavailable && error.is_of_item(), "{error:?}");
        }
        assert_eq!(kind(&outcome(&dialect, &update(), &[from_service(429, "no")])), Some(Throttled));
    }
    let responses = [vec![queued(); 3], vec![from_service(401, "no")]].concat();
    assert!(matches!(outcome(&opsgenie(), &update(), &responses), Outcome::Failed(error) if error.is_of_item()));
}

#[test]
fn a_change_still_queued_after_all_polls_is_unconfirmed() {
    let responses = [vec![queued()], vec![pending(); 5]].concat();
    let outcome = outcome(&opsgenie(), &open(), &responses);
    assert_eq!(kind(&outcome), Some(Unconfirmed));
    assert!(format!("{outcome:?}").contains("83s"), "{outcome:?}");
}

#[test]
fn errors_have_one_line_with_advice_and_no_key() {
    let after = |response: Response<Bytes>| outcome(&opsgenie(), &open(), &[response]);
    let text = json!(format!("{KEY}\nand more"));
    let object = json!({ "message": KEY, "requestId": KEY, "errors": { "a": KEY } });
    for status in [200, 202, 302, 400, 401, 402, 403, 404, 410, 422, 429, 500] {
        // An object with a request ID is a success with these.
        let bodies = if status < 300 { vec![&text] } else { vec![&text, &object] };
        for body in bodies {
            let outcome = after(response(status, body));
            let line = message(&outcome);
            assert_eq!(line.lines().count(), 1, "{line}");
            assert!(!format!("{line} {outcome:?}").contains("s3cret"), "{status}: {outcome:?}");
        }
    }
    for (response, advice) in [
        (response(401, &json!("")), "check `region`"),
        (response(200, &json!("<html>")), "check `endpoint`"),
        (response(400, &json!("<html>")), "check `endpoint`"),
        (response(404, &json!({ "message": "no" })), "check `endpoint`"),
        (forbidden(), "not one from API key management"),
        (forbidden(), "allow the integration to create and update alerts"),
        (response(403, &json!({ "code": 40_302, "message": "no" })), "check `endpoint` and `flavor`"),
        (response(410, &json!({ "message": "Feature is deprecated" })), "set `flavor = \"jsm\"` with its key"),
        (response(402, &json!("")), "your plan"),
        (response(302, &json!("")), "check `endpoint`"),
    ] {
        let line = message(&after(response));
        assert!(line.contains(advice), "{line}");
    }
    let rejected = from_service(400, "no");
    for status in [rejected.clone(), response(200, &json!({ "data": {} }))] {
        let outcome = outcome(&opsgenie(), &open(), &[queued(), status]);
        assert!(format!("{outcome:?}").contains("check `endpoint`"), "{outcome:?}");
    }
    let error = probe(&opsgenie(), &[rejected]).expect_err("a rejected probe").to_string();
    assert!(error.contains("400 Bad Request") && error.contains("check `endpoint` and `flavor`"), "{error}");
    assert!(!format!("{:?} {:?}", opsgenie(), jsm()).contains("s3cret"));
}

#[test]
fn a_probe_closes_an_unknown_alert_and_requests_the_status_of_that_change() {
    for dialect in [opsgenie(), jsm()] {
        let result = |responses: &[Response<Bytes>]| probe(&dialect, responses);
        let confirmed = result(&[queued(), pending(), not_open()]).expect("a valid key");
        assert!(confirmed.proven()[0].contains(if is_jsm(&dialect) {
            "api.atlassian.com"
        } else {
            "api.opsgenie.com"
        }));
        assert_eq!((confirmed.proven().len(), confirmed.unproven().len()), (2, 1), "{confirmed:?}");
        for responses in [vec![queued(), forbidden()], vec![from_service(404, "Alert does not exist")]] {
            let unread = result(&responses).expect("a valid key");
            assert_eq!(unread.proven().len(), 1, "{unread:?}");
        }
        let late = result(&[queued(), pending(), pending(), pending()]).expect("a valid key");
        assert!(!late.proves_credentials(), "the integration may be turned off");
        let discarded = not_applied("Integration is disabled.");
        assert_eq!(result(&[queued(), discarded]).expect_err("turned off").kind(), Unauthorized);
        for (response, expected) in [
            (response(401, &json!({ "message": "no" })), Unauthorized),
            (forbidden(), Unauthorized),
            (response(200, &json!("<html>")), Misconfigured),
            (response(404, &json!("<html>")), Misconfigured),
            (response(400, &json!({ "message": "no" })), Misconfigured),
            (response(500, &json!("")), Unavailable),
        ] {
            assert_eq!(result(&[response]).expect_err("an error").kind(), expected);
        }
    }
}
