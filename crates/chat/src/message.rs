//! The content of a message, in any chat.

use tidegate_event::{
    Acknowledgement, EpisodeId, Escalation, Event, IssueEvent, Link, Name, Notification, Reading, Resource, Severity,
    WorstState, figure, text,
};

use crate::Format;

/// The longest kind of event, name of a reading and the like.
const NAME: usize = 150;
/// The longest command for the guide, with the kind.
const COMMAND: usize = 250;
const MAX_READINGS: usize = 12;
/// The limits of the services leave room for three links, and ntfy accepts no more.
const MAX_LINKS: usize = 3;
const MAX_STEPS: usize = 3;
/// Each span adds markup that the total does not count, and Telegram accepts only 100 entities.
const MAX_CODE_SPANS: usize = 20;
const AUTHOR: usize = 100;
const REMEDY: &str = "What to do";
/// The length up to which a remedy with several lines may exceed the limit of a text.
const STEPS: usize = 2_500;
/// The room for the titles and the note on missing data that precede such a remedy.
const BEFORE_STEPS: usize = IssueEvent::STALE_NOTE.len() + 60;
const ESCALATION: &str = "Escalation";
const ACKNOWLEDGE: &str = "To stop the escalation";
/// The room for the status, the titles of parts and links, the notes, and what separates them.
const RESERVE: usize = 400;

const BLUE: u32 = 0x43_9fe0;
const YELLOW: u32 = 0xda_a038;
const ORANGE: u32 = 0xe8_590c;
const RED: u32 = 0xd0_0000;
const GREEN: u32 = 0x2e_b886;
const PURPLE: u32 = 0x82_50df;
const GREY: u32 = 0x99_9999;

/// A message about an issue, a group or a notification. Its texts are cut and escaped by a [`Format`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Message {
    /// The severity, such as `Critical` or `Reminder · Critical`, or `Acknowledged`, `Recovered`, `Moved` or `Resolved`.
    pub status: String,
    /// The severity of the event.
    pub severity: Severity,
    /// Whether the issue has ended, or has moved to other recipients.
    pub is_resolved: bool,
    /// Whether the problem is gone, and the issue only waits to close.
    pub is_recovered: bool,
    /// Whether the issue is open and acknowledged.
    pub is_acknowledged: bool,
    /// Whether a new message should make no sound, because it only follows up on an acknowledged alert.
    pub is_quiet: bool,
    /// The episode for buttons. `None` if the issue has ended, the message is replaced, or it is a notification.
    pub open_episode: Option<EpisodeId>,
    /// The colour of the status, as `0xRRGGBB`.
    pub color: u32,
    /// One line that names the problem. Never empty.
    pub title: String,
    /// Short texts of one line, to show side by side.
    pub fields: Vec<Part>,
    /// Longer texts: the cause, the remedy and the measured values.
    pub texts: Vec<Part>,
    /// Up to three links. Their addresses are not escaped by the format.
    pub links: Vec<Link>,
    /// The command that prints the guide to the issue.
    pub guide_command: Option<String>,
    /// The kind, the time and the episode, in one line.
    pub footer: String,
    /// The key of all messages about one episode or notification: at most 64 letters, digits and hyphens.
    pub thread: String,
}

/// A text of a [`Message`] with its title.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Part {
    /// The title, such as `Cause`.
    pub title: &'static str,
    /// The text. Never empty.
    pub text: String,
}

impl Message {
    /// Creates the message about an event. Returns `None` for logs and metrics.
    pub fn new(event: &Event, format: &Format) -> Option<Self> {
        let mut format = *format;
        loop {
            let message = match event {
                Event::Issue(issue) => Self::of_issue(issue, &format),
                Event::Notification(notification) => Self::of_notification(notification, &format),
                Event::Log(_) | Event::Metric(_) => return None,
            };
            let fits = format.bytes.is_none_or(|limit| message.plain_text().len() + RESERVE <= limit);
            if fits || format.total <= RESERVE {
                return Some(message);
            }
            format.total -= format.total / 8;
        }
    }

