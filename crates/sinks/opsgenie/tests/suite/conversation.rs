//! The order of the requests in a delivery: look up, change, poll.

use std::time::Duration;

use bytes::Bytes;
use http::Response;
use serde_json::json;
use tidegate_base::Secret;
use tidegate_event::{Event, Severity};
use tidegate_http::Step;
use tidegate_sink::SinkErrorKind::{Throttled, Unauthorized, Unavailable, Unconfirmed};
use tidegate_sink::{Delivery, Outcome};
use tidegate_sink_opsgenie::{Flavor, Opsgenie, OpsgenieSink};
use tidegate_testkit::sample::{self, Episode};

use crate::common::{
    applied, body, delivered_before, forbidden, is_accepted, jsm, kind, new_alert, not_applied, not_open, note,
    opsgenie, outcome, path, pending, queued, request, response, step,
};

/// A delivery that may have been applied before.
fn repeated() -> Delivery {
    sample::delivery(sample::issue()).with_maybe_applied()
}

fn alert(status: &str) -> Response<Bytes> {
    response(200, &json!({ "data": { "id": "an-alert", "alias": "a", "status": status } }))
}

fn no_alert() -> Response<Bytes> {
    response(404, &json!({ "message": "Alert does not exist", "requestId": "r" }))
}

fn ignored() -> Response<Bytes> {
    not_applied("Alert is not created: ignored by integration filter")
}

/// The paths of all requests, the first one and those after each response but the last.
fn paths(dialect: &Opsgenie, delivery: &Delivery, responses: &[Response<Bytes>]) -> Vec<String> {
    (0..responses.len()).map(|count| path(dialect, delivery, &responses[..count])).collect()
}

/// The waits before all these requests, in seconds.
fn waits(delivery: &Delivery, responses: &[Response<Bytes>]) -> Vec<u64> {
    (0..responses.len()).map(|count| request(&opsgenie(), delivery, &responses[..count]).0.as_secs()).collect()
}

