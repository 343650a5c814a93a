//! The behaviour that is specific to Telegram.

use std::time::Duration;

use serde_json::{Value, json};
use tidegate_chat::ChatSink;
use tidegate_event::{IssueEvent, Severity};
use tidegate_harness::chat::{Service, issue_with};
use tidegate_sink::SinkErrorKind::{Misconfigured, Throttled, Unauthorized};
use tidegate_sink::{Outcome, Sink};
use tidegate_sink_telegram::{Telegram, TelegramConfig};
use tidegate_testkit::acceptance::{deliver_until_accepted, serve};
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{self, Fault};

use crate::mock::{self, error};
use crate::{sink, sink_with};

pub(crate) const TELEGRAM: Service<TelegramConfig, ChatSink<Telegram>> = Service { channel: mock::channel, sink_with };

pub(crate) fn config(settings: Value) -> TelegramConfig {
    serde_json::from_value(settings).expect("valid settings")
}

/// The mock checks in each request that `@` is in code.
#[tokio::test]
async fn the_text_of_a_user_forms_no_mention_and_no_link() {
    let text = "👩 @admin <a href=\"https://a.example\">Open</a> [Open](tg://user?id=1)";
    let body =
        TELEGRAM.bodies(TelegramConfig::default(), [issue_with(text, "https://wiki.example/disk")]).await.remove(0);
    assert_eq!(body["text"].as_str().expect("a text").matches(text).count(), 5, "{body}");
    let entities = body["entities"].as_array().expect("entities");
    let links: Vec<&str> = entities.iter().filter_map(|entity| entity["url"].as_str()).collect();
    assert_eq!(links, ["https://wiki.example/disk"]);
}

#[tokio::test]
async fn an_address_that_telegram_cannot_link_is_shown_as_text() {
    let body =
        TELEGRAM.bodies(TelegramConfig::default(), [issue_with("disk", "http://wiki:8080/a.html")]).await.remove(0);
    assert!(body["text"].as_str().expect("a text").contains("Runbook: http://wiki:8080/a.html"), "{body}");
}

#[tokio::test]
async fn new_messages_go_to_the_topic_and_can_be_silent() {
    let disk = Episode::new("disk-usage");
    let issues = [disk.open(), disk.update_at(Severity::Critical)];
    let sent = TELEGRAM.bodies(config(json!({ "thread_id": 7, "silent": true })), issues).await;
    for post in &sent[..2] {
        assert_eq!([&post["message_thread_id"], &post["disable_notification"]], [&json!(7), &json!(true)]);
    }
    let post = TELEGRAM.bodies(config(json!({ "thread_id": 0 })), [sample::issue()]).await.remove(0);
    assert_eq!([&post["message_thread_id"], &post["disable_notification"]], [&Value::Null, &json!(false)]);
}

#[tokio::test]
async fn an_error_in_the_setup_pauses_and_names_the_fix() {
    let migrated = json!({ "ok": false, "parameters": { "migrate_to_chat_id": -1_009_876_543_210_i64 } });
    for (response, kind, advice) in [
        (error(400, "Bad Request: chat not found"), Misconfigured, "check `chat_id`"),
        (error(400, "Bad Request: message thread not found"), Misconfigured, "`thread_id`"),
        (error(400, "Bad Request: TOPIC_CLOSED"), Misconfigured, "`thread_id`"),
        (error(400, "Bad Request: not enough rights to send text messages"), Misconfigured, "allow it to post"),
        (error(403, "Forbidden: bot was kicked from the group chat"), Misconfigured, "add the bot"),
        (error(401, "Unauthorized"), Unauthorized, "check `token`"),
        (error(404, "Not Found"), Misconfigured, "check `token`"),
        (server::json(400, &migrated), Misconfigured, "set `chat_id` to -1009876543210"),
    ] {
        let error = TELEGRAM.failure(response).await;
        assert!(error.kind() == kind && error.to_string().contains(advice), "{advice}: {error:?}");
    }
    assert!(matches!(TELEGRAM.outcome(error(400, "Bad Request: message is too long")).await, Outcome::Rejected(_)));
}

#[tokio::test]
async fn a_rate_limit_has_the_wait_from_the_body() {
    let error = TELEGRAM.failure(server::json(429, &json!({ "ok": false, "parameters": { "retry_after": 35 } }))).await;
    assert_eq!(error.kind(), Throttled);
    assert_eq!(error.retry_after(), Some(Duration::from_secs(35)));
}

