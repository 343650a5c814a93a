use std::io::ErrorKind;
use std::ops::Range;

use async_trait::async_trait;
use serde_json::json;
use tidegate_event::{Event, Notice};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Reason, Receipt, Sink, SinkError, SinkErrorKind};

use crate::colour::Palette;
use crate::escape::escape_json;
use crate::screen::{WriteError, Written};
use crate::text::Text;
use crate::{Colour, Screen};

/// The most events in a batch.
const BATCH: usize = 1_000;

/// A sink that prints events to a [`Screen`], as text or as JSON lines.
///
/// It accepts all kinds of events, up to 1,000 at once, and updates of an issue without delay. An event is accepted
/// once the operating system has it. If a write fails midway, the event that was written in part is
/// [unconfirmed](SinkErrorKind::Unconfirmed), and the next one starts on a new line. A pipe without a reader is
/// [gone](SinkErrorKind::Gone). After any other error the events are retried.
#[derive(Debug, Clone)]
pub struct Console {
    profile: Profile,
    screen: Screen,
    json: bool,
    colour: Colour,
    columns: Option<usize>,
}

impl Console {
    /// Creates a sink that prints text to `screen`, with colours if it is a terminal.
    pub fn new(screen: Screen) -> Self {
        let profile = Profile::new(screen.name().clone()).for_log_service().with_batch(BATCH).with_separate_updates();
        Self { profile, screen, json: false, colour: Colour::Auto, columns: None }
    }

    /// Prints JSON lines instead of text: one [`Event`](tidegate_event::Event) per line, in its JSON form.
    pub fn with_json(mut self) -> Self {
        self.json = true;
        self
    }

    /// Sets when to colour text. Default: [`Colour::Auto`].
    pub fn with_colour(mut self, colour: Colour) -> Self {
        self.colour = colour;
        self
    }

    /// Sets the width at which long texts are wrapped. Default: the width of the terminal, or no wrapping without one.
    pub fn with_columns(mut self, columns: usize) -> Self {
        self.columns = Some(columns);
        self
    }

    /// Returns the text of `batch`, with the range of each event in it.
    fn render(&self, batch: &[Delivery]) -> (String, Vec<Result<Range<usize>, Reason>>) {
        let palette = Palette::new(self.colour.is_on(self.screen.is_terminal()));
        let format = Text { palette, columns: self.columns.or_else(|| self.screen.columns()) };
        let mut text = String::new();
        let ranges = batch.iter().map(|delivery| {
            let start = text.len();
            if self.json {
                let json = to_json(&delivery.event)
                    .map_err(|error| Reason::new(format!("cannot convert the event to JSON: {error}")))?;
                text.push_str(&escape_json(json));
                text.push('\n');
            } else {
                format.write(&delivery.event, delivery.prior.is_some(), &mut text);
            }
            Ok(start..text.len())
        });
        let ranges = ranges.collect();
        (text, ranges)
    }

    fn outcome(&self, event: &Event, range: &Range<usize>, written: &Written) -> Outcome {
        match &written.error {
            Some(error) if range.end > written.flushed => {
                Outcome::Failed(self.sink_error(error, range.start < written.accepted))
            }
            _ => Outcome::Accepted(receipt(event)),
        }
    }

    /// Converts a write error. `begun`: a part of the event may be written.
    fn sink_error(&self, error: &WriteError, begun: bool) -> SinkError {
        let name = self.screen.name();
        let (kind, context) = match error {
            WriteError::QueueFull => (SinkErrorKind::Throttled, format!("the output queue of {name} is full")),
            WriteError::ThreadEnded => (SinkErrorKind::Unconfirmed, format!("the output thread of {name} has ended")),
            WriteError::Io(_) if begun => {
                (SinkErrorKind::Unconfirmed, format!("{name} failed in the middle of a write"))
            }
            WriteError::Io(error) if error.kind() == ErrorKind::BrokenPipe => {
                (SinkErrorKind::Gone, format!("{name} is closed"))
            }
            WriteError::Io(_) => (SinkErrorKind::Unreachable, format!("cannot write to {name}")),
        };
        let sink_error = SinkError::new(kind, context);
        match error {
            WriteError::Io(error) => sink_error.with_source(error.clone()),
            WriteError::QueueFull | WriteError::ThreadEnded => sink_error,
        }
    }
}

/// Returns the JSON form of an event, with its notice and its URL. A reminder would otherwise look like a repeated line.
fn to_json(event: &Event) -> serde_json::Result<String> {
    let Event::Issue(issue) = event else { return serde_json::to_string(event) };
    let extras = [("notice", issue.notice().map(Notice::as_str)), ("url", issue.url())];
    if extras.iter().all(|(_, value)| value.is_none()) {
        return serde_json::to_string(event);
    }
    let mut json = serde_json::to_value(event)?;
    if let Some(fields) = json.as_object_mut() {
        fields.extend(extras.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.into()))));
    }
    Ok(json.to_string())
}

/// Returns a receipt for events that can be updated. With it, the next text is marked as an update.
fn receipt(event: &Event) -> Option<Receipt> {
    match event {
        Event::Issue(_) | Event::Notification(_) => Receipt::new(&json!({ "told": true })).ok(),
        Event::Log(_) | Event::Metric(_) => None,
    }
}

#[async_trait]
impl Sink for Console {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let (text, ranges) = self.render(batch);
        let written = if text.is_empty() { Written::all(0) } else { self.screen.write(text).await };
        let outcomes = batch.iter().zip(ranges).map(|(delivery, range)| match range {
            Ok(range) => self.outcome(&delivery.event, &range, &written),
            Err(reason) => Outcome::Rejected(reason),
        });
        Ok(outcomes.collect())
    }

    /// Checks that the output is open, without writing to it.
    async fn probe(&self) -> Result<Probe, SinkError> {
        let name = self.screen.name();
        if let Some(error) = self.screen.probe().await.error {
            return Err(self.sink_error(&error, false));
        }
        let kind = if self.screen.is_terminal() { "a terminal" } else { "not a terminal" };
        let probe = Probe::new().with_proven(format!("{name} is open ({kind})"));
        Ok(probe.with_unproven(format!("{name} accepts text (nothing was written)")))
    }
}
