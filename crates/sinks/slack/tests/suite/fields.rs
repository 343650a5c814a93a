//! The keys `channel` and `mention`.

use bytes::Bytes;
use http::Response;
use serde_json::{Value, json};
use tidegate_base::Secret;
use tidegate_event::{Acknowledgement, IssueEvent, Severity};
use tidegate_http::{Dialect as _, Step};
use tidegate_sink::{Delivery, FieldValues, Outcome, Receipt};
use tidegate_sink_slack::{Slack, SlackSink};
use tidegate_testkit::sample::{self, Episode};

use crate::common::{CHANNEL, TOKEN, bot, error, now, ok, response, webhook};

fn body(slack: &Slack, delivery: &Delivery, fields: &FieldValues, responses: &[Response<Bytes>]) -> Value {
    match slack.step_with_fields(delivery, fields, responses, now()) {
        Ok(Step::Send { request, .. }) => serde_json::from_slice(request.body()).expect("JSON"),
        other => panic!("no request: {other:?}"),
    }
}

fn receipt(slack: &Slack, delivery: &Delivery, fields: &FieldValues, responses: &[Response<Bytes>]) -> Receipt {
    match slack.step_with_fields(delivery, fields, responses, now()) {
        Ok(Step::Done(Outcome::Accepted(Some(receipt)))) => receipt,
        other => panic!("no receipt: {other:?}"),
    }
}

fn channel(name: &str) -> FieldValues {
    FieldValues::new().with_text("channel", name)
}

fn plain(status: u16, code: &'static str) -> Response<Bytes> {
    Response::builder().status(status).body(Bytes::from(code)).expect("a response")
}

fn posted_in_db() -> Response<Bytes> {
    response(200, &json!({ "ok": true, "channel": "C0DB", "ts": "1.1" }))
}

#[test]
fn an_issue_stays_in_the_channel_of_its_first_message() {
    let episode = Episode::new("disk-usage");
    let open = sample::delivery(episode.open());
    for (slack, accepted, expected) in [(bot(), posted_in_db(), "C0DB"), (webhook(), plain(200, "ok"), "#db")] {
        assert_eq!(body(&slack, &open, &channel("#db"), &[])["channel"], "#db");
        let close = sample::delivery(episode.close()).with_prior(receipt(&slack, &open, &channel("#db"), &[accepted]));
        assert_eq!(body(&slack, &close, &channel("#web"), &[])["channel"], expected);
    }
}

#[test]
fn a_deleted_message_is_replaced_in_its_channel_and_one_in_an_archived_channel_in_the_default() {
    let episode = Episode::new("disk-usage");
    let prior = receipt(&bot(), &sample::delivery(episode.open()), &channel("db"), &[posted_in_db()]);
    let update = sample::delivery(episode.update()).with_prior(prior);
    assert_eq!(body(&bot(), &update, &channel("#web"), &[error("message_not_found")])["channel"], "#db");
    assert_eq!(body(&bot(), &update, &channel("#web"), &[error("is_archived")])["channel"], CHANNEL);
}

#[test]
fn a_search_reads_the_selected_channel() {
    let slack = bot();
    let open = sample::delivery(sample::issue());
    receipt(&slack, &open, &channel("#db"), &[posted_in_db()]);
    let step = slack.step_with_fields(&open.with_maybe_applied(), &channel("#db"), &[], now());
    assert!(matches!(step, Ok(Step::Send { request, .. }) if request.body().starts_with(b"channel=C0DB&")));
}

#[test]
fn a_refused_channel_falls_back_to_the_default() {
    let open = sample::delivery(sample::issue());
    let fields = channel("#typo");
    for (slack, responses, expected) in [
        (bot(), [error("channel_not_found"), ok("1.1")], json!(CHANNEL)),
        (webhook(), [plain(404, "channel_not_found"), plain(200, "ok")], Value::Null),
    ] {
        assert_eq!(body(&slack, &open, &fields, &responses[..1])["channel"], expected);
        let receipt = receipt(&slack, &open, &fields, &responses);
        assert!(receipt.note().is_some_and(|note| note.contains("#typo")) && !receipt.as_str().contains("#typo"));
        let twice = [responses[0].clone(), responses[0].clone()];
        assert!(slack.step_with_fields(&open, &fields, &twice, now()).is_err());
    }
}

