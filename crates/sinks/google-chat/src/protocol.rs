//! The requests and responses of Google Chat's webhooks:
//! <https://developers.google.com/workspace/chat/quickstart/webhooks>.

use std::time::Duration;

use http::StatusCode;
use serde_json::{Value, json};
use tidegate_chat::{Access, Call, Chat, Format, Message, Part, Reply, escape_html};
use tidegate_sink::{Rate, SinkErrorKind};

/// Without this parameter, Google Chat ignores the key of the thread.
const REPLY_OPTION: &str = "messageReplyOption=";

/// Google Chat's protocol.
#[derive(Debug, Clone, Copy)]
pub struct GoogleChat {
    pub(crate) has_threads: bool,
}

impl Chat for GoogleChat {
    const NAME: &'static str = "Google Chat";
    /// A message holds 32,000 bytes, and an escaped character takes up to five. The text and the card are escaped in
    /// different ways, so the format escapes nothing.
    const FORMAT: Format = Format::new(4_096).with_code(|_| None);
    const NEEDS_BODY: bool = false;

    fn post(&self, access: &Access<'_>, message: &Message) -> Call {
        // `<users/all>` would be a mention and `<url|label>` a link. The text has no escape for them.
        let headline = message.headline().replace('<', "‹").replace('>', "›");
        let mut body = json!({
            "text": format!("{} {headline}", message.symbol()),
            "cardsV2": [{ "cardId": "details", "card": { "sections": [{ "widgets": widgets(message) }] } }],
        });
        let mut url = access.url.to_owned();
        if self.has_threads {
            body["thread"] = json!({ "threadKey": message.thread });
            if !url.contains(REPLY_OPTION) {
                let separator = if url.contains('?') { '&' } else { '?' };
                url = format!("{url}{separator}{REPLY_OPTION}REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD");
            }
        }
        Call::post(&url, "").with_json(&body)
    }

    /// Google Chat rejects an empty message.
    fn probe(&self, access: &Access<'_>) -> Option<Call> {
        Some(Call::post(access.url, "").with_json(&json!({})))
    }

    fn read(&self, status: StatusCode, body: &Value) -> Reply {
        let error = body["error"]["message"].as_str().unwrap_or_default().to_lowercase();
        match status.as_u16() {
            200..=299 if !body["name"].is_string() => Reply::Failed(SinkErrorKind::Unconfirmed),
            400 if ["api key", "token", "resource name"].iter().any(|part| error.contains(part)) => {
                Reply::Misconfigured("copy the whole URL of the webhook into `webhook_url`".to_owned())
            }
            _ => Reply::of(status),
        }
    }

    /// A space accepts one message a second from all its webhooks together.
    fn rate(&self) -> Rate {
        Rate::new(1, Duration::from_secs(2))
    }
}

fn widgets(message: &Message) -> Vec<Value> {
    let paragraph = |html: String| json!({ "textParagraph": { "text": html } });
    let titled = |title: &str, text: &str| {
        let separator = if text.contains("<br>") { "<br>" } else { " " };
        paragraph(format!("<b>{title}:</b>{separator}{text}"))
    };
    let parts = message.fields.iter().chain(&message.texts);
    let mut widgets: Vec<Value> = parts.map(|part| titled(part.title, &with_code(part))).collect();
    widgets.extend(message.guide_command.iter().map(|command| titled("Guide", &html(command))));
    if !message.links.is_empty() {
        let links = message.links.iter();
        let buttons = links.map(|link| json!({ "text": link.title, "onClick": { "openLink": { "url": link.url } } }));
        widgets.push(json!({ "buttonList": { "buttons": buttons.collect::<Value>() } }));
    }
    widgets.push(paragraph(format!("<i>{}</i>", html(&message.footer))));
    widgets
}

/// Escapes the text of a part, and formats its code.
fn with_code(part: &Part) -> String {
    let spans = part.spans().into_iter().map(|span| {
        let text = html(span.text);
        if span.is_code { format!("<code>{text}</code>") } else { text }
    });
    spans.collect()
}

fn html(text: &str) -> String {
    let mut html = String::with_capacity(text.len());
    for letter in text.chars() {
        match escape_html(letter) {
            Some(escaped) => html.push_str(escaped),
            None if letter == '\n' => html.push_str("<br>"),
            None => html.push(letter),
        }
    }
    html
}