#[test]
fn a_new_alert_is_created_and_polled_until_it_is_applied() {
    let open = sample::delivery(sample::issue());
    let responses = [queued(), pending(), pending(), applied(), new_alert()];
    let poll = "GET /requests/id";
    assert_eq!(paths(&opsgenie(), &open, &responses), ["POST ", poll, poll, poll, "GET /an-alert"]);
    assert_eq!(waits(&open, &responses), [0, 1, 2, 5, 0]);
    let Outcome::Accepted(Some(receipt)) = outcome(&opsgenie(), &open, &responses) else { panic!("not accepted") };
    let alias = sample::issue().key.id();
    let rest = r#""alert_id":"an-alert","severity":"warning","key_hash":1326279396,"has_status":true"#;
    assert_eq!(receipt.as_str(), format!(r#"{{"alias":"{alias}",{rest}}}"#));
}

#[test]
fn an_update_sends_three_changes_and_then_polls_each() {
    let update = delivered_before(sample::issue());
    let responses = [queued(), queued(), queued(), pending(), applied(), pending(), applied(), applied()];
    let paths = paths(&opsgenie(), &update, &responses);
    assert_eq!(paths[..3], ["PUT /alias/message", "PUT /alias/description", "PUT /alias/priority"]);
    assert!(paths[3..].iter().all(|path| path == "GET /requests/id"));
    assert_eq!(waits(&update, &responses)[3..], [1, 0, 0, 2, 0], "one wait per round");
    assert!(is_accepted(&outcome(&opsgenie(), &update, &responses)));
}

#[test]
fn an_update_creates_the_alert_again_if_a_person_deleted_or_closed_it() {
    let update = delivered_before(sample::issue());
    for gone in [not_open(), not_applied("Alert does not exist"), not_applied("Alert is already closed")] {
        let responses =
            [queued(), queued(), queued(), gone.clone(), gone.clone(), gone, queued(), applied(), new_alert()];
        assert_eq!(path(&opsgenie(), &update, &responses[..6]), "POST ");
        assert!(is_accepted(&outcome(&opsgenie(), &update, &responses)));
        let responses = [&responses[..7], &[ignored()]].concat();
        assert!(matches!(outcome(&opsgenie(), &update, &responses), Outcome::Rejected(_)));
    }
    assert_eq!(path(&opsgenie(), &update, &[no_alert(), no_alert(), no_alert()]), "POST ");
}

#[test]
fn a_partly_rejected_update_is_accepted_and_lists_the_applied_parts() {
    let update = delivered_before(sample::issue());
    let errors = json!({ "message": "no", "errors": { "priority": "not so high" }, "requestId": "r" });
    let rejected = response(422, &errors);
    let responses = [queued(), queued(), rejected.clone(), applied(), applied()];
    let text = note(&outcome(&opsgenie(), &update, &responses)).to_owned();
    assert!(text.contains("rejected: priority; applied: message, description"), "{text}");
    assert!(text.contains("not so high") && text.contains("422"), "{text}");
    let responses = [rejected.clone(), rejected.clone(), rejected];
    let Outcome::Rejected(reason) = outcome(&opsgenie(), &update, &responses) else { panic!("accepted") };
    assert_eq!(reason.message, "Opsgenie returned 422 Unprocessable Entity");
}

#[test]
fn a_close_is_polled_and_accepted_if_no_alert_is_open() {
    let episode = Episode::new("disk-usage");
    episode.open();
    let closed = sample::delivery(episode.close());
    assert_eq!(path(&opsgenie(), &closed, &[]), "POST /alias/close");
    let note = body(&request(&opsgenie(), &closed, &[]).1)["note"].to_string();
    assert!(note.contains("Closed after 1 min"), "{note}");
    for responses in [
        vec![queued(), applied()],
        vec![queued(), not_open()],
        vec![queued(), pending(), not_applied("Alert does not exist")],
        vec![queued(), not_applied("Alert is already closed")],
        vec![no_alert()],
    ] {
        assert!(is_accepted(&outcome(&opsgenie(), &closed, &responses)), "{responses:?}");
        assert!(is_accepted(&outcome(&opsgenie(), &closed.clone().with_maybe_applied(), &responses)));
    }
    assert_eq!(path(&opsgenie(), &closed, &[queued(), pending()]), "GET /requests/id");
}

#[test]
fn an_alert_that_may_exist_is_looked_up_and_updated() {
    let responses = [alert("open"), queued(), queued(), queued()];
    assert_eq!(
        paths(&opsgenie(), &repeated(), &responses),
        ["GET /alias", "PUT /alias/message", "PUT /alias/description", "PUT /alias/priority"]
    );
    assert_eq!(request(&opsgenie(), &repeated(), &[]).1.uri().query(), Some("identifierType=alias"));
}

#[test]
fn an_alert_that_may_be_queued_is_looked_up_four_times_before_it_is_created() {
    for not_open in [no_alert(), alert("closed")] {
        let responses = vec![not_open; 4];
        assert_eq!(waits(&repeated(), &responses), [0, 1, 2, 5]);
        assert_eq!(path(&opsgenie(), &repeated(), &responses[..3]), "GET /alias");
        assert_eq!(path(&opsgenie(), &repeated(), &responses), "POST ");
        assert_eq!(path(&opsgenie(), &repeated(), &[responses[0].clone(), alert("open")]), "PUT /alias/message");
    }
}

#[test]
fn a_repeated_creation_is_followed_by_an_update_if_the_text_changed() {
    let episode = Episode::new("disk-usage");
    let first = sample::delivery(episode.open()).with_maybe_applied();
    let creating = [vec![no_alert(); 4], vec![queued()]].concat();
    let created = [&creating[..], &[pending(), applied(), new_alert()]].concat();
    assert_eq!(path(&opsgenie(), &first, &creating), "GET /requests/id");
    assert!(is_accepted(&outcome(&opsgenie(), &first, &created)), "the first text needs no update");

    let second = sample::delivery(episode.update()).with_maybe_applied();
    for count in [5, 6] {
        assert_eq!(path(&opsgenie(), &second, &created[..count]), "GET /requests/id", "the creation is queued");
    }
    assert_eq!(path(&opsgenie(), &second, &created), "PUT /alias/message");
    let outcome_of = |status: Response<Bytes>| {
        outcome(&opsgenie(), &second, &[&created[..], &vec![queued(); 3], &vec![status; 3]].concat())
    };
    assert!(is_accepted(&outcome_of(applied())));
    assert!(is_accepted(&outcome_of(not_open())), "it must not be created over and over");
    let responses = [&creating[..], &[ignored()]].concat();
    assert!(matches!(outcome(&opsgenie(), &second, &responses), Outcome::Rejected(_)), "there is no alert to update");
}

#[test]
fn a_delivery_ends_before_a_lane_cancels_it() {
    let episode = Episode::new("disk-usage");
    episode.open();
    let delivery = sample::delivery(episode.update()).with_maybe_applied();
    let mut responses =
        [vec![no_alert(); 4], vec![queued()], vec![pending(); 4], vec![applied(), new_alert()], vec![queued(); 3]]
            .concat();
    while let Ok(Step::Send { .. }) = step(&opsgenie(), &delivery, &responses) {
        responses.push(pending());
        assert!(responses.len() < 50);
    }
    let waited: u64 = waits(&delivery, &responses).iter().sum();
    assert!((91..=95).contains(&waited), "{waited}");
    assert_eq!(kind(&outcome(&opsgenie(), &delivery, &responses)), Some(Unconfirmed));
}

#[test]
fn a_refused_lookup_leads_to_a_creation_and_a_failed_one_does_not() {
    for status in [401, 402, 403, 404, 405] {
        assert_eq!(path(&opsgenie(), &repeated(), &[response(status, &json!("<html>"))]), "POST ");
    }
    for status in [401, 402, 403] {
        let forbidden = response(status, &json!({ "message": "no", "code": 40_301, "requestId": "r" }));
        assert_eq!(path(&opsgenie(), &repeated(), &[forbidden]), "POST ");
    }
    for (response, expected) in [
        (response(429, &json!("")), Throttled),
        (response(502, &json!("")), Unavailable),
        (response(200, &json!("what?")), Unconfirmed),
        (alert("resting"), Unconfirmed),
    ] {
        assert_eq!(kind(&outcome(&opsgenie(), &repeated(), &[response])), Some(expected));
    }
}

#[test]
fn jira_service_management_gets_updates_as_notes() {
    let episode = Episode::new("disk-usage");
    let open = sample::delivery(episode.open());
    let responses = [queued(), applied(), no_alert()];
    assert_eq!(paths(&jsm(), &open, &responses), ["POST ", "GET /requests/id", "GET /an-alert"]);
    assert!(is_accepted(&outcome(&jsm(), &open, &responses)));
    assert!(is_accepted(&outcome(&jsm(), &open.with_maybe_applied(), &responses)), "the first text needs no note");

    let worse = episode.update_at(Severity::Critical);
    let repeated = sample::delivery(worse.clone()).with_maybe_applied();
    let responses = [queued(), applied(), no_alert(), queued(), applied()];
    let poll = "GET /requests/id";
    assert_eq!(paths(&jsm(), &repeated, &responses), ["POST ", poll, "GET /an-alert", "POST /alias/notes", poll]);
    assert!(is_accepted(&outcome(&jsm(), &repeated, &responses)));
    let worse = delivered_before(worse);
    assert_eq!(path(&jsm(), &worse, &[]), "POST /alias/notes");
    let note = body(&request(&jsm(), &worse, &[]).1)["note"].to_string();
    assert!(note.contains("Now critical (P1)") && note.contains("Share 0.82"), "{note}");
    assert!(is_accepted(&outcome(&jsm(), &worse, &[queued(), applied()])));
    for responses in [vec![no_alert()], vec![queued(), not_open()]] {
        assert_eq!(path(&jsm(), &worse, &responses), "POST ", "an alert closed by a person is created again");
    }

    let closed = delivered_before(episode.close());
    assert_eq!(path(&jsm(), &closed, &[]), "POST /alias/close");
    for status in [applied(), not_open()] {
        assert!(is_accepted(&outcome(&jsm(), &closed, &[queued(), status])));
    }
}

#[test]
fn jira_service_management_creates_the_alert_again_with_another_key() {
    let episode = Episode::new("disk-usage");
    let Outcome::Accepted(Some(receipt)) =
        outcome(&jsm(), &sample::delivery(episode.open()), &[queued(), applied(), no_alert()])
    else {
        panic!("no receipt")
    };
    let again = sample::delivery(episode.open()).with_prior(receipt);
    let other = OpsgenieSink::builder().with_api_key(Secret::literal("another-key")).with_flavor(Flavor::Jsm);
    assert_eq!(path(&jsm(), &again, &[]), "POST /alias/notes");
    assert_eq!(path(&other.build_dialect().expect("a dialect"), &again, &[]), "POST ");
}

#[test]
fn jira_service_management_accepts_with_a_202_if_it_reports_no_status() {
    let open = sample::delivery(sample::issue());
    let gateway = |status| response(status, &json!({ "message": "no Route matched with those values" }));
    for refusal in [gateway(401), gateway(403), gateway(404), gateway(405), gateway(410), forbidden()] {
        assert!(is_accepted(&outcome(&jsm(), &open, &[queued(), refusal.clone(), refusal.clone()])), "{refusal:?}");
    }
    let pending = [queued(), pending(), pending(), pending(), no_alert()];
    assert_eq!(path(&jsm(), &open, &pending[..3]), "GET /requests/id");
    assert!(is_accepted(&outcome(&jsm(), &open, &pending)), "after 8 s");
    for (status, expected) in [(429, Throttled), (503, Unavailable)] {
        let responses = [vec![queued()], vec![gateway(status); 3]].concat();
        let count = if status == 429 { 2 } else { 4 };
        assert_eq!(kind(&outcome(&jsm(), &open, &responses[..count])), Some(expected));
    }
}

#[test]
fn an_integration_that_is_turned_off_pauses() {
    let discarded = not_applied("Integration is disabled.");
    for dialect in [opsgenie(), jsm()] {
        let open = sample::delivery(sample::issue());
        let Outcome::Failed(error) = outcome(&dialect, &open, &[queued(), discarded.clone()]) else {
            panic!("accepted")
        };
        assert!(error.kind() == Unauthorized && error.is_unapplied(), "{error:?}");
        assert!(error.context().contains("turn it on"), "{error}");
    }
}

#[test]
fn polls_can_be_configured_and_an_empty_list_keeps_the_default() {
    let open = sample::delivery(sample::issue());
    let first_wait = |polls: Vec<Duration>| {
        let dialect = OpsgenieSink::builder()
            .with_api_key(Secret::literal("k"))
            .with_polls(polls)
            .build_dialect()
            .expect("a dialect");
        request(&dialect, &open, &[queued()]).0.as_secs()
    };
    assert_eq!((first_wait(vec![Duration::from_secs(9)]), first_wait(Vec::new())), (9, 1));
}

#[test]
fn rejects_logs_and_notifications() {
    for event in [Event::from(sample::log("a line")), sample::notification("n-1").into()] {
        assert!(matches!(outcome(&opsgenie(), &sample::delivery(event), &[]), Outcome::Rejected(_)));
    }
}