#[test]
fn only_the_configured_mentions_are_not_escaped() {
    let issue = IssueEvent { summary: "ask <@U1>, not <!channel>".to_owned(), ..sample::issue() };
    let fields = FieldValues::new().with_list("mention", ["<!here>", "<@U1>", "<!here>"]);
    for slack in [bot(), webhook()] {
        let body = body(&slack, &sample::delivery(issue.clone()), &fields, &[]);
        assert_eq!(body["text"], "<!here> Warning: ask <@U1>, not &lt;!channel&gt;");
        assert_eq!(body["blocks"][0]["text"]["text"], "<!here> *Warning* · ask <@U1>, not &lt;!channel&gt;");
    }
}

#[test]
fn the_reply_about_a_higher_severity_has_the_mention() {
    let episode = Episode::new("disk-usage");
    let prior = receipt(&bot(), &sample::delivery(episode.open()), &FieldValues::new(), &[ok("1.1")]);
    let rise = sample::delivery(episode.update_at(Severity::Critical)).with_prior(prior);
    let reply = body(&bot(), &rise, &FieldValues::new().with_list("mention", ["<!channel>"]), &[ok("1.1")]);
    assert_eq!(reply["thread_ts"], "1.1");
    assert!(reply["text"].as_str().is_some_and(|text| text.starts_with("<!channel> ")), "{reply}");
}

#[test]
fn the_message_of_a_webhook_about_an_acknowledgement_mentions_nobody() {
    let episode = Episode::new("disk-usage");
    let fields = FieldValues::new().with_list("mention", ["<!channel>"]);
    let posted = Response::new(Bytes::from("ok"));
    let prior = receipt(&webhook(), &sample::delivery(episode.open()), &fields, &[posted]);
    let issue = episode.update().with_acknowledgement(Some(Acknowledgement::new("anna", now())));
    let body = body(&webhook(), &sample::delivery(issue).with_prior(prior), &fields, &[]).to_string();
    assert!(body.contains("anna") && !body.contains("<!channel>"), "{body}");
}

#[test]
fn a_higher_severity_moves_the_issue_to_its_channel() {
    let episode = Episode::new("disk-usage");
    let warning = sample::delivery(episode.update_at(Severity::Warning));
    let critical = sample::delivery(episode.update_at(Severity::Critical));
    let pager = channel("#pager");

    let rise = critical.clone().with_prior(receipt(&bot(), &warning, &channel("#db"), &[posted_in_db()]));
    let left = body(&bot(), &rise, &pager, &[]);
    assert_eq!(left["channel"], "C0DB");
    assert!(left["text"].as_str().expect("a text").starts_with("Moved to #pager: "), "{left}");
    assert_eq!(body(&bot(), &rise, &pager, &[ok("1.1")])["channel"], "#pager");
    let posted = response(200, &json!({ "ok": true, "channel": "C0PAGER", "ts": "2.2" }));
    let close = sample::delivery(episode.close()).with_prior(receipt(&bot(), &rise, &pager, &[ok("1.1"), posted]));
    assert_eq!(body(&bot(), &close, &pager, &[])["channel"], "C0PAGER");

    let rise = critical.with_prior(receipt(&webhook(), &warning, &channel("#db"), &[plain(200, "ok")]));
    assert_eq!(body(&webhook(), &rise, &pager, &[])["channel"], "#pager");
}

/// Returns the rise of an issue whose first message was posted with `fields`.
fn rise_from(slack: &Slack, episode: &Episode, fields: &FieldValues, posted: Response<Bytes>) -> Delivery {
    let prior = receipt(slack, &sample::delivery(episode.open()), fields, &[posted]);
    sample::delivery(episode.update_at(Severity::Critical)).with_prior(prior)
}

#[track_caller]
fn assert_moved(body: &Value, from: Option<&str>, to: &str) {
    assert_eq!(body["channel"].as_str(), from);
    assert!(body["text"].as_str().is_some_and(|text| text.starts_with(&format!("Moved to {to}: "))), "{body}");
}

