//! The outcome of each response, recorded or by its error code.

use serde_json::{Value, json};
use tidegate_base::Secret;
use tidegate_http::{Dialect, ProbeStep, Step};
use tidegate_sink::SinkErrorKind::{
    self, Misconfigured, Throttled, Unauthorized, Unavailable, Unconfirmed, Unreachable,
};
use tidegate_sink::{Delivery, Outcome};
use tidegate_sink_slack::{Slack, SlackSink};
use tidegate_testkit::sample;

use crate::common::{
    CHANNEL, HOOK, TOKEN, bot, error, kind, later, message, next, now, outcome, response, step, webhook,
};
use tidegate_harness::recorded::{Recorded, recorded};

fn issue() -> Delivery {
    sample::delivery(sample::issue())
}

/// Returns whether the recorded response leads to its expected outcome.
fn is_as_expected(dialect: &Slack, delivery: &Delivery, recorded: &Recorded) -> bool {
    // After a rejected layout, the sink tries once more with plain text.
    let mut responses = vec![recorded.response.clone()];
    if recorded.class == "reject" && matches!(step(dialect, delivery, &responses), Ok(Step::Send { .. })) {
        responses.push(recorded.response.clone());
    }
    if recorded.class == "replace" {
        return next(dialect, delivery, &responses).0 == "chat.postMessage";
    }
    let outcome = outcome(dialect, delivery, &responses);
    if let Outcome::Failed(error) = &outcome
        && (recorded.retry_after.is_some() && error.retry_after() != recorded.retry_after)
    {
        return false;
    }
    let kind = kind(&outcome);
    match recorded.class.as_str() {
        "delivered" => match outcome {
            Outcome::Accepted(Some(receipt)) if !recorded.receipt.is_null() => {
                let mut expected = recorded.receipt.clone();
                expected["severity"] = "warning".into();
                receipt.read::<Value>().expect("JSON") == expected
            }
            Outcome::Accepted(receipt) => receipt.is_some(),
            _ => false,
        },
        "reject" => matches!(outcome, Outcome::Rejected(reason) if reason.answer.is_some()),
        "pause" => matches!(kind, Some(Unauthorized | Misconfigured)),
        "throttled" => kind == Some(Throttled),
        "retry" => matches!(kind, Some(Unavailable | Unreachable)),
        "unconfirmed" => kind.is_some_and(SinkErrorKind::may_have_applied),
        other => panic!("unknown class {other}"),
    }
}

#[test]
fn recorded_responses_have_their_expected_outcome() {
    let mut checked = 0;
    for recorded in recorded(include_str!("../responses/bot.json")) {
        let delivery = match recorded.name.split('.').nth(1) {
            Some("postMessage") => issue(),
            Some("update") => later(sample::issue()),
            _ => continue,
        };
        assert!(is_as_expected(&bot(), &delivery, &recorded), "{}: not {}", recorded.name, recorded.class);
        checked += 1;
    }
    assert!(checked > 50, "{checked}");
    for recorded in recorded(include_str!("../responses/webhook.json")) {
        assert!(is_as_expected(&webhook(), &issue(), &recorded), "{}: not {}", recorded.name, recorded.class);
    }
}

#[test]
fn recorded_probes_have_their_expected_result() {
    let recorded = recorded(include_str!("../responses/bot.json"));
    for recorded in recorded.iter().filter(|recorded| recorded.name.starts_with("auth.test")) {
        let probe = bot().probe(std::slice::from_ref(&recorded.response), now());
        match (recorded.class.as_str(), probe) {
            ("delivered", Ok(ProbeStep::Done(probe))) => {
                let proven = probe.proven().join("; ");
                assert!(proven.contains("tidegate in the workspace Example Workspace"), "{proven}");
                let unproven = probe.unproven().join("; ");
                assert!(unproven.contains(CHANNEL) && unproven.contains("metadata.message:read"), "{unproven}");
            }
            ("pause", Err(error)) => assert_eq!(error.kind(), Unauthorized),
            (class, probe) => panic!("{}: not {class}: {probe:?}", recorded.name),
        }
    }
}

