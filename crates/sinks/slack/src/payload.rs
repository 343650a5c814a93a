//! The texts and the layout of messages.

use chrono::{DateTime, Utc};
use serde_json::{Map, Value, json};
use tidegate_chat::{Format, Message, Part, escape_html};
use tidegate_event::{Event, IssueEvent, Link, Origin, text};
use uuid::Uuid;

const MAYBE_DUPLICATE: &str = "This may be a duplicate: Slack did not confirm an earlier message.";
/// The namespace of the search IDs of notifications with long IDs. It must never change.
const SEARCH_ID: Uuid = Uuid::from_u128(0x6b1e_83d7_0c54_5f29_9a46_e27d_31b8_c05f);

/// Slack accepts 3,000 characters in a section, 2,000 in each of its fields, about 13,200 in all blocks of a message, and
/// 4,000 in the text of an edit. The limits of the parts stay below these, and leave room for links and buttons.
const BLOCKS: Format = Format::new(13_000 - BLOCKS_LINKS)
    .with_escape(escape_html)
    .with_code(escape_html)
    .with_title(500)
    .with_text(2_500)
    .with_field(600)
    .with_list(1_500);
const PLAIN: Format = Format::new(4_000 - PLAIN_LINKS)
    .with_escape(escape_html)
    .with_code(escape_html)
    .with_title(400)
    .with_text(PLAIN_TEXT)
    .with_field(300)
    .with_list(600);
const PLAIN_TEXT: usize = 900;
/// The room for all links with their markup. The footer has at most 3,000 characters.
const BLOCKS_LINKS: usize = 2_400;
const PLAIN_LINKS: usize = 500;

/// The layout of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// Blocks next to a coloured bar. Phones show the plain text in their notifications.
    Blocks,
    /// Plain text only, for when Slack rejects the blocks.
    Plain,
}

impl Layout {
    fn message(self, event: &Event) -> Option<Message> {
        Message::new(event, if self == Self::Blocks { &BLOCKS } else { &PLAIN })
    }
}

/// The metadata by which a message is found again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tag {
    pub(crate) event_type: &'static str,
    pub(crate) id: String,
    /// The earliest time the message can have been posted.
    pub(crate) since: DateTime<Utc>,
}

impl Tag {
    /// Returns `None` for kinds of events that the sink does not support.
    pub(crate) fn of(event: &Event) -> Option<Self> {
        match event {
            Event::Issue(issue) => {
                let id = issue.episode.to_string();
                // An alert may have begun long before it was received.
                let received_at = issue.episode.opened_at().filter(|_| issue.key.origin() == Origin::Alert);
                Some(Self { event_type: "tidegate_issue", id, since: received_at.unwrap_or(issue.opened_at) })
            }
            Event::Notification(notification) => {
                let id = &notification.id;
                let short = id.len() <= 255 && !id.contains(char::is_control);
                let id = if short { id.clone() } else { Uuid::new_v5(&SEARCH_ID, id.as_bytes()).to_string() };
                Some(Self { event_type: "tidegate_notification", id, since: notification.at })
            }
            Event::Log(_) | Event::Metric(_) => None,
        }
    }

    fn metadata(&self) -> Value {
        json!({ "event_type": self.event_type, "event_payload": { "id": self.id } })
    }
}

/// Returns the body of a new message about `event`, without its channel. With `maybe_duplicate`, the message is marked as a
/// possible duplicate.
pub(crate) fn message(event: &Event, layout: Layout, maybe_duplicate: bool) -> Option<Map<String, Value>> {
    let message = layout.message(event)?.with_notice(event);
    Some(body(event, &message, layout, maybe_duplicate))
}

/// Returns the body of an edit. The reason to notify belongs into the reply.
pub(crate) fn edited_message(event: &Event, layout: Layout) -> Option<Map<String, Value>> {
    Some(body(event, &layout.message(event)?, layout, false))
}

/// Returns the body of the last edit or message in a channel whose issue continues in another one.
pub(crate) fn moved_message(event: &Event, channel: &str) -> Map<String, Value> {
    let title = Layout::Plain.message(event).map(|message| message.title).unwrap_or_default();
    let text = format!("Moved to {}: {title}", text::line_escaped(channel, PLAIN_TEXT, escape_html));
    Map::from_iter([("text".into(), text.into()), ("blocks".into(), json!([])), ("attachments".into(), json!([]))])
}

/// Returns the end of "Moved to" if the router moves an alert. The members of a group can go to several channels, and those of a
/// digest can stay in this one.
pub(crate) fn new_location(event: &Event) -> &'static str {
    let is_digest = matches!(event, Event::Issue(issue) if issue.key.is_digest());
    if is_digest { "other alerts" } else { "other recipients" }
}

