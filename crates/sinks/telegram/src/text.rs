//! The text of a message. Its formatting is a list of entities, so the text needs no escaping.

use http::Uri;
use serde_json::{Value, json};
use tidegate_chat::Message;

/// Plain text with the ranges that are bold, code or a link.
#[derive(Default)]
pub(crate) struct Text {
    pub(crate) content: String,
    pub(crate) entities: Vec<Value>,
}

impl Text {
    pub(crate) fn of(message: &Message) -> Self {
        let mut text = Self { content: format!("{} ", message.symbol()), entities: Vec::new() };
        text.add(&message.headline(), Some("bold"));
        text.content.push('\n');
        for part in message.fields.iter().chain(&message.texts) {
            text.add_title(part.title, if part.text.contains('\n') { '\n' } else { ' ' });
            for span in part.spans() {
                text.add(span.text, span.is_code.then_some("code"));
            }
        }
        if let Some(command) = &message.guide_command {
            text.add_title("Guide", ' ');
            text.add(command, Some("code"));
        }
        for link in &message.links {
            if is_linkable(&link.url) {
                text.content.push('\n');
                text.add_entity(link.title, json!({ "type": "text_link", "url": link.url }));
            } else {
                text.add_title(link.title, ' ');
                text.add(&link.url, Some("code"));
            }
        }
        text.content.push_str("\n\n");
        text.add(&message.footer, Some("italic"));
        text
    }

    fn add_title(&mut self, title: &str, separator: char) {
        self.content.push('\n');
        self.add(&format!("{title}:"), Some("bold"));
        self.content.push(separator);
    }

    fn add(&mut self, text: &str, style: Option<&str>) {
        // Telegram turns `@name` into a mention everywhere except in code.
        match if text.contains('@') { Some("code") } else { style } {
            Some(style) => self.add_entity(text, json!({ "type": style })),
            None => self.content.push_str(text),
        }
    }

    fn add_entity(&mut self, text: &str, mut entity: Value) {
        entity["offset"] = self.content.encode_utf16().count().into();
        entity["length"] = text.encode_utf16().count().into();
        self.entities.push(entity);
        self.content.push_str(text);
    }
}

/// Telegram rejects the whole message if the host of a link has no dot, as in `http://prometheus:9090`.
fn is_linkable(url: &str) -> bool {
    url.parse::<Uri>().is_ok_and(|url| url.host().is_some_and(|host| host.contains('.')))
}