#[test]
fn each_error_code_has_its_outcome() {
    let unavailable = "service_unavailable fatal_error internal_error update_failed external_channel_migrating \
        streaming_state_conflict";
    let table = [
        ("ratelimited rate_limited message_limit_exceeded", Throttled),
        ("request_timeout team_added_to_org", Unreachable),
        (unavailable, Unavailable),
    ];
    for (codes, expected) in table {
        for code in codes.split_whitespace() {
            for delivery in [issue(), later(sample::issue())] {
                assert_eq!(kind(&outcome(&bot(), &delivery, &[error(code)])), Some(expected), "{code}");
            }
        }
    }
    let invalid_layout = "msg_too_long invalid_blocks invalid_blocks_format msg_blocks_too_long invalid_attachments \
        too_many_attachments attachment_payload_limit_exceeded block_mismatch invalid_arguments";
    for code in invalid_layout.split_whitespace() {
        let (_, body) = next(&bot(), &later(sample::issue()), &[error(code)]);
        assert_eq!(body["attachments"], json!([]), "{code}: not as plain text");
    }
    let rejected = "no_text metadata_too_large invalid_metadata_format markdown_text_conflict invalid_arg_name \
        invalid_array_arg invalid_charset invalid_form_data invalid_post_type missing_post_type something_new";
    for code in rejected.split_whitespace() {
        assert_eq!(next(&bot(), &later(sample::issue()), &[error(code)]).0, "chat.postMessage", "{code}");
        let outcome = outcome(&bot(), &later(sample::issue()), &[error(code), error(code)]);
        assert!(matches!(outcome, Outcome::Rejected(_)), "{code}: {outcome:?}");
    }
    for code in "message_not_found cant_update_message edit_window_closed is_inactive".split_whitespace() {
        assert_eq!(next(&bot(), &later(sample::issue()), &[error(code)]).0, "chat.postMessage", "{code}");
        let posted = outcome(&bot(), &issue(), &[error(code)]);
        assert!(matches!(posted, Outcome::Rejected(_)), "{code}: {posted:?}");
    }
}

/// The codes and their meanings are those in Slack's reference of `chat.postMessage`, `chat.update`,
/// `conversations.history` and `auth.test`.
#[test]
fn each_error_of_the_setup_has_advice_for_its_cause() {
    let table = [
        (Unauthorized, "not_authed", "Slack received no token"),
        (
            Unauthorized,
            "invalid_auth",
            "copy the app's bot token into `token` again; if it is correct, allow this machine's IP",
        ),
        (Unauthorized, "account_inactive token_revoked", "install the app again"),
        (Unauthorized, "token_expired", "switch off token rotation"),
        (Unauthorized, "not_allowed_token_type", "the app's bot token, which begins with xoxb-"),
        (Unauthorized, "metadata_must_be_sent_from_app is_bot", "belongs to a user or a legacy bot: create an app"),
        (Unauthorized, "missing_scope", "the token lacks the scope"),
        (Unauthorized, "team_access_not_granted", "install the app in the workspace of the channel"),
        (Unauthorized, "enterprise_is_restricted", "install the app in a workspace"),
        (Unauthorized, "accesslimited", "allow requests from this machine's network"),
        (Unauthorized, "access_denied app_access_restricted", "ask the administrators"),
        (Unauthorized, "ekm_access_denied", "suspended posting"),
        (Unauthorized, "two_factor_setup_required", "two-factor authentication"),
        (Unauthorized, "org_login_required", "continues when this is done"),
        (Misconfigured, "no_permission channel_is_limited_access", "invite the app to the channel"),
        (Misconfigured, "not_in_channel", "invite the app to the channel, or give it the scope chat:write.public"),
        (Misconfigured, "channel_not_found team_not_found", "check `channel_id`"),
        (Misconfigured, "is_archived", "the channel is archived"),
        (Misconfigured, "messages_tab_disabled", "switch on its Messages tab"),
        (
            Misconfigured,
            "restricted_action restricted_action_read_only_channel restricted_action_thread_only_channel",
            "change its posting permissions",
        ),
        (Misconfigured, "deprecated_endpoint method_deprecated unknown_method", "update tidegate"),
    ];
    for (expected, codes, advice) in table {
        for code in codes.split_whitespace() {
            for delivery in [issue(), later(sample::issue())] {
                let outcome = outcome(&bot(), &delivery, &[error(code)]);
                let message = message(&outcome);
                assert_eq!((kind(&outcome), message.contains(advice)), (Some(expected), true), "{message}");
            }
        }
    }
}