pub(crate) fn is_moved(event: &Event) -> bool {
    matches!(event, Event::Issue(issue) if issue.is_moved())
}

/// A body always has all fields, because an edit leaves missing ones unchanged.
fn body(event: &Event, message: &Message, layout: Layout, maybe_duplicate: bool) -> Map<String, Value> {
    let (text, blocks, attachments) = match layout {
        Layout::Blocks => blocks(message, maybe_duplicate),
        Layout::Plain => (plain(message, maybe_duplicate), json!([]), json!([])),
    };
    let mut body = Map::new();
    body.insert("text".to_owned(), text.into());
    body.insert("blocks".to_owned(), blocks);
    body.insert("attachments".to_owned(), attachments);
    if let Some(tag) = Tag::of(event) {
        body.insert("metadata".to_owned(), tag.metadata());
    }
    body
}

/// Returns the text of a reply to the message of an issue. The cause shows what has changed if the summary is the same.
pub(crate) fn reply_text(event: &Event, maybe_duplicate: bool) -> String {
    let (Event::Issue(issue), Some(message)) = (event, Layout::Plain.message(event)) else { return String::new() };
    let mut lines =
        vec![message.with_notice(event).headline(), text::cut_escaped(&issue.cause, PLAIN_TEXT, escape_html)];
    if issue.stale && !issue.is_closed() {
        lines.push(IssueEvent::STALE_NOTE.to_owned());
    }
    if let Some(acknowledgement) = issue.acknowledgement().filter(|_| !issue.is_closed()) {
        lines.push(text::line_escaped(&acknowledgement.to_string(), PLAIN_TEXT, escape_html));
    }
    let page = issue.links().into_iter().find(|link| Some(&*link.url) == issue.url());
    lines.extend(page.as_ref().map(link));
    lines.retain(|line| !line.is_empty());
    if maybe_duplicate {
        lines.push(MAYBE_DUPLICATE.to_owned());
    }
    lines.join("\n")
}

/// Returns the text for phones, the headline, and the blocks next to the coloured bar.
fn blocks(message: &Message, maybe_duplicate: bool) -> (String, Value, Value) {
    let text = message.headline();
    let headline = json!([section(&format!("*{}* · {}", message.status, message.title))]);
    let titled = |part: &Part| format!("*{}*\n{}", part.title, part.text);
    let mut details: Vec<Value> = Vec::new();
    if maybe_duplicate {
        details.push(section(&format!("_{MAYBE_DUPLICATE}_")));
    }
    if !message.fields.is_empty() {
        let fields: Vec<Value> = message.fields.iter().map(|part| mrkdwn(&titled(part))).collect();
        details.push(json!({ "type": "section", "fields": fields }));
    }
    details.extend(message.texts.iter().map(|part| section(&titled(part))));
    details.push(json!({ "type": "context", "elements": [mrkdwn(&footer(message, BLOCKS_LINKS))] }));
    let attachment = json!({ "color": format!("#{:06x}", message.color), "fallback": text, "blocks": details });
    (text, headline, json!([attachment]))
}

/// Returns the whole message as plain text.
fn plain(message: &Message, maybe_duplicate: bool) -> String {
    let mut lines = vec![format!("*{}*: {}", message.status, message.title)];
    if maybe_duplicate {
        lines.push(MAYBE_DUPLICATE.to_owned());
    }
    lines.extend(message.fields.iter().chain(&message.texts).map(Part::plain_text));
    lines.push(footer(message, PLAIN_LINKS));
    lines.join("\n")
}

/// Returns the command for the guide, the links that fit into `room`, and the footer.
fn footer(message: &Message, mut room: usize) -> String {
    let guide = message.guide_command.iter().map(|command| format!("Guide: `{command}` · "));
    let mut footer: String = guide.collect();
    for link in message.links.iter().map(|one| format!("{} · ", link(one))) {
        if let Some(left) = room.checked_sub(link.len()) {
            room = left;
            footer.push_str(&link);
        }
    }
    footer + &message.footer
}

fn link(link: &Link) -> String {
    format!("<{}|{}>", link.url.replace('&', "&amp;"), link.title)
}

fn section(text: &str) -> Value {
    json!({ "type": "section", "text": mrkdwn(text) })
}

/// Formats `text` as `mrkdwn`. With `verbatim`, Slack does not convert addresses, names and channels to links.
fn mrkdwn(text: &str) -> Value {
    json!({ "type": "mrkdwn", "text": text, "verbatim": true })
}

#[cfg(test)]
mod tests;
