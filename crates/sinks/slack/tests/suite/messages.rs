//! The requests of a delivery: edit, search or post, depending on the responses.

use bytes::Bytes;
use http::Response;
use serde_json::{Value, json};
use tidegate_base::Secret;
use tidegate_event::{IssueEvent, Notice, Severity};
use tidegate_http::Dialect;
use tidegate_sink::{Delivery, Outcome, Receipt, SinkErrorKind};
use tidegate_sink_slack::{SlackSink, Updates};
use tidegate_testkit::sample::{self, Episode};

use crate::common::{CHANNEL, TOKEN, bot, error, kind, later, next, ok, outcome, response, webhook};

/// Creates a page of history from the `ts` and metadata ID of each message.
fn page(messages: &[(&str, &str)], cursor: &str) -> Response<Bytes> {
    let messages: Vec<Value> = messages
        .iter()
        .map(|(ts, id)| {
            let metadata = json!({ "event_type": "tidegate_issue", "event_payload": { "id": id } });
            json!({ "ts": ts, "text": "x", "metadata": metadata })
        })
        .collect();
    response(200, &json!({ "ok": true, "messages": messages, "response_metadata": { "next_cursor": cursor } }))
}

fn episode() -> String {
    sample::issue().episode.to_string()
}

fn maybe_applied() -> Delivery {
    sample::delivery(sample::issue()).with_maybe_applied()
}

fn receipt(outcome: Outcome) -> Value {
    match outcome {
        Outcome::Accepted(Some(receipt)) => receipt.read().expect("JSON"),
        other => panic!("no receipt: {other:?}"),
    }
}

fn is_marked(body: &Value) -> bool {
    body.to_string().contains("This may be a duplicate")
}

/// Slack notifies nobody about an edit.
#[test]
fn a_higher_severity_is_also_a_reply_that_the_channel_shows() {
    let disk = Episode::new("disk-usage");
    let prior = |severity: &str| {
        Receipt::new(&json!({ "channel": CHANNEL, "ts": "1.000001", "severity": severity })).expect("JSON")
    };
    let critical = sample::delivery(disk.update_at(Severity::Critical)).with_prior(prior("warning"));
    let critical = critical.with_maybe_applied();
    let (method, _) = next(&bot(), &critical, &[]);
    assert_eq!(method, "chat.update");
    let (method, reply) = next(&bot(), &critical, &[ok("1.000001")]);
    assert_eq!((method.as_str(), &reply["thread_ts"]), ("chat.postMessage", &json!("1.000001")));
    assert_eq!((&reply["reply_broadcast"], &reply["channel"]), (&json!(true), &json!(CHANNEL)));
    assert!(reply["text"].as_str().expect("a text").starts_with("Critical: "), "{reply}");
    let receipt = receipt(outcome(&bot(), &critical, &[ok("1.000001"), ok("2.000002")]));
    assert_eq!(receipt, json!({ "channel": CHANNEL, "ts": "1.000001", "severity": "critical" }));

    let (method, message) = next(&bot(), &critical, &[ok("1.000001"), error("cannot_reply_to_message")]);
    assert_eq!((method.as_str(), message.get("thread_ts")), ("chat.postMessage", None), "a new message");
    let same = critical.with_prior(prior("critical"));
    assert!(matches!(outcome(&bot(), &same, &[ok("1.000001")]), Outcome::Accepted(_)));
}

#[test]
fn a_notice_rings_and_shows_its_reason() {
    for (notice, start) in [(Notice::Reminder, "Reminder · Warning: "), (Notice::NewAlert, "New alert · Warning: ")] {
        let delivery = later(Episode::new("disk-usage").open().with_notice(notice));
        let starts = |body: &Value, start: &str| body["text"].as_str().expect("a text").starts_with(start);
        let (method, edit) = next(&bot(), &delivery, &[]);
        assert!(method == "chat.update" && starts(&edit, "Warning: "), "{edit}");
        let (_, reply) = next(&bot(), &delivery, &[ok("1.000001")]);
        assert!(reply["reply_broadcast"] == true && starts(&reply, start), "{reply}");
        let (_, message) = next(&bot(), &delivery, &[ok("1.000001"), error("cannot_reply_to_message")]);
        assert!(message.get("thread_ts").is_none() && starts(&message, start), "{message}");
        assert!(starts(&next(&webhook(), &delivery, &[]).1, start));
    }
    assert!(bot().profile().can_edit() && !webhook().profile().can_edit());
}