#[test]
fn each_error_of_a_webhook_has_advice_for_its_cause() {
    let table = [
        (403, "action_prohibited", "ask the administrators"),
        (403, "posting_to_general_channel_denied", "its creator may not post to this channel"),
        (410, "channel_is_archived", "restore the channel"),
        (403, "team_disabled", "the workspace was deleted"),
        (404, "no_team", "the workspace was deleted"),
        (400, "user_not_found", "create a new webhook"),
        (403, "invalid_token", "create a new webhook"),
        (404, "channel_not_found", "create a new webhook"),
        (404, "<html>", "create a new webhook"),
    ];
    for (status, code, advice) in table {
        let outcome = outcome(&webhook(), &issue(), &[response(status, &json!(code))]);
        let message = message(&outcome);
        assert_eq!((kind(&outcome), message.contains(advice)), (Some(Misconfigured), true), "{message}");
    }
}

#[test]
fn ambiguous_responses_are_failures() {
    let table = [
        (response(200, &json!("")), Unconfirmed),
        (response(200, &json!({})), Unconfirmed),
        (response(200, &json!({ "ok": true })), Unconfirmed),
        (response(200, &json!({ "ok": "true", "ts": "1.0" })), Unconfirmed),
        (response(200, &json!({ "ok": false })), Unconfirmed),
        (response(204, &json!("")), Unconfirmed),
        (response(302, &json!("")), Misconfigured),
        (response(404, &json!("<html>")), Misconfigured),
        (response(410, &json!("")), Misconfigured),
        (response(500, &json!({ "ok": true, "ts": "1.0" })), Unavailable),
        (response(503, &json!({ "ok": false, "error": "invalid_auth" })), Unavailable),
        (response(401, &json!({ "ok": false, "error": "channel_not_found" })), Misconfigured),
    ];
    for (response, expected) in table {
        let outcome = outcome(&bot(), &issue(), std::slice::from_ref(&response));
        assert_eq!(kind(&outcome), Some(expected), "{response:?}");
    }
}

#[test]
fn errors_say_how_to_fix_the_problem() {
    let message_of = |response| message(&outcome(&bot(), &issue(), &[response]));
    assert_eq!(
        message_of(error("invalid_auth")),
        "Slack returned invalid_auth; copy the app's bot token into `token` again; if it is correct, allow this machine's \
         IP address in the settings of the app: unauthorized"
    );
    let scopes = json!({ "ok": false, "error": "missing_scope", "needed": "chat:write", "provided": "im:read" });
    assert_eq!(
        message_of(response(200, &scopes)),
        "Slack returned missing_scope; the token lacks the scope chat:write (it has im:read); add it to the app and \
         install the app again: unauthorized"
    );

    let mut limited = error("ratelimited");
    assert_eq!(message_of(limited.clone()), "Slack returned ratelimited: throttled");
    limited.headers_mut().insert("retry-after", "30".parse().expect("a header value"));
    assert_eq!(message_of(limited), "Slack returned ratelimited; retry after 30 s: throttled");
    assert!(message_of(error("message_limit_exceeded")).contains("retry after 60 s"));

    for status in [400, 403, 404, 410, 429, 500] {
        let message = message(&outcome(&webhook(), &issue(), &[response(status, &json!(" "))]));
        assert!(message.contains(&status.to_string()) && !message.contains("()"), "{message}");
    }
}

