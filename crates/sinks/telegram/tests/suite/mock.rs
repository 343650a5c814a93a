//! Telegram's Bot API with its limits: <https://core.telegram.org/bots/api>.

use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use tidegate_testkit::acceptance::Channel;
use tidegate_testkit::server::{self, Server};

pub(crate) const TOKEN: &str = "123456789:s3cret-t0ken-of-the-telegram-bot";
pub(crate) const CHAT: i64 = -1_001_234_567_890;

pub(crate) fn channel() -> Channel {
    Channel::new(respond)
}

pub(crate) fn error(status: u16, description: &str) -> Response<Bytes> {
    server::json(status, &json!({ "ok": false, "error_code": status, "description": description }))
}

fn respond(channel: &Channel, request: &Request<Bytes>) -> Response<Bytes> {
    let method = request.uri().path().strip_prefix(&format!("/bot{TOKEN}/"));
    let Some(method) = method.filter(|_| !channel.is_revoked()) else { return error(401, "Unauthorized") };
    let body: Value = serde_json::from_slice(request.body()).expect("JSON");
    if body["chat_id"] != CHAT {
        return error(400, "Bad Request: chat not found");
    }
    let result = match method {
        "getChat" => json!({ "id": CHAT }),
        "sendMessage" => json!({ "message_id": channel.post(read(channel, &body)) }),
        "editMessageText" if channel.edit(number(&body["message_id"]), read(channel, &body)) => json!({}),
        "editMessageText" => return error(400, "Bad Request: message to edit not found"),
        _ => return error(404, "Not Found"),
    };
    server::json(200, &json!({ "ok": true, "result": result }))
}

/// Checks the limits of a message, and returns its text.
fn read<'a>(channel: &Channel, body: &'a Value) -> &'a str {
    channel.check(body["parse_mode"].is_null(), "the text has no markup");
    let text = body["text"].as_str().expect("a text");
    let length = channel.check_length("the text", text, 4_096);
    let rows = body["reply_markup"]["inline_keyboard"].as_array().into_iter().flatten();
    for button in rows.flat_map(|row| row.as_array().expect("a row")) {
        let data = button["callback_data"].as_str().expect("data");
        channel.check((1..=64).contains(&data.len()), "the data of a button has 1 to 64 bytes");
    }
    let entities = body["entities"].as_array().expect("entities");
    channel.check(entities.len() <= 100, "a message has at most 100 entities");
    let range = |entity: &Value| number(&entity["offset"])..number(&entity["offset"]) + number(&entity["length"]);
    for entity in entities {
        channel.check(!range(entity).is_empty() && range(entity).end <= length, "an entity is within the text");
        let host = entity["url"].as_str().and_then(|url| url.split('/').nth(2));
        channel.check(host.is_none_or(|host| host.contains('.')), "the host of a link has a dot");
    }
    for (offset, _) in text.encode_utf16().enumerate().filter(|(_, unit)| *unit == u16::from(b'@')) {
        let is_code = entities.iter().any(|entity| entity["type"] == "code" && range(entity).contains(&offset));
        channel.check(is_code, "`@` is in code, where it mentions nobody");
    }
    text
}

fn number(value: &Value) -> usize {
    serde_json::from_value(value.clone()).expect("a number")
}

/// The methods for clicks. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Bot(Arc<Mutex<BotState>>);

#[derive(Default)]
pub(crate) struct BotState {
    /// The updates that no offset has confirmed.
    pub(crate) updates: Vec<Value>,
    pub(crate) answers: Vec<Value>,
    pub(crate) webhook: &'static str,
}

impl Bot {
    pub(crate) fn state(&self) -> MutexGuard<'_, BotState> {
        self.0.lock().expect("no panic")
    }

    pub(crate) async fn serve(&self) -> Server {
        let bot = self.clone();
        Server::start(move |request| bot.respond(request)).await
    }

    /// A poll without updates ends as if a second poller had started.
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let mut state = self.state();
        let body: Value = serde_json::from_slice(request.body()).expect("JSON");
        let result = match request.uri().path().strip_prefix(&format!("/bot{TOKEN}/")) {
            Some("getUpdates") => {
                state.updates.retain(|update| update["update_id"].as_i64() >= body["offset"].as_i64());
                if state.updates.is_empty() {
                    return error(409, "Conflict: terminated by other getUpdates request");
                }
                state.updates.iter().take(number(&body["limit"])).cloned().collect()
            }
            Some("answerCallbackQuery") if body["text"].as_str().expect("a text").chars().count() > 200 => {
                return error(400, "Bad Request: MESSAGE_TOO_LONG");
            }
            Some("answerCallbackQuery") => {
                state.answers.push(body);
                json!(true)
            }
            Some("getWebhookInfo") => json!({ "url": state.webhook }),
            _ => return error(404, "Not Found"),
        };
        server::json(200, &json!({ "ok": true, "result": result }))
    }
}
