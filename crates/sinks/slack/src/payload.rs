//! The texts and the layout of messages.

use chrono::{DateTime, Utc};
use serde_json::{Map, Value, json};
use tidegate_event::{Event, IssueEvent, Notification, Origin, Reading, Resource, Severity, figure, text};
use uuid::Uuid;

/// The colour of resolved issues.
const GREEN: &str = "#2eb886";
const MAYBE_DUPLICATE: &str = "This may be a duplicate: Slack did not confirm an earlier message.";
/// The namespace of the search IDs of notifications with long IDs. It must never change.
const SEARCH_ID: Uuid = Uuid::from_u128(0x6b1e_83d7_0c54_5f29_9a46_e27d_31b8_c05f);

/// The longest texts, in units of UTF-16 after escaping.
///
/// Slack accepts 3,000 in a section, 2,000 in each of its fields, about 13,200 in all blocks of a message, and 4,000 in the
/// text of an edit.
#[derive(Debug, Clone, Copy)]
struct Limits {
    summary: usize,
    long: usize,
    resource: usize,
    readings: usize,
    link: usize,
}

const BLOCKS: Limits = Limits { summary: 500, long: 2_500, resource: 600, readings: 1_500, link: 1_200 };
const PLAIN: Limits = Limits { summary: 400, long: 900, resource: 300, readings: 600, link: 200 };
/// The longest kind of event, name of a reading and the like.
const NAME: usize = 150;
const MAX_READINGS: usize = 12;

/// The layout of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// Blocks next to a coloured bar. Phones show the plain text in their notifications.
    Blocks,
    /// Plain text only, for when Slack rejects the blocks.
    Plain,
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
    let message = Message::of(event, layout)?.with_notice(event);
    Some(body(event, message, layout, maybe_duplicate))
}

/// Returns the body of an edit. The reason to notify belongs into the reply.
pub(crate) fn edited_message(event: &Event, layout: Layout) -> Option<Map<String, Value>> {
    Some(body(event, Message::of(event, layout)?, layout, false))
}

