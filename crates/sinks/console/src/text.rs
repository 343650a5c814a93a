//! The text format.

use std::fmt::Write as _;

use anstyle::Style;
use chrono::{DateTime, Utc};
use textwrap::{Options, WordSplitter};
use tidegate_event::{
    Acknowledgement, Event, IssueEvent, LogLevel, LogRecord, Notice, Notification, Origin, Reading, Resource, Sample,
    Severity, figure,
};

use crate::colour::Palette;
use crate::escape::escape;

/// The column at which the text of a field starts, after its label.
const FIELD: usize = 14;
/// The narrowest width for the text of a field.
const MIN_WIDTH: usize = 24;

/// Formats events as text.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Text {
    pub(crate) palette: Palette,
    /// The width at which fields are wrapped. `None` turns wrapping off.
    pub(crate) columns: Option<usize>,
}

impl Text {
    /// Appends `event` to `out`. `is_update`: an earlier event of the same issue was printed.
    pub(crate) fn write(self, event: &Event, is_update: bool, out: &mut String) {
        match event {
            Event::Issue(issue) => self.issue(issue, is_update, out),
            Event::Notification(notification) => self.notification(notification, out),
            Event::Log(record) => self.log(record, out),
            Event::Metric(sample) => self.metric(sample, out),
        }
    }

    fn issue(self, issue: &IssueEvent, is_update: bool, out: &mut String) {
        let severity = self.palette.severity(issue.severity);
        let (state, style) = match (issue.is_closed(), issue.stale) {
            (true, _) => ("CLOSED", self.palette.closed()),
            (false, _) if is_update && issue.is_recovered() => ("UPDATED", self.palette.closed()),
            (false, _) if issue.notice() == Some(Notice::Reminder) => ("REMINDER", severity),
            (false, _) if is_update && issue.acknowledgement().is_some() => ("ACKED", self.palette.headline()),
            (false, true) => ("STALE", severity),
            (false, false) => (if is_update { "UPDATED" } else { "OPEN" }, severity),
        };
        let severity = if issue.is_closed() || issue.is_recovered() { Style::new() } else { severity };
        head(issue.at, (state, style), (issue.severity.as_str(), severity), out);
        let (summary, headline) = (escape(&issue.summary), self.palette.headline());
        // Writing to a String cannot fail.
        let _ = writeln!(out, "{headline}{summary}{headline:#}");
        if let Some(acknowledgement) = issue.acknowledgement() {
            self.acknowledgement(acknowledgement, out);
        }
        let location = issue.location();
        if !location.is_empty() && !issue.summary.contains(&location.to_string()) {
            self.field("where", &location.to_string(), out);
        }
        if issue.key.origin() == Origin::Own {
            self.field("cause", &issue.cause, out);
        } else {
            self.lines("cause", &issue.cause, out);
        }
        if issue.stale && !issue.is_closed() {
            self.field("stale", IssueEvent::STALE_NOTE, out);
        }
        if !issue.remedy.is_empty() && !issue.is_closed() && !issue.is_recovered() {
            self.lines("remedy", &issue.remedy, out);
        }
        if let Some(command) = issue.guide_command().filter(|_| !issue.is_closed()) {
            self.field("guide", &command, out);
        }
        for link in issue.links().iter().filter(|_| !issue.is_closed()) {
            self.field(&link.title.to_lowercase(), &link.url, out);
        }
        self.evidence(issue, out);
        let (name, times) = lifetime(issue);
        self.field(name, &times, out);
        let episode = issue.episode.to_string();
        let short = episode.rsplit('-').next().unwrap_or(&episode);
        self.field("issue", &format!("{}, episode {short}", issue.key.kind()), out);
        out.push('\n');
    }

    fn acknowledgement(self, acknowledgement: &Acknowledgement, out: &mut String) {
        let mut text = format!("{} at {}", acknowledgement.author, figure::time(acknowledgement.at));
        if let Some(until) = acknowledgement.until {
            let _ = write!(text, ", until {}", figure::time(until));
        }
        self.field("acked by", &text, out);
        if !acknowledgement.note.is_empty() {
            self.field("note", &acknowledgement.note, out);
        }
    }

    fn evidence(self, issue: &IssueEvent, out: &mut String) {
        let names: Vec<_> = issue.shown_evidence().iter().map(|reading| escape(&reading.name)).collect();
        let widest = names.iter().map(|name| name.chars().count()).max().unwrap_or(0);
        for (line, (name, reading)) in names.iter().zip(issue.shown_evidence()).enumerate() {
            let label = if line == 0 { "measured" } else { "" };
            self.label(label, out);
            let _ = writeln!(out, "{name:widest$}  {}", escape(&figure::reading(reading)));
        }
    }