    /// Puts the reason to notify, such as `Reminder`, before the status. An edit has none, because it stays visible.
    pub fn with_notice(mut self, event: &Event) -> Self {
        if let Event::Issue(issue) = event
            && let Some(notice) = issue.notice()
        {
            self.status = format!("{} · {}", notice.title(), self.status);
        }
        self
    }

    /// Adds a note that the message may be a duplicate, because the service did not confirm an earlier one.
    pub fn with_duplicate_note(mut self, service: &str) -> Self {
        let text = format!("This may be a duplicate: {service} did not confirm an earlier message.");
        self.texts.insert(0, Part { title: "Note", text });
        self
    }

    /// Returns a circle in the colour of the status, for a service without colours.
    pub fn symbol(&self) -> char {
        match self.color {
            BLUE => '🔵',
            YELLOW => '🟡',
            ORANGE => '🟠',
            RED => '🔴',
            GREEN => '🟢',
            PURPLE => '🟣',
            _ => '⚪',
        }
    }

    /// Returns the status and the title.
    pub fn headline(&self) -> String {
        format!("{}: {}", self.status, self.title)
    }

    /// Returns the fields, the texts, the command for the guide and the footer as lines of plain text.
    pub fn details(&self) -> String {
        let mut lines: Vec<String> = self.fields.iter().chain(&self.texts).map(Part::plain_text).collect();
        lines.extend(self.guide_command.iter().map(|command| format!("Guide: {command}")));
        lines.push(self.footer.clone());
        lines.join("\n")
    }

    /// Returns the headline and the details. It has no links.
    pub fn plain_text(&self) -> String {
        format!("{}\n{}", self.headline(), self.details())
    }

    /// Returns the message without its details, and with `note` in their place.
    pub(crate) fn shortened(self, note: &str) -> Self {
        let texts = vec![Part { title: "Note", text: note.to_owned() }];
        Self { fields: Vec::new(), texts, links: Vec::new(), guide_command: None, ..self }
    }

    /// Returns what remains of a message after a newer one has replaced it.
    pub(crate) fn replaced(self) -> Self {
        let shortened = self.shortened("A newer message has replaced this one.");
        Self { status: "Updated".to_owned(), color: GREY, open_episode: None, ..shortened }
    }

    fn of_issue(issue: &IssueEvent, format: &Format) -> Self {
        let kind = format.line(issue.key.kind(), NAME);
        let title = issue.key.shorten_title(issue.title(), format.title);
        let mut message = Self::with_title(issue.severity, [format.line(&title, format.title), kind.clone()]);
        message.thread = issue.episode.to_string();
        message.links = issue.links();
        message.links.retain(|link| link.url.len() <= format.link);
        message.links.truncate(MAX_LINKS);
        message.guide_command = issue.guide_command().map(|command| format.line(&command, COMMAND));
        message.add_field("Where", resource(&issue.location(), format));
        let changed_at = figure::time(issue.at);
        let change = if issue.is_moved() {
            "Moved".clone_into(&mut message.status);
            message.is_resolved = true;
            message.color = GREY;
            format!("{} · moved {changed_at}", issue.severity)
        } else if issue.is_closed() {
            "Resolved".clone_into(&mut message.status);
            message.is_resolved = true;
            message.color = GREEN;
            let began_at = figure::time(issue.began_at());
            if issue.duration().num_seconds() > 0 {
                message.add_field("Duration", format!("{}, from {began_at}", figure::span(issue.duration())));
            } else {
                message.add_field("Occurred", began_at);
            }
            format!("was {} · resolved {changed_at}", problem(issue).map_or(issue.severity, |worst| worst.severity))
        } else {
            message.open_episode = Some(issue.episode);
            message.add_field("Since", issue.since_for_message());
            format!("{} · updated {changed_at}", issue.severity)
        };
        message.footer = format!("{kind} · {change} · event {} · episode {}", issue.sequence, issue.episode);
        if let Some(acknowledgement) = issue.acknowledgement() {
            message.add_acknowledgement(acknowledgement, format);
        }
        if issue.is_recovered() {
            "Recovered".clone_into(&mut message.status);
            message.is_recovered = true;
            message.color = GREEN;
        }
        // The escalation comes last, but a long cause must leave room for it.
        if let Some(escalation) = issue.escalation() {
            message.add_escalation(escalation, format);
        }
        message.add_texts(issue, format);
        message.texts.sort_by_key(|part| [ESCALATION, ACKNOWLEDGE].contains(&part.title));
        message
    }

