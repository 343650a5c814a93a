//! Log messages as JSON, one object per line.

use std::fmt;

use chrono::SecondsFormat;
use serde::Serialize;
use serde_json::{Map, Value};
use tidegate::base::{Clock, SystemClock};
use tidegate::sinks::console::{Screen, escape_json};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

/// Prints each event on the screen.
pub(super) struct Lines {
    pub(super) screen: Screen,
}

impl<S: Subscriber> Layer<S> for Lines {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut line = Line::new(*event.metadata().level(), event.metadata().target());
        event.record(&mut line);
        self.screen.print(line.text());
    }
}

/// Returns the line for a report of the program.
pub(super) fn report(level: Level, message: &str) -> String {
    Line { message: message.into(), ..Line::new(level, "tidegate") }.text()
}

#[derive(Serialize)]
struct Line<'a> {
    timestamp: String,
    level: &'static str,
    target: &'a str,
    message: Value,
    #[serde(skip_serializing_if = "Map::is_empty")]
    fields: Map<String, Value>,
}

impl<'a> Line<'a> {
    fn new(level: Level, target: &'a str) -> Self {
        let timestamp = SystemClock::new().now().to_rfc3339_opts(SecondsFormat::Micros, true);
        Self { timestamp, level: level.as_str(), target, message: "".into(), fields: Map::new() }
    }

    fn set(&mut self, field: &Field, value: impl Into<Value>) {
        match field.name() {
            "message" => self.message = value.into(),
            name => drop(self.fields.insert(name.to_owned(), value.into())),
        }
    }

    fn text(&self) -> String {
        escape_json(serde_json::to_string(self).unwrap_or_default()) + "\n"
    }
}

impl Visit for Line<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.set(field, format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.set(field, value);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn std::error::Error + 'static)) {
        self.set(field, tidegate::base::error::describe(value));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.set(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.set(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.set(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.set(field, value);
    }

    fn record_u128(&mut self, field: &Field, value: u128) {
        self.set(field, u64::try_from(value).map_or_else(|_| value.to_string().into(), Value::from));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_and_can_be_read_back() {
        let message = "a\n\"b\" \\ \u{1b}[2J \u{9b} \u{202e} é";
        let text = report(Level::WARN, message);
        assert!(!text.trim_end().contains(['\n', '\u{1b}', '\u{9b}', '\u{202e}']), "{text}");
        assert_eq!(serde_json::from_str::<Value>(&text).expect("JSON")["message"], message);
    }
}