    fn notification(self, notification: &Notification, out: &mut String) {
        let severity = self.palette.severity(notification.severity);
        head(notification.at, ("NOTICE", severity), (notification.severity.as_str(), severity), out);
        let (kind, message) = (escape(&notification.kind), escape(&notification.message));
        let _ = write!(out, "{kind}: {message}");
        self.resource(&notification.resource, out);
        if notification.revision > 0 {
            let faint = self.palette.faint();
            let _ = write!(out, "  {faint}revision {}{faint:#}", notification.revision);
        }
        out.push('\n');
    }

    fn log(self, record: &LogRecord, out: &mut String) {
        let level = record.level.map_or("-", level);
        let style = match record.level {
            Some(LogLevel::Fatal) => self.palette.severity(Severity::Critical),
            Some(LogLevel::Error) => self.palette.severity(Severity::Error),
            Some(LogLevel::Warning) => self.palette.severity(Severity::Warning),
            _ => self.palette.faint(),
        };
        head(record.at, ("LOG", self.palette.faint()), (level, style), out);
        out.push_str(&escape(&record.message));
        if let Some(exception) = &record.exception {
            let _ = write!(out, "  {}", escape(exception));
        }
        let faint = self.palette.faint();
        for (name, value) in &record.fields.to_map() {
            let _ = write!(out, "  {faint}{}={}{faint:#}", escape(name), escape(&value.to_string()));
        }
        for flag in record.flags.iter().filter_map(|flag| serde_json::to_value(flag).ok()) {
            let _ = write!(out, "  {faint}[{}]{faint:#}", flag.as_str().unwrap_or_default());
        }
        self.resource(&record.resource, out);
        out.push('\n');
    }

    fn metric(self, sample: &Sample, out: &mut String) {
        head(sample.at, ("METRIC", self.palette.faint()), ("", Style::new()), out);
        let reading = Reading::new(sample.name.clone(), sample.value(), sample.unit.clone());
        let _ = write!(out, "{} = {}", escape(&sample.name), escape(&figure::reading(&reading)));
        for (name, value) in sample.labels.iter() {
            let _ = write!(out, "  {}={}", escape(name), escape(value));
        }
        self.resource(&sample.resource, out);
        out.push('\n');
    }

    fn resource(self, resource: &Resource, out: &mut String) {
        if !resource.is_empty() {
            let faint = self.palette.faint();
            let _ = write!(out, "  {faint}({}){faint:#}", escape(&resource.to_string()));
        }
    }

    fn label(self, label: &str, out: &mut String) {
        let faint = self.palette.faint();
        let width = FIELD - 4;
        let _ = write!(out, "    {faint}{label:width$}{faint:#}");
    }

    /// Writes a field that can be a list. The indentation keeps a line from passing for another event.
    fn lines(self, label: &str, text: &str, out: &mut String) {
        for (number, line) in text.lines().enumerate() {
            self.field(if number == 0 { label } else { "" }, line, out);
        }
    }

    /// Writes a label and a text, wrapped next to the label.
    fn field(self, label: &str, text: &str, out: &mut String) {
        self.label(label, out);
        let text = escape(text);
        let Some(columns) = self.columns else {
            let _ = writeln!(out, "{text}");
            return;
        };
        let width = columns.saturating_sub(FIELD).max(MIN_WIDTH);
        // Commands and URLs stay whole.
        let options = Options::new(width).break_words(false).word_splitter(WordSplitter::NoHyphenation);
        let _ = writeln!(out, "{}", textwrap::wrap(&text, options).join(&format!("\n{:FIELD$}", "")));
    }
}

/// Writes the columns before the headline: time, state or type, and severity or level.
fn head(at: DateTime<Utc>, state: (&str, Style), severity: (&str, Style), out: &mut String) {
    let ((state, style), (severity, colour)) = (state, severity);
    // A longer state takes its room from the severity, so that the texts stay aligned.
    let width = 18_usize.saturating_sub(state.len().max(7));
    let _ = write!(out, "{}  {style}{state:7}{style:#}  {colour}{severity:width$}{colour:#}  ", figure::time(at));
}

/// Returns the field with the start and the duration of the problem.
fn lifetime(issue: &IssueEvent) -> (&'static str, String) {
    let (began, duration) = (figure::time(issue.began_at()), figure::span(issue.duration()));
    let start = if issue.began_at() < issue.opened_at { "began" } else { "opened" };
    match (issue.is_closed(), issue.duration().is_zero()) {
        (true, true) => ("occurred", began),
        (true, false) => ("duration", format!("{duration} ({start} {began})")),
        (false, true) => ("since", began),
        (false, false) => ("since", format!("{began} ({duration})")),
    }
}

fn level(level: LogLevel) -> &'static str {
    match level {
        LogLevel::Verbose => "verbose",
        LogLevel::Debug => "debug",
        LogLevel::Information => "information",
        LogLevel::Warning => "warning",
        LogLevel::Error => "error",
        LogLevel::Fatal => "fatal",
    }
}
