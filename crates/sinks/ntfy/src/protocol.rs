//! The requests and responses of ntfy: <https://docs.ntfy.sh/publish/#publish-as-json>.

use std::fmt;
use std::time::Duration;

use http::StatusCode;
use serde_json::{Value, json};
use tidegate_chat::{Access, Call, Chat, Format, Message, Reply};
use tidegate_event::Severity;
use tidegate_sink::{Rate, SinkErrorKind};

/// The error code for a priority above 5.
const INVALID_PRIORITY: u64 = 40_007;
const CHECK_URL: &str = "set `url` to the address of the ntfy server, without the topic";

/// The protocol of ntfy.
#[derive(Clone)]
pub struct Ntfy {
    pub(crate) topic: String,
}

impl Chat for Ntfy {
    const NAME: &'static str = "ntfy";
    /// A longer message becomes an attachment. The request, with its escapes and three links, holds 8,192 bytes.
    const FORMAT: Format = Format::new(2_500).with_bytes(4_095).with_link(500).with_code(|_| None);
    const NEEDS_BODY: bool = false;

    fn post(&self, access: &Access<'_>, message: &Message) -> Call {
        let priority = match message.severity {
            _ if message.is_resolved || message.is_quiet => 2,
            Severity::Info => 2,
            Severity::Warning => 3,
            Severity::Error => 4,
            Severity::Critical => 5,
        };
        let actions =
            message.links.iter().map(|link| json!({ "action": "view", "label": link.title, "url": link.url }));
        let body = json!({
            "topic": self.topic,
            // The apps replace the notification that has the same ID.
            "sequence_id": message.thread,
            "title": format!("{} {}", message.symbol(), message.headline()),
            "message": message.details(),
            "priority": priority,
            "actions": actions.collect::<Value>(),
        });
        call(access, &body)
    }

    /// The server checks the permission to publish before it rejects the priority.
    fn probe(&self, access: &Access<'_>) -> Option<Call> {
        Some(call(access, &json!({ "topic": self.topic, "priority": 9 })))
    }

    fn read(&self, status: StatusCode, body: &Value) -> Reply {
        let advice = match body["code"].as_u64() {
            Some(40_009 | 40_010) => "choose another `topic`",
            Some(40_301) => "set `token` to the token of a user who may publish to `topic`",
            Some(40_401) => CHECK_URL,
            Some(42_908) => "the daily quota is used up; wait for the next day, or use an account with a higher quota",
            Some(42_909) => "too many logins from this address have failed; check `token`",
            _ if status.is_success() && !body["id"].is_string() => return Reply::Failed(SinkErrorKind::Unconfirmed),
            _ => return Reply::of(status),
        };
        Reply::Misconfigured(advice.to_owned())
    }

    fn read_probe(&self, status: StatusCode, body: &Value) -> Reply {
        match body["code"].as_u64() {
            Some(INVALID_PRIORITY) => Reply::Accepted(None),
            _ if status.is_success() => Reply::Misconfigured(CHECK_URL.to_owned()),
            _ => self.read(status, body),
        }
    }

    /// By default, a server accepts 60 requests at once and then one every 5 s.
    fn rate(&self) -> Rate {
        Rate::new(20, Duration::from_secs(100))
    }
}

/// The final slash makes an address with a topic fail. Without it, the server would publish the JSON as text.
fn call(access: &Access<'_>, body: &Value) -> Call {
    let call = Call::post(access.url, "/").with_json(body);
    match access.token {
        Some(token) => call.with_bearer(token),
        None => call,
    }
}

impl fmt::Debug for Ntfy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ntfy").finish_non_exhaustive()
    }
}