    fn add_escalation(&mut self, Escalation { steps, command, .. }: &Escalation, format: &Format) {
        let step =
            |(at, integration): &(_, Name)| format!("{} at {}", format.line(integration, NAME), figure::time(*at));
        if !steps.is_empty() {
            let steps = steps.iter().take(MAX_STEPS).map(step).collect::<Vec<_>>().join(" and to ");
            self.add_text(ESCALATION, format!("To {steps}, unless it is acknowledged or muted."));
        }
        if let Some(command) = command {
            self.add_text(ACKNOWLEDGE, format.remedy(&format!("`{command}`"), format.text));
        }
    }

    /// Names the author in the first field. The status of an open issue becomes `Acknowledged`.
    fn add_acknowledgement(&mut self, acknowledgement: &Acknowledgement, format: &Format) {
        let mut text =
            format!("{} at {}", format.line(&acknowledgement.author, AUTHOR), figure::time(acknowledgement.at));
        if !self.is_resolved {
            "Acknowledged".clone_into(&mut self.status);
            self.is_acknowledged = true;
            self.color = PURPLE;
            if let Some(until) = acknowledgement.until {
                text = format!("{text}, until {}", figure::time(until));
            }
        }
        self.fields.insert(0, Part { title: "Acknowledged by", text });
        self.add_text("Note", format.line(&acknowledgement.note, format.text.min(self.room(format) / 2)));
    }

    /// Adds the texts of an issue. Each leaves room for those that follow it.
    fn add_texts(&mut self, issue: &IssueEvent, format: &Format) {
        let remedy = if issue.is_closed() || issue.is_recovered() { "" } else { &issue.remedy };
        let mut title = "Cause";
        if let Some(worst) = problem(issue).filter(|worst| !worst.cause.is_empty()) {
            self.add_problem(worst, format);
            title = if issue.is_closed() { "How it ended" } else { "Now" };
        }
        let room = self.room(format);
        // A list without its last steps can be unsafe, so it takes the room of the cause.
        let is_list = remedy.contains('\n');
        let (share, longest) = if is_list { (room, format.text.max(STEPS)) } else { (room / 3, format.text) };
        let before_list = if is_list { BEFORE_STEPS } else { 0 };
        let for_remedy = format.remedy(remedy, share.min(longest)).encode_utf16().count() + before_list;
        self.add_text(title, format.cut(&issue.cause, format.text.min(room.saturating_sub(for_remedy))));
        if issue.stale && !issue.is_closed() {
            self.add_text("No recent data", IssueEvent::STALE_NOTE.to_owned());
        }
        self.add_text(REMEDY, format.remedy(remedy, longest.min(self.room(format))));
        let shown = |reading: &Reading| {
            format!("• {}: {}", format.line(&reading.name, NAME), format.line(&figure::reading(reading), NAME))
        };
        let limit = format.list.min(self.room(format));
        self.add_text("Measured", text::list(issue.shown_evidence().iter().map(shown), MAX_READINGS, limit));
    }

    /// Adds the worst state of an issue whose problem has ended.
    fn add_problem(&mut self, worst: &WorstState, format: &Format) {
        // The title of a resolved message is that summary.
        let summary = if self.is_resolved { "" } else { &worst.summary };
        let text = format!("{summary}\n{}", worst.cause);
        self.add_text("At its worst", format.cut(text.trim(), format.text.min(self.room(format) / 2)));
    }

