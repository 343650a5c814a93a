//! The requests and responses of Discord's webhooks: <https://discord.com/developers/docs/resources/webhook>.

use std::time::Duration;

use http::header::USER_AGENT;
use http::{Method, StatusCode};
use serde_json::{Value, json};
use tidegate_chat::{Access, Call, Chat, Format, Message, Reply, escape_markdown};
use tidegate_sink::Rate;

/// Discord documents the form `DiscordBot (url, version)`, and its proxy may refuse others. tidegate has no URL, and
/// webhooks accept a name in its place: <https://github.com/discord/discord-api-docs/issues/4908>.
const CLIENT: &str = concat!("DiscordBot (tidegate, ", env!("CARGO_PKG_VERSION"), ")");
const SUPPRESS_NOTIFICATIONS: u32 = 1 << 12;

/// Discord's protocol.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Discord;

impl Chat for Discord {
    const NAME: &'static str = "Discord";
    /// An embed holds 6,000 characters, including three links, and its description 4,096. Discord shows code
    /// literally, so it is not escaped.
    const FORMAT: Format = Format::new(4_096).with_link(600).with_escape(escape_markdown).with_code(|_| None);
    const EDITS: bool = true;
    const CHANNEL_PARAMETER: Option<&'static str> = Some("thread_id");
    const NEEDS_BODY: bool = false;

    fn post(&self, access: &Access<'_>, message: &Message) -> Call {
        let mut body = body(message);
        if message.is_quiet {
            body["flags"] = SUPPRESS_NOTIFICATIONS.into();
        }
        // Without `wait`, Discord returns no ID, and 204 even if it saves nothing.
        call(Method::POST, access, "", "wait=true").with_json(&body)
    }

    fn edit(&self, access: &Access<'_>, id: &str, message: &Message) -> Call {
        call(Method::PATCH, access, &format!("/messages/{id}"), "").with_json(&body(message))
    }

    fn probe(&self, access: &Access<'_>) -> Option<Call> {
        Some(call(Method::GET, access, "", ""))
    }

    fn read(&self, status: StatusCode, body: &Value) -> Reply {
        let wait = body["retry_after"].as_f64().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        match body["code"].as_u64() {
            _ if status.is_success() => Reply::Accepted(body["id"].as_str().map(str::to_owned)),
            // Messages older than an hour have their own rate limit.
            Some(30_046) if wait.is_some() || status == StatusCode::TOO_MANY_REQUESTS => Reply::EditsThrottled(wait),
            // The message is unknown, edited too often, or in an archived thread.
            Some(10_008 | 30_046 | 50_083) => Reply::NotEditable,
            _ if status == StatusCode::TOO_MANY_REQUESTS => Reply::Throttled(wait),
            // The channel, the webhook or its token is unknown.
            Some(10_003 | 10_015 | 50_027) => Reply::Misconfigured("copy the URL into `webhook_url` again".to_owned()),
            Some(220_001) => Reply::Misconfigured("a forum needs `?thread_id=…` in `webhook_url`".to_owned()),
            _ => Reply::of(status),
        }
    }

    /// A webhook accepts five requests in 2 s, and a channel 30 a minute.
    fn rate(&self) -> Rate {
        Rate::new(4, Duration::from_secs(10))
    }
}

/// Creates a request to `path` below the webhook. It keeps the query of the address.
fn call(method: Method, access: &Access<'_>, path: &str, query: &str) -> Call {
    let (webhook, own_query) = access.url.split_once('?').unwrap_or((access.url, ""));
    // Discord shows addresses without a version. Their default version counts `retry_after` in milliseconds.
    let webhook = webhook.trim_end_matches('/').replacen("/api/webhooks/", "/api/v10/webhooks/", 1);
    let queries: Vec<&str> = [own_query, query].into_iter().filter(|query| !query.is_empty()).collect();
    let address = format!("{webhook}{path}?{}", queries.join("&"));
    Call::new(method, address.trim_end_matches('?'), "").with_header(USER_AGENT, CLIENT)
}

fn body(message: &Message) -> Value {
    let texts: Vec<String> = message.texts.iter().map(|part| format!("**{}**\n{}", part.title, part.text)).collect();
    let field = |name: &str, value: &str| json!({ "name": name, "value": value, "inline": true });
    let mut fields: Vec<Value> = message.fields.iter().map(|part| field(part.title, &part.text)).collect();
    fields.extend(message.guide_command.iter().map(|command| field("Guide", command)));
    // The angle brackets allow parentheses in the address.
    fields.extend(message.links.iter().map(|link| field(link.title, &format!("[Open](<{}>)", link.url))));
    json!({
        // Phones show only this text in their notifications.
        "content": format!("**{}** · {}", message.status, message.title),
        "embeds": [{
            "color": message.color,
            "description": texts.join("\n"),
            "fields": fields,
            "footer": { "text": message.footer },
        }],
        // An edit needs this too, or it mentions those whom the text names.
        "allowed_mentions": { "parse": [] },
    })
}