#[test]
fn an_update_in_a_thread_shows_what_has_changed() {
    let threads = SlackSink::builder()
        .with_channel(CHANNEL)
        .with_token(Secret::literal(TOKEN))
        .with_updates(Updates::Thread)
        .build_dialect()
        .expect("a dialect");
    let disk = Episode::new("disk-usage");
    let posted = receipt(outcome(&threads, &sample::delivery(disk.open()), &[ok("1.000001")]));
    let prior = Receipt::new(&posted).expect("JSON");
    let stale = IssueEvent { cause: "The node <n1> is silent.".to_owned(), stale: true, ..disk.update() };
    let closed = IssueEvent { cause: "The disk was replaced.".to_owned(), ..disk.close() };
    for (event, status, cause) in [
        (stale, "Warning: ", format!("\nThe node &lt;n1&gt; is silent.\n{}", IssueEvent::STALE_NOTE)),
        (closed, "Resolved: ", "\nThe disk was replaced.".to_owned()),
    ] {
        let update = sample::delivery(event).with_prior(prior.clone()).with_maybe_applied();
        let (method, reply) = next(&threads, &update, &[ok("1.000001")]);
        assert_eq!((method.as_str(), &reply["thread_ts"]), ("chat.postMessage", &json!("1.000001")));
        assert_eq!(reply["reply_broadcast"], false);
        let text = reply["text"].as_str().expect("a text");
        assert!(text.starts_with(status) && text.ends_with(&cause), "{text}");
        for response in [ok("2.000002"), error("restricted_action_thread_locked"), error("cannot_reply_to_message")] {
            assert_eq!(receipt(outcome(&threads, &update, &[ok("1.000001"), response])), posted);
        }
    }
}

#[test]
fn posts_the_first_event_and_edits_for_later_ones() {
    let disk = Episode::new("disk-usage");
    let open = sample::delivery(disk.open());
    let (method, body) = next(&bot(), &open, &[]);
    assert_eq!((method.as_str(), &body["channel"]), ("chat.postMessage", &json!(CHANNEL)));
    let posted = receipt(outcome(&bot(), &open, &[ok("1.000001")]));
    assert_eq!(posted, json!({ "channel": CHANNEL, "ts": "1.000001", "severity": "warning" }));

    let prior = Receipt::new(&posted).expect("JSON");
    let closed = sample::delivery(disk.close()).with_prior(prior).with_maybe_applied();
    let (method, body) = next(&bot(), &closed, &[]);
    assert_eq!((method.as_str(), &body["ts"]), ("chat.update", &json!("1.000001")));
    assert_eq!(body["attachments"][0]["color"], "#2eb886");
    assert_eq!(receipt(outcome(&bot(), &closed, &[ok("1.000001")])), posted);

    let notification = sample::notification("n-1");
    let (method, body) = next(&bot(), &sample::delivery(notification.clone()), &[]);
    assert_eq!((method.as_str(), &body["metadata"]["event_payload"]["id"]), ("chat.postMessage", &json!("n-1")));
    assert_eq!(next(&bot(), &later(notification.with_revision(1)), &[]).0, "chat.update");
}

#[test]
fn searches_all_pages_for_a_message_that_may_exist() {
    let (method, body) = next(&bot(), &maybe_applied(), &[]);
    assert_eq!((method.as_str(), &body["include_all_metadata"]), ("conversations.history", &json!("true")));
    let oldest: f64 = body["oldest"].as_str().and_then(|oldest| oldest.parse().ok()).expect("a time");
    let opened = sample::issue().opened_at.timestamp();
    assert_eq!(format!("{oldest:.0}"), (opened - 3_600).to_string());

    let first = page(&[("9.0", "another"), ("8.0", "")], "next==");
    assert_eq!(next(&bot(), &maybe_applied(), std::slice::from_ref(&first)).1["cursor"], "next==");
    let second = page(&[("7.0", &episode()), ("6.0", &episode())], "");
    let responses = [first, second, ok("7.0")];
    let (method, body) = next(&bot(), &maybe_applied(), &responses[..2]);
    assert_eq!((method.as_str(), &body["ts"]), ("chat.update", &json!("7.0")));
    assert!(!is_marked(&body));
    assert_eq!(receipt(outcome(&bot(), &maybe_applied(), &responses))["ts"], "7.0");

    let (method, body) = next(&bot(), &maybe_applied(), &[page(&[("9.0", "another")], "")]);
    assert_eq!((method.as_str(), is_marked(&body)), ("chat.postMessage", false), "not found");
}

#[test]
fn marks_a_post_as_possible_duplicate_if_the_search_is_inconclusive() {
    let codes = ["missing_scope", "not_in_channel", "channel_not_found", "no_permission", "invalid_arguments", "odd"];
    for code in codes {
        let (method, body) = next(&bot(), &maybe_applied(), &[error(code)]);
        assert_eq!((method.as_str(), is_marked(&body)), ("chat.postMessage", true), "{code}");
    }
    let closed = sample::delivery(Episode::new("disk-usage").close()).with_maybe_applied();
    assert!(is_marked(&next(&bot(), &closed, &[error("missing_scope")]).1));

    // Slack omits metadata that the token may not read.
    let mut without_metadata = page(&[("9.0", "")], "");
    let scopes = "chat:write,channels:history".parse().expect("a header value");
    without_metadata.headers_mut().insert("x-oauth-scopes", scopes);
    assert!(is_marked(&next(&bot(), &maybe_applied(), &[without_metadata]).1));

    let pages = vec![page(&[("9.0", "another")], "more"); 20];
    assert_eq!(next(&bot(), &maybe_applied(), &pages[..19]).0, "conversations.history");
    let (method, body) = next(&bot(), &maybe_applied(), &pages);
    assert_eq!((method.as_str(), is_marked(&body)), ("chat.postMessage", true), "more than 20 pages");
}

