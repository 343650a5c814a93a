//! Builds the MIME message, with the headers that place it in a thread.

use chrono::{DateTime, Utc};
use lettre::message::header::{ContentTransferEncoding, ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, MultiPart, SinglePart};
use serde::{Deserialize, Serialize};
use tidegate_chat::{Format, Message};
use tidegate_sink::DeliveryId;

use crate::body;
use crate::fields::Custom;

/// Gmail clips HTML above about 100 kB.
pub(crate) const FORMAT: Format = Format::new(12_000).with_text(6_000).with_code(|_| None);

/// These headers stop automatic replies.
const AUTOMATIC: [(&str, &str); 2] = [("Auto-Submitted", "auto-generated"), ("X-Auto-Response-Suppress", "All")];

pub(crate) struct Composer {
    pub(crate) from: Mailbox,
    pub(crate) to: Vec<Mailbox>,
    pub(crate) headers: Vec<HeaderValue>,
}

/// The first message of a thread.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ThreadStart {
    pub(crate) delivery: DeliveryId,
}

impl Composer {
    pub(crate) fn compose(
        &self,
        message: &Message,
        custom: &Custom<'_>,
        delivery: DeliveryId,
        start: &ThreadStart,
        now: DateTime<Utc>,
    ) -> Result<Vec<u8>, lettre::error::Error> {
        let domain = self.from.email.domain();
        let id = |delivery: DeliveryId| format!("<{delivery}@{domain}>");
        // No message has this ID. It joins the thread even if the first message or its receipt is lost.
        let root = format!("<thread.{}@{domain}>", message.thread);
        let subject = subject(message, custom);
        let mut mail = lettre::Message::builder().from(self.from.clone()).date(now.into());
        mail = mail.message_id(Some(id(delivery)));
        mail = if start.delivery == delivery {
            mail.subject(subject).in_reply_to(root.clone()).references(root)
        } else {
            let first = id(start.delivery);
            // Mail filters match a configured subject, so it has no prefix.
            let prefix = if custom.subject.is_some() { "" } else { "Re: " };
            mail.subject(format!("{prefix}{subject}")).references(format!("{root} {first}")).in_reply_to(first)
        };
        for recipient in &self.to {
            mail = mail.to(recipient.clone());
        }
        for (name, value) in AUTOMATIC {
            mail = mail.raw_header(HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned()));
        }
        for header in &self.headers {
            mail = mail.raw_header(header.clone());
        }
        let plain = part(ContentType::TEXT_PLAIN, body::plain(message));
        let html = part(ContentType::TEXT_HTML, custom.html.map_or_else(|| body::html(message), str::to_owned));
        Ok(mail.multipart(MultiPart::alternative().singlepart(plain).singlepart(html))?.formatted())
    }
}

/// Returns the configured subject, or else the present status and title.
pub(crate) fn subject(message: &Message, custom: &Custom<'_>) -> String {
    let subject = custom.subject.clone().unwrap_or_else(|| format!("[{}] {}", message.status, message.title));
    // Mail programs would decode `=?…?=`.
    subject.replace("=?", "= ?")
}

/// Encodes a body as short lines of ASCII, which every server accepts.
fn part(content_type: ContentType, text: String) -> SinglePart {
    SinglePart::builder().header(content_type).header(ContentTransferEncoding::QuotedPrintable).body(text)
}