#[tokio::test]
async fn an_edit_that_changes_nothing_is_delivered() {
    let server = serve(&mock::channel()).await;
    server.script([Fault::None, Fault::Instead(error(400, "Bad Request: message is not modified: specified …"))]);
    let sink = sink(&server.url());
    let disk = Episode::new("disk-usage");
    let receipt = deliver_until_accepted(&sink, disk.open(), None).await;
    deliver_until_accepted(&sink, disk.close(), receipt).await;
    assert_eq!(server.received().len(), 2);
}

#[tokio::test]
async fn the_probe_checks_token_and_chat_and_posts_nothing() {
    let channel = mock::channel();
    let server = serve(&channel).await;
    assert!(sink(&server.url()).probe().await.expect("a probe").proves_credentials());
    let error = sink_with(config(json!({ "chat_id": 5 })), &server.url()).probe().await.expect_err("another chat");
    assert!(error.to_string().contains("check `chat_id`"), "{error}");
    assert_eq!(channel.messages(), [""; 0]);
}

#[test]
fn chat_and_topic_determine_the_destination() {
    let destination =
        |settings| sink_with(config(settings), "https://telegram.example").profile().destination().clone();
    let first = destination(json!({ "chat_id": -5 }));
    assert_eq!(first, destination(json!({ "chat_id": "-5" })));
    assert_ne!(first, destination(json!({ "chat_id": "@ops" })));
    assert_ne!(first, destination(json!({ "chat_id": -5, "thread_id": 7 })));
}

#[test]
fn an_invalid_setting_is_named() {
    for (settings, expected) in [
        (json!({ "token": "t" }), "`chat_id` is missing"),
        (json!({ "chat_id": 5 }), "`token` is missing"),
        (json!({ "token": "t", "chat_id": "ops" }), "`chat_id` is \"ops\"; it must be"),
        (json!({ "token": "t", "chat_id": 0 }), "`chat_id` is \"0\"; it must be"),
        (json!({ "token": "t", "chat_id": mock::TOKEN }), "`chat_id` is the token of a bot; it must be"),
        (json!({ "token": "t", "chat_id": 5, "endpoint": "telegram" }), "`endpoint`"),
        (json!({ "token": "t", "chat_id": "@ops", "buttons": true }), "with `buttons`, it must be the ID"),
        (json!({ "token": "t", "chat_id": 5, "allowed_users": [7] }), "needs `buttons = true`"),
        (json!({ "token": "t", "chat_id": 5, "buttons": true, "allowed_users": [] }), "`allowed_users` is empty"),
    ] {
        let error = config(settings).build_sink().expect_err("invalid").to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn the_body_of_an_error_decides_if_its_status_does_not_fit() {
    let in_200 = server::json(200, &json!({ "ok": false, "error_code": 400, "description": "NEW_ERROR" }));
    let outcome = TELEGRAM.outcome(in_200).await;
    assert!(matches!(&outcome, Outcome::Rejected(reason) if reason.to_string().contains("NEW_ERROR")), "{outcome:?}");
    let limited = error(400, "Bad Request: too Many Requests: retry after 8");
    assert_eq!(TELEGRAM.failure(limited).await.kind(), Throttled);
}

#[tokio::test]
async fn a_command_is_a_code_entity_and_is_never_cut() {
    let remedy = format!("👩 `grep @admin` or `rm /{}`", "x".repeat(5_000));
    let issue = IssueEvent { remedy: remedy.into(), ..sample::issue() };
    let body = TELEGRAM.bodies(TelegramConfig::default(), [issue]).await.remove(0);
    let (before, _) = body["text"].as_str().expect("a text").split_once("grep @admin or …").expect("the remedy");
    let code = json!({ "type": "code", "offset": before.encode_utf16().count(), "length": 11 });
    assert!(body["entities"].as_array().expect("entities").contains(&code), "{body}");
}

/// The mock checks the number of entities.
#[tokio::test]
async fn many_commands_fit_into_a_message() {
    let issue = IssueEvent { remedy: "`a` @b ".repeat(5_000).into(), ..sample::issue() };
    assert_eq!(TELEGRAM.bodies(TelegramConfig::default(), [issue]).await.len(), 1);
}
