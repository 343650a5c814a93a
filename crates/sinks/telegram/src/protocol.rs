//! The requests and responses of Telegram's Bot API: <https://core.telegram.org/bots/api>.

use std::time::Duration;

use http::StatusCode;
use serde_json::{Value, json};
use tidegate_chat::{Access, Call, Chat, Format, Message, Reply};
use tidegate_sink::{Rate, SinkErrorKind};

use crate::buttons;
use crate::text::Text;

/// Telegram's protocol.
#[derive(Debug, Clone)]
pub struct Telegram {
    pub(crate) chat_id: Value,
    pub(crate) thread_id: Option<u32>,
    pub(crate) is_silent: bool,
    pub(crate) has_buttons: bool,
}

impl Chat for Telegram {
    const NAME: &'static str = "Telegram";
    /// A message holds 4,096 characters, including the addresses of up to three links.
    const FORMAT: Format = Format::new(2_500).with_link(500).with_code(|_| None);
    const EDITS: bool = true;
    const NEEDS_BODY: bool = false;

    fn post(&self, access: &Access<'_>, message: &Message) -> Call {
        let mut body = self.body(message);
        body["disable_notification"] = (self.is_silent || message.is_quiet).into();
        if let Some(thread_id) = self.thread_id {
            body["message_thread_id"] = thread_id.into();
        }
        call(access, "sendMessage", &body)
    }

    fn edit(&self, access: &Access<'_>, id: &str, message: &Message) -> Call {
        let mut body = self.body(message);
        body["message_id"] = id.parse::<i64>().unwrap_or_default().into();
        call(access, "editMessageText", &body)
    }

    fn probe(&self, access: &Access<'_>) -> Option<Call> {
        Some(call(access, "getChat", &json!({ "chat_id": self.chat_id })))
    }

    fn read(&self, status: StatusCode, body: &Value) -> Reply {
        read(status, body)
    }

    /// A group accepts 20 messages or edits a minute.
    fn rate(&self) -> Rate {
        Rate::new(3, Duration::from_secs(12))
    }
}

impl Telegram {
    fn body(&self, message: &Message) -> Value {
        let text = Text::of(message);
        let mut body = json!({
            "chat_id": self.chat_id,
            "text": text.content,
            "entities": text.entities,
            "link_preview_options": { "is_disabled": true },
        });
        if self.has_buttons {
            body["reply_markup"] = buttons::keyboard(message, self.thread_id);
        }
        body
    }
}

const MEMBERSHIP: &str = "add the bot to the chat and allow it to post; in a private chat, send it /start";

/// Returns the text that identifies a chat and its topic in the name of the destination.
pub(crate) fn channel(chat_id: &Value, thread_id: Option<u64>) -> String {
    format!("{chat_id} {}", thread_id.unwrap_or_default())
}

/// Returns the meaning of a response.
pub(crate) fn read(status: StatusCode, body: &Value) -> Reply {
    let parameters = &body["parameters"];
    if let Some(id) = parameters["migrate_to_chat_id"].as_i64() {
        return Reply::Misconfigured(format!("the group has a new ID; set `chat_id` to {id}"));
    }
    let description = body["description"].as_str().unwrap_or_default();
    match status.as_u16() {
        // A gateway may pass an error on with the status 200.
        200..=299 if body["ok"] == false => read_bad_request(description),
        200..=299 if body["ok"] != true => Reply::Failed(SinkErrorKind::Unconfirmed),
        200..=299 => Reply::Accepted(body["result"]["message_id"].as_i64().map(|id| id.to_string())),
        400 => read_bad_request(description),
        403 if body["ok"] == false => Reply::Misconfigured(MEMBERSHIP.to_owned()),
        // The token is a part of the path.
        404 => Reply::Misconfigured("check `token`, and `endpoint` if it is set".to_owned()),
        429 => Reply::Throttled(parameters["retry_after"].as_u64().map(Duration::from_secs)),
        _ => Reply::of(status),
    }
}

/// Returns the meaning of the status 400. Only its description distinguishes the errors.
fn read_bad_request(description: &str) -> Reply {
    let description = description.to_lowercase();
    let has = |phrases: &[&str]| phrases.iter().any(|phrase| description.contains(phrase));
    if has(&["message is not modified"]) {
        Reply::Accepted(None)
    } else if has(&["message to edit not found", "message can't be edited", "message_id_invalid"]) {
        Reply::NotEditable
    } else if has(&["too many requests"]) {
        Reply::Throttled(None)
    } else if has(&["chat not found", "peer_id_invalid", "chat was deactivated"]) {
        Reply::Misconfigured("check `chat_id`, and that the bot is a member of the chat".to_owned())
    } else if has(&["thread not found", "topic_closed", "topic_deleted"]) {
        Reply::Misconfigured("set `thread_id` to an open topic of the group".to_owned())
    } else if has(&[" rights", "chat_write_forbidden", "chat_restricted"]) {
        Reply::Misconfigured(MEMBERSHIP.to_owned())
    } else {
        Reply::Rejected
    }
}

fn call(access: &Access<'_>, method: &str, body: &Value) -> Call {
    Call::post(access.url, &format!("/bot{}/{method}", access.token.unwrap_or_default())).with_json(body)
}