#[test]
fn errors_of_a_deleted_webhook_have_no_retry_time() {
    for status in [403, 404, 410] {
        let mut response = response(status, &json!("no_service"));
        response.headers_mut().insert("retry-after", "30".parse().expect("a header value"));
        let Outcome::Failed(error) = outcome(&webhook(), &issue(), &[response]) else { panic!("not failed") };
        assert_eq!((error.kind(), error.retry_after()), (Misconfigured, None));
        assert!(error.context().contains("(no_service); create a new webhook"), "{error}");
    }
}

#[test]
fn probes_explain_a_rejected_token() {
    let message = |response| bot().probe(&[response], now()).expect_err("rejected").to_string();
    for response in
        [error("something_new"), error("invalid_arguments"), error("message_not_found"), response(400, &json!("?"))]
    {
        let message = message(response);
        assert!(!message.contains("the message"), "{message}");
        assert!(message.contains("check that `token` is the app's bot token"), "{message}");
    }
    assert!(message(error("something_new")).starts_with("Slack rejected the token: something_new"));
    assert!(message(error("token_revoked")).contains("install the app again"));
}

#[test]
fn probes_check_the_scopes() {
    let probe = |scopes: &'static str| {
        let mut response = response(200, &json!({ "ok": true, "team": "Example", "user": "tidegate" }));
        response.headers_mut().insert("x-oauth-scopes", scopes.parse().expect("a header value"));
        bot().probe(&[response], now())
    };
    assert_eq!(probe("channels:read, channels:history").expect_err("cannot post").kind(), Unauthorized);
    for (scopes, proven, unproven) in
        [("chat:write,groups:history,metadata.message:read", 3, 1), ("chat:write,channels:history", 2, 2)]
    {
        let Ok(ProbeStep::Done(probe)) = probe(scopes) else { panic!("not done") };
        assert_eq!((probe.proven().len(), probe.unproven().len()), (proven, unproven), "{probe:?}");
    }
}

#[test]
fn webhook_probes_recognise_slack_by_its_error_codes() {
    let ProbeStep::Send { request, .. } = webhook().probe(&[], now()).expect("a probe") else { panic!("done") };
    assert_eq!(&request.body()[..], b"{}");
    let probe = |status, body: &str| match webhook().probe(&[response(status, &json!(body))], now()) {
        Ok(ProbeStep::Done(probe)) => Ok(probe),
        Ok(other) => panic!("{other:?}"),
        Err(error) => Err(error),
    };
    for code in ["no_text", "invalid_payload", "no_text\n"] {
        let probe = probe(400, code).expect("a webhook");
        assert_eq!((probe.proven(), probe.unproven().len()), (&["the webhook exists".into()][..], 1), "{code}");
    }
    for (status, body) in
        [(400, "<html>Bad Request"), (400, ""), (400, "too_many_attachments"), (200, "ok"), (200, ""), (422, "no_text")]
    {
        let probe = probe(status, body).expect("an unknown service");
        let unproven = probe.unproven().join("; ");
        assert_eq!((probe.proven().len(), unproven.contains("check `webhook_url`")), (0, true), "{probe:?}");
        assert!(unproven.contains(&status.to_string()) && unproven.contains(body), "{probe:?}");
        assert!(!unproven.contains("()"), "{probe:?}");
    }
    for (status, body, expected, is_checked) in [
        (404, "no_service", Misconfigured, true),
        (404, "", Misconfigured, true),
        (403, "invalid_token", Misconfigured, true),
        (302, "", Misconfigured, true),
        (200, "<html>Please log in", Unconfirmed, false),
        (429, "", Throttled, false),
        (500, "no_text", Unavailable, false),
    ] {
        let error = probe(status, body).expect_err("no working webhook");
        let message = error.to_string();
        assert_eq!((error.kind(), message.contains("could not be checked")), (expected, !is_checked), "{error}");
        assert!(message.contains(&status.to_string()) && message.contains(body), "{error}");
        assert!(!message.contains("()"), "{error}");
    }
}