#[test]
fn posts_nothing_if_the_search_fails() {
    for (response, expected) in [
        (error("ratelimited"), SinkErrorKind::Unavailable),
        (error("internal_error"), SinkErrorKind::Unavailable),
        (response(429, &json!("")), SinkErrorKind::Unavailable),
        (response(502, &json!("")), SinkErrorKind::Unavailable),
        (response(200, &json!("what?")), SinkErrorKind::Unconfirmed),
        (error("invalid_auth"), SinkErrorKind::Unauthorized),
        (error("token_revoked"), SinkErrorKind::Unauthorized),
        (error("team_not_found"), SinkErrorKind::Misconfigured),
    ] {
        assert_eq!(kind(&outcome(&bot(), &maybe_applied(), &[response])), Some(expected));
    }
}

#[test]
fn replaces_a_message_that_cannot_be_edited() {
    let delivery = later(sample::issue());
    let deleted = error("message_not_found");
    let responses = [deleted.clone(), ok("2.000002")];
    assert_eq!(next(&bot(), &delivery, &responses[..1]).0, "chat.postMessage");
    assert_eq!(receipt(outcome(&bot(), &delivery, &responses))["ts"], "2.000002");

    let delivery = delivery.with_maybe_applied();
    let found = page(&[("1767225600.000247", &episode()), ("1767225599.000001", &episode())], "");
    assert_eq!(next(&bot(), &delivery, std::slice::from_ref(&deleted)).0, "conversations.history");
    let (method, body) = next(&bot(), &delivery, &[deleted.clone(), found.clone()]);
    assert_eq!((method.as_str(), &body["ts"]), ("chat.update", &json!("1767225599.000001")), "not the deleted one");
    let responses = [deleted, found.clone(), error("cant_update_message"), found];
    assert_eq!(next(&bot(), &delivery, &responses).0, "chat.postMessage");

    let search = |ts| page(&[(ts, &episode())], "");
    let expired = error("edit_window_closed");
    let responses = [expired.clone(), search("1.0"), expired.clone(), search("2.0"), expired];
    assert_eq!(next(&bot(), &delivery, &responses).0, "chat.postMessage", "after three messages");
}

#[test]
fn retries_a_rejected_layout_once_as_plain_text() {
    for delivery in [sample::delivery(sample::issue()), later(sample::issue())] {
        let rejected = [error("invalid_blocks"), error("invalid_blocks")];
        let (first, with_blocks) = next(&bot(), &delivery, &[]);
        let (method, body) = next(&bot(), &delivery, &rejected[..1]);
        assert_eq!(method, first);
        assert_eq!((&body["blocks"], &body["attachments"]), (&json!([]), &json!([])));
        assert_eq!(body["metadata"], with_blocks["metadata"]);
        assert!(body["text"].as_str().is_some_and(|text| text.contains("Cause: ")), "{body}");
        assert!(matches!(outcome(&bot(), &delivery, &rejected), Outcome::Rejected(_)));
        let accepted = outcome(&bot(), &delivery, &[rejected[0].clone(), ok("3.0")]);
        assert!(matches!(accepted, Outcome::Accepted(Some(_))), "{accepted:?}");
    }
    let rejected = response(400, &json!("invalid_payload"));
    let (_, body) = next(&webhook(), &sample::delivery(sample::issue()), &[rejected]);
    assert!(body.get("blocks").is_none() && body.get("attachments").is_none(), "{body}");
}

#[test]
fn webhook_posts_each_event_and_marks_possible_duplicates() {
    let disk = Episode::new("disk-usage");
    let open = sample::delivery(disk.open());
    assert!(!is_marked(&next(&webhook(), &open, &[]).1));
    assert!(is_marked(&next(&webhook(), &open.clone().with_maybe_applied(), &[]).1));
    let Outcome::Accepted(Some(receipt)) = outcome(&webhook(), &open, &[response(200, &json!("ok"))]) else {
        panic!("not accepted")
    };
    let closed = sample::delivery(disk.close()).with_prior(receipt).with_maybe_applied();
    let (path, body) = next(&webhook(), &closed, &[]);
    assert_eq!((path.as_str(), is_marked(&body)), ("/services/T000/B000/s3cretHook", false));
    assert!(body.get("metadata").is_none());
}