#[test]
fn a_webhook_posts_a_last_message_to_the_old_channel() {
    let episode = Episode::new("disk-usage");
    let posted = || plain(200, "ok");
    let pager = channel("#pager").with_list("mention", ["<!channel>"]);
    let rise = rise_from(&webhook(), &episode, &FieldValues::new(), posted());
    assert_moved(&body(&webhook(), &rise, &pager, &[posted()]), None, "#pager");

    let rise = rise_from(&webhook(), &episode, &channel("#db"), posted());
    assert_moved(&body(&webhook(), &rise, &pager, &[posted()]), Some("#db"), "#pager");
    let refused = [plain(404, "channel_not_found"), posted()];
    assert_moved(&body(&webhook(), &rise, &pager, &refused), Some("#db"), "the default channel");
    // The same channel needs no second request.
    receipt(&webhook(), &rise, &channel("db"), &[posted()]);
}

#[test]
fn the_old_message_names_the_default_channel_if_slack_refuses_the_new_one() {
    let rise = rise_from(&bot(), &Episode::new("disk-usage"), &channel("#db"), posted_in_db());
    let responses = [ok("1.1"), error("channel_not_found"), ok("1.1")];
    assert_moved(&body(&bot(), &rise, &channel("#typo"), &responses[..2]), Some("C0DB"), CHANNEL);
    assert_eq!(body(&bot(), &rise, &channel("#typo"), &responses)["channel"], CHANNEL);
}

#[test]
fn the_next_delivery_repeats_a_failed_request_to_the_old_channel() {
    let (posted, failed) = (plain(200, "ok"), plain(503, ""));
    let pager = channel("#pager");
    for (slack, accepted, responses, before, old) in [
        (bot(), posted_in_db(), [failed.clone(), ok("2.2")], 0, "C0DB"),
        (webhook(), posted.clone(), [posted, failed], 1, "#db"),
    ] {
        let episode = Episode::new("disk-usage");
        let rise = rise_from(&slack, &episode, &channel("#db"), accepted.clone());
        let close = sample::delivery(episode.close()).with_prior(receipt(&slack, &rise, &pager, &responses));
        let responses = [accepted.clone(), accepted];
        assert_moved(&body(&slack, &close, &pager, &responses[..before]), Some(old), "#pager");
        assert!(!receipt(&slack, &close, &pager, &responses).as_str().contains("left"));
    }
}

#[test]
fn only_the_present_channel_pauses_the_sink() {
    let sink = |channel| {
        SlackSink::builder().with_channel(channel).with_token(Secret::literal(TOKEN)).build_dialect().expect("valid")
    };
    let (episode, none) = (Episode::new("disk-usage"), FieldValues::new());
    for (before, after, is_closed, codes, expected) in [
        ("C0DB", "C0DB", true, &["is_archived"][..], "error"),
        ("C0DB", "C0NEW", true, &["is_archived"], "done"),
        ("C0DB", "C0NEW", true, &["team_access_not_granted"], "done"),
        ("#db", "#new", true, &["not_in_channel"], "done"),
        ("C0DB", "C0NEW", true, &["internal_error"], "error"),
        ("C0DB", "C0NEW", true, &["token_revoked"], "error"),
        ("C0DB", "C0NEW", false, &["is_archived"], "C0NEW"),
        // The token may belong to another workspace.
        ("#db", "#db", true, &["channel_not_found"], "#db"),
        ("#db", "#db", true, &["is_archived", "is_archived"], "error"),
    ] {
        let prior = receipt(&sink(before), &sample::delivery(episode.open()), &none, &[posted_in_db()]);
        let delivery = sample::delivery(if is_closed { episode.close() } else { episode.update() }).with_prior(prior);
        let responses: Vec<_> = codes.iter().map(|code| error(code)).collect();
        let result = match sink(after).step(&delivery, &responses, now()) {
            Ok(Step::Done(Outcome::Accepted(_))) => json!("done"),
            Ok(_) => body(&sink(after), &delivery, &none, &responses)["channel"].clone(),
            Err(_) => json!("error"),
        };
        assert_eq!(result, expected, "{before} {after} {codes:?}");
    }
}