    fn of_notification(notification: &Notification, format: &Format) -> Self {
        let kind = format.line(&notification.kind, NAME);
        let summary = format.line_middle(&notification.message, format.title);
        let is_complete = summary == format.line(&notification.message, 2 * format.title)
            && !notification.message.trim().contains('\n');
        let titles = [summary, kind.clone(), "notification without a message".to_owned()];
        let mut message = Self::with_title(notification.severity, titles);
        message.thread = tidegate_sink::DeliveryId::new("notification", &notification.id).to_string();
        message.add_field("Where", resource(&notification.resource, format));
        message.add_field("When", figure::time(notification.at));
        let mut footer = vec![kind, notification.severity.to_string()];
        if notification.revision > 0 {
            footer.push(format!("revision {}", notification.revision));
        }
        footer.retain(|part| !part.is_empty());
        message.footer = footer.join(" · ");
        if !is_complete {
            message
                .add_text("Message", format.cut_middle(&notification.message, format.text.min(message.room(format))));
        }
        message
    }

    /// Creates a message whose title is the first of `titles` that is not empty.
    fn with_title(severity: Severity, titles: impl IntoIterator<Item = String>) -> Self {
        let (status, color) = match severity {
            Severity::Info => ("Info", BLUE),
            Severity::Warning => ("Warning", YELLOW),
            Severity::Error => ("Error", ORANGE),
            Severity::Critical => ("Critical", RED),
        };
        let title = titles.into_iter().find(|title| !title.is_empty());
        Self {
            status: status.to_owned(),
            severity,
            is_resolved: false,
            is_recovered: false,
            is_acknowledged: false,
            is_quiet: false,
            open_episode: None,
            color,
            title: title.unwrap_or_else(|| "issue without a summary".to_owned()),
            fields: Vec::new(),
            texts: Vec::new(),
            links: Vec::new(),
            guide_command: None,
            footer: String::new(),
            thread: String::new(),
        }
    }

    fn add_field(&mut self, title: &'static str, text: String) {
        self.fields.extend(Part::new(title, text));
    }

    fn add_text(&mut self, title: &'static str, text: String) {
        self.texts.extend(Part::new(title, text));
    }

    /// Returns the length that is left for more texts.
    fn room(&self, format: &Format) -> usize {
        let parts = self.fields.iter().chain(&self.texts).map(|part| &part.text);
        let texts = parts.chain([&self.title, &self.footer]).chain(&self.guide_command);
        let used: usize = texts.map(|text| text.encode_utf16().count()).sum();
        format.total.saturating_sub(RESERVE + used)
    }
}

impl Part {
    fn new(title: &'static str, text: String) -> Option<Self> {
        (!text.is_empty()).then_some(Self { title, text })
    }

    /// Splits the text into plain text and code, for a [`Format`] without escaping.
    ///
    /// Only the remedy and the command that acknowledges have code. After 20 spans of code, the rest is plain text with its backticks.
    pub fn spans(&self) -> Vec<text::Span<'_>> {
        let mut spans = Vec::new();
        let mut end = 0;
        if [REMEDY, ACKNOWLEDGE].contains(&self.title) {
            let mut count = 0;
            for span in text::spans(&self.text) {
                count += usize::from(span.is_code);
                end += span.text.len() + if span.is_code { "``".len() } else { 0 };
                spans.push(span);
                if count == MAX_CODE_SPANS {
                    break;
                }
            }
        }
        spans.extend(self.text.get(end..).filter(|rest| !rest.is_empty()).map(text::Span::plain));
        spans
    }

    /// Returns the title and the text. A text of several lines begins below the title.
    pub fn plain_text(&self) -> String {
        let separator = if self.text.contains('\n') { '\n' } else { ' ' };
        format!("{}:{separator}{}", self.title, self.text)
    }
}

fn problem(issue: &IssueEvent) -> Option<&WorstState> {
    if issue.is_closed() || issue.is_recovered() { issue.worst_state() } else { None }
}

fn resource(resource: &Resource, format: &Format) -> String {
    if resource.is_empty() { String::new() } else { format.line(&resource.to_string(), format.field) }
}

#[cfg(test)]
mod tests;
