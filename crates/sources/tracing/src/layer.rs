use std::error::Error;
use std::fmt::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Map, Value};
use tidegate_event::{LogFlag, LogLevel, LogRecord};
use tidegate_router::is_in_sink_call;
use tokio::sync::mpsc;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use crate::TracingBuilder;

pub(crate) const TARGET_FIELD: &str = "tracing.target";
/// The target of the record that reports dropped events.
pub(crate) const OWN_TARGET: &str = "tidegate_source_tracing";
const MAX_TEXT_BYTES: usize = 4_096;
/// The length limit for a chain of errors, which can be a cycle.
const MAX_CAUSES: usize = 16;

/// Libraries that can log for a delivery from another task.
const NETWORK_CRATES: [&str; 9] =
    ["h2", "hyper", "hyper_util", "mio", "reqwest", "rustls", "tokio", "tokio_util", "want"];
/// The word after `tidegate_` in our crates. The prefix alone would also match a program named `tidegate_demo`.
const OWN_CRATES: [&str; 12] =
    ["aws", "base", "config", "delivery", "detect", "http", "router", "sink", "source", "status", "store", "template"];

#[derive(Debug, Clone)]
pub(crate) struct QueueLayer {
    pub(crate) settings: Arc<TracingBuilder>,
    pub(crate) sender: mpsc::Sender<LogRecord>,
    pub(crate) dropped: Arc<AtomicU64>,
}

impl<S: Subscriber> Layer<S> for QueueLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let TracingBuilder { resource, ignored, clock, .. } = &*self.settings;
        if is_in_sink_call() || is_ignored(event.metadata().target(), ignored) {
            return;
        }
        let mut visitor = Visitor::default();
        event.record(&mut visitor);
        let Visitor { mut fields, is_truncated } = visitor;
        // Events from the `log` crate have their target in a field.
        let target: String = fields.remove("log.target").map_or_else(|| event.metadata().target().into(), into_text);
        if is_ignored(&target, ignored) {
            return;
        }
        fields.insert(TARGET_FIELD.into(), target.into());
        let message: String = fields.remove("message").map(into_text).unwrap_or_default();
        let mut record = LogRecord::new(resource.clone(), message, clock.system_time())
            .with_level(log_level(*event.metadata().level()))
            .with_fields(fields);
        record.flags.extend(is_truncated.then_some(LogFlag::Truncated));
        if self.sender.try_send(record).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

pub(crate) fn is_ignored(target: &str, ignored: &[String]) -> bool {
    let own: Option<&str> = target.strip_prefix("tidegate_").and_then(|rest| rest.split(['_', ':']).next());
    own.is_some_and(|name| OWN_CRATES.contains(&name))
        || target.starts_with("aws_smithy_")
        || NETWORK_CRATES.iter().any(|module| is_within(target, module))
        || ignored.iter().any(|module| is_within(target, module))
}

/// Returns whether `target` is `module` or one of its submodules.
pub(crate) fn is_within(target: &str, module: &str) -> bool {
    target.strip_prefix(module).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

pub(crate) fn log_level(level: Level) -> LogLevel {
    match level {
        Level::ERROR => LogLevel::Error,
        Level::WARN => LogLevel::Warning,
        Level::INFO => LogLevel::Information,
        Level::DEBUG => LogLevel::Debug,
        _ => LogLevel::Verbose,
    }
}

pub(crate) fn into_text(value: Value) -> String {
    match value {
        Value::String(text) => text,
        other => other.to_string(),
    }
}

#[derive(Default)]
struct Visitor {
    fields: Map<String, Value>,
    is_truncated: bool,
}

impl Visit for Visitor {
    fn record_bool(&mut self, field: &Field, value: bool) {
        self.fields.insert(field.name().into(), value.into());
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.fields.insert(field.name().into(), value.into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.fields.insert(field.name().into(), value.into());
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.fields.insert(field.name().into(), value.into());
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        let kept: &str = &value[..value.floor_char_boundary(MAX_TEXT_BYTES)];
        self.is_truncated |= kept.len() < value.len();
        self.fields.insert(field.name().into(), kept.into());
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        let mut text = String::new();
        for error in std::iter::successors(Some(value), |&error| error.source()).take(MAX_CAUSES) {
            let separator: &str = if text.is_empty() { "" } else { ": " };
            self.is_truncated |= write!(text, "{separator}{error}").is_err();
        }
        self.record_str(field, &text);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // `format!` would panic if the value returns an error.
        let mut text = String::new();
        self.is_truncated |= write!(text, "{value:?}").is_err();
        self.record_str(field, &text);
    }
}