/// Checks that no outcome or probe of `dialect` shows a secret when the service repeats `echo`.
fn assert_masked(dialect: &Slack, echo: &str) {
    let code = response(200, &json!({ "ok": false, "error": echo, "needed": echo, "provided": echo }));
    let scope = response(200, &json!({ "ok": false, "error": "missing_scope", "needed": echo, "provided": echo }));
    let names = response(200, &json!({ "ok": true, "user": echo, "team": echo }));
    let bodies = [200, 302, 400, 403, 404, 429, 500].map(|status| response(status, &json!(echo)));
    for response in bodies.into_iter().chain([code, scope, names]) {
        let outcome = outcome(dialect, &issue(), std::slice::from_ref(&response));
        let probe = dialect.probe(std::slice::from_ref(&response), now());
        let shown = format!("{outcome:?} {probe:?}");
        assert!(!shown.contains("s3cret"), "{response:?}: {shown}");
        if !matches!(outcome, Outcome::Accepted(_)) {
            assert_eq!(message(&outcome).lines().count(), 1, "{shown}");
        }
    }
}

#[test]
fn masks_the_token_in_each_encoding() {
    assert!(!format!("{:?} {:?}", bot(), webhook()).contains("s3cret"));
    // The last one looks like an error code.
    for token in [TOKEN, "xoxb-s3cret/t0ken", "xoxb-s3cret é+t0ken", "s3cret_code"] {
        let dialect = SlackSink::builder()
            .with_channel(CHANNEL)
            .with_token(Secret::literal(token))
            .build_dialect()
            .expect("a dialect");
        let encoded = token.replace('/', "%2F").replace(' ', "%20").replace('é', "%C3%A9").replace('+', "%2B");
        let long = format!("{token}\n{}", "x".repeat(500));
        for echo in [token.to_owned(), format!("Bearer {token}"), json!(token).to_string(), encoded, long] {
            assert_masked(&dialect, &echo);
        }
    }
}

#[test]
fn leaves_no_part_of_the_token_where_a_text_is_cut() {
    // Names are cut to 80 characters, scopes to 200 and other texts to 500.
    for limit in [80, 200, 500] {
        assert_masked(&bot(), &format!("{}{TOKEN}", "x".repeat(limit - "xoxb-s3cret".len())));
    }
}

#[test]
fn masks_each_part_of_the_webhook_url() {
    let urls = [
        HOOK.to_owned(),
        format!("{HOOK}/"),
        format!("{HOOK}//"),
        format!("{HOOK}?wait=1"),
        format!("{HOOK}/?key=s3cretHook2"),
        HOOK.replace("Hook", "%48ook"),
        HOOK.replace("/s3cretHook", "%2Fs3cretHook"),
        HOOK.replace("T000", "s3cretTeam"),
        HOOK.replace("https://", "https://user:s3cretHook1@"),
    ];
    for url in urls {
        let dialect =
            SlackSink::builder().with_webhook_url(Secret::literal(url.clone())).build_dialect().expect("a dialect");
        let path = url.rsplit_once("hooks.slack.com").expect("a path").1;
        let secret = path.trim_end_matches('/').rsplit(['/', '=']).next().expect("a segment");
        let echoes = [
            url.clone(),
            json!(url).to_string().replace('/', "\\/"),
            path.to_owned(),
            format!("POST {path} HTTP/1.1"),
            format!("no hook {secret} here"),
            "no hook s3cretHook here".to_owned(),
            path.replace("%48", "H").replace("%2F", "/"),
            path.replace('/', "%2F"),
            path.split('?').next().expect("a path").to_owned(),
        ];
        for echo in echoes {
            assert_masked(&dialect, &echo);
        }
    }
}