/// A body always has all fields, because an edit leaves missing ones unchanged.
fn body(event: &Event, message: Message, layout: Layout, maybe_duplicate: bool) -> Map<String, Value> {
    let (text, blocks, attachments) = match layout {
        Layout::Blocks => message.blocks(maybe_duplicate),
        Layout::Plain => (message.plain(maybe_duplicate), json!([]), json!([])),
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
    let Event::Issue(issue) = event else { return String::new() };
    let headline = Message::of_issue(issue, PLAIN).with_notice(event).headline();
    let mut lines = vec![headline, escape(&issue.cause, PLAIN.long), stale_note(issue).to_owned()];
    lines.retain(|line| !line.is_empty());
    if maybe_duplicate {
        lines.push(MAYBE_DUPLICATE.to_owned());
    }
    lines.join("\n")
}

/// The texts of a message, escaped and cut.
#[derive(Debug)]
struct Message {
    colour: &'static str,
    /// The severity, or `Resolved`.
    status: String,
    summary: String,
    /// Short texts, shown side by side, with their titles.
    fields: Vec<(&'static str, String)>,
    /// Longer texts with their titles.
    texts: Vec<(&'static str, String)>,
    footer: String,
}

impl Message {
    /// Returns `None` for kinds of events that the sink does not support.
    fn of(event: &Event, layout: Layout) -> Option<Self> {
        let limits = if layout == Layout::Blocks { BLOCKS } else { PLAIN };
        match event {
            Event::Issue(issue) => Some(Self::of_issue(issue, limits)),
            Event::Notification(notification) => Some(Self::of_notification(notification, limits)),
            Event::Log(_) | Event::Metric(_) => None,
        }
    }

    fn of_issue(issue: &IssueEvent, limits: Limits) -> Self {
        let closed = issue.is_closed();
        let kind = line(issue.key.kind(), NAME);
        let summary = line(&issue.summary, limits.summary);
        let lifetime = if closed {
            let duration = figure::span(issue.at - issue.opened_at);
            ("Duration", format!("{duration}, from {}", figure::time(issue.opened_at)))
        } else {
            ("Since", figure::since(issue.opened_at, issue.at))
        };
        let severity = if closed { format!("was {}", issue.severity) } else { issue.severity.to_string() };
        let changed = format!("{} {}", if closed { "resolved" } else { "updated" }, figure::time(issue.at));
        let links =
            issue.links().into_iter().map(|link| format!("<{}|{}> · ", link.url.replace('&', "&amp;"), link.title));
        let links: String = links.filter(|link| link.len() <= limits.link).collect();
        let guide = issue.guide_command().map(|command| format!("Guide: `{}` · ", line(&command, NAME)));
        let guide = guide.unwrap_or_default();
        let (sequence, episode) = (issue.sequence, issue.episode);
        Self {
            colour: if closed { GREEN } else { colour(issue.severity) },
            status: if closed { "Resolved" } else { title(issue.severity) }.to_owned(),
            fields: present([("Where", resource(issue.key.resource(), limits.resource)), lifetime]),
            texts: present([
                ("Cause", escape(&issue.cause, limits.long)),
                ("No recent data", stale_note(issue).to_owned()),
                ("What to do", if closed { String::new() } else { escape(&issue.remedy, limits.long) }),
                ("Measured", readings(issue, limits.readings)),
            ]),
            footer: format!("{guide}{links}{kind} · {severity} · {changed} · event {sequence} · episode {episode}"),
            summary: if summary.is_empty() { kind } else { summary },
        }
    }

    fn of_notification(notification: &Notification, limits: Limits) -> Self {
        let kind = line(&notification.kind, NAME);
        let summary = line(&notification.message, limits.summary);
        // The summary holds a short message completely.
        let is_complete = !summary.ends_with('…') && !notification.message.trim().contains('\n');
        let message = if is_complete { String::new() } else { escape(&notification.message, limits.long) };
        let revision = match notification.revision {
            0 => String::new(),
            revision => format!(" · revision {revision}"),
        };
        Self {
            colour: colour(notification.severity),
            status: title(notification.severity).to_owned(),
            fields: present([
                ("Where", resource(&notification.resource, limits.resource)),
                ("When", figure::time(notification.at)),
            ]),
            texts: present([("Message", message)]),
            footer: format!("{kind} · {}{revision}", notification.severity).trim_start_matches(" · ").to_owned(),
            summary: match (summary.is_empty(), kind.is_empty()) {
                (false, _) => summary,
                (true, false) => kind,
                (true, true) => "notification without a message".to_owned(),
            },
        }
    }

    /// Puts the reason to notify before the severity.
    fn with_notice(mut self, event: &Event) -> Self {
        if let Event::Issue(issue) = event
            && let Some(notice) = issue.notice()
        {
            self.status = format!("{} · {}", notice.title(), self.status);
        }
        self
    }

    fn headline(&self) -> String {
        format!("{}: {}", self.status, self.summary)
    }

    /// Returns the text for phones, the headline, and the blocks next to the coloured bar.
    fn blocks(self, maybe_duplicate: bool) -> (String, Value, Value) {
        let text = self.headline();
        let headline = json!([section(&format!("*{}* · {}", self.status, self.summary))]);
        let mut details: Vec<Value> = Vec::new();
        if maybe_duplicate {
            details.push(section(&format!("_{MAYBE_DUPLICATE}_")));
        }
        if !self.fields.is_empty() {
            let fields = self.fields.iter().map(|(title, text)| mrkdwn(&format!("*{title}*\n{text}")));
            details.push(json!({ "type": "section", "fields": fields.collect::<Vec<_>>() }));
        }
        details.extend(self.texts.iter().map(|(title, text)| section(&format!("*{title}*\n{text}"))));
        details.push(json!({ "type": "context", "elements": [mrkdwn(&self.footer)] }));
        let attachment = json!({ "color": self.colour, "fallback": text, "blocks": details });
        (text, headline, json!([attachment]))
    }

    /// Returns the whole message as plain text.
    fn plain(self, maybe_duplicate: bool) -> String {
        let mut lines = vec![format!("*{}*: {}", self.status, self.summary)];
        if maybe_duplicate {
            lines.push(MAYBE_DUPLICATE.to_owned());
        }
        let separator = |text: &str| if text.contains('\n') { '\n' } else { ' ' };
        let parts = self.fields.iter().chain(&self.texts);
        lines.extend(parts.map(|(title, text)| format!("{title}:{}{text}", separator(text))));
        lines.push(self.footer);
        lines.join("\n")
    }
}

fn stale_note(issue: &IssueEvent) -> &'static str {
    if issue.stale && !issue.is_closed() { IssueEvent::STALE_NOTE } else { "" }
}

/// Returns the texts that are not empty.
fn present<const N: usize>(texts: [(&'static str, String); N]) -> Vec<(&'static str, String)> {
    texts.into_iter().filter(|(_, text)| !text.is_empty()).collect()
}

fn section(text: &str) -> Value {
    json!({ "type": "section", "text": mrkdwn(text) })
}

/// Formats `text` as `mrkdwn`. With `verbatim`, Slack does not convert addresses, names and channels to links.
fn mrkdwn(text: &str) -> Value {
    json!({ "type": "mrkdwn", "text": text, "verbatim": true })
}

/// Escapes `text` and cuts it to `limit` units of UTF-16.
fn escape(text: &str, limit: usize) -> String {
    text::cut_escaped(text, limit, entity)
}

/// The same on one line.
fn line(text: &str, limit: usize) -> String {
    text::line_escaped(text, limit, entity)
}

/// Returns the entities of the characters that have a special meaning anywhere in a message.
fn entity(letter: char) -> Option<&'static str> {
    match letter {
        '&' => Some("&amp;"),
        '<' => Some("&lt;"),
        '>' => Some("&gt;"),
        _ => None,
    }
}

fn resource(resource: &Resource, limit: usize) -> String {
    if resource.is_empty() { String::new() } else { line(&resource.to_string(), limit) }
}

fn readings(issue: &IssueEvent, limit: usize) -> String {
    let shown =
        |reading: &Reading| format!("• {}: {}", line(&reading.name, NAME), line(&figure::reading(reading), NAME));
    text::list(issue.evidence.iter().map(shown), MAX_READINGS, limit)
}

fn colour(severity: Severity) -> &'static str {
    match severity {
        Severity::Info => "#439fe0",
        Severity::Warning => "#daa038",
        Severity::Error => "#e8590c",
        Severity::Critical => "#d00000",
    }
}

fn title(severity: Severity) -> &'static str {
    match severity {
        Severity::Info => "Info",
        Severity::Warning => "Warning",
        Severity::Error => "Error",
        Severity::Critical => "Critical",
    }
}

#[cfg(test)]
mod tests;
