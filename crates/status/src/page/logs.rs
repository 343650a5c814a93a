//! The log lines around the start of an issue.

use tidegate_event::{IssueEvent, LogLevel, LogRecord, text};
use tidegate_router::LogLines;

use crate::monitor::Monitor;

/// The most characters of a message or an exception.
const LONGEST_TEXT: usize = 2_000;

/// The lines of the node, or of the cluster if the issue has no node.
pub(super) struct Logs {
    pub(super) before: Vec<LogRecord>,
    pub(super) after: Vec<LogRecord>,
    /// The reason why there are no lines.
    pub(super) reason: Option<String>,
    /// Whether the search stopped at its limit.
    pub(super) is_cut: bool,
}

impl Logs {
    /// Returns the `saved` lines, unless the bulk log has as many; `None` for an issue without a cluster and a node.
    pub(super) async fn of(monitor: &Monitor, issue: &IssueEvent, saved: Vec<LogRecord>) -> Option<Self> {
        let resource = issue.key.resource().clone();
        if resource.cluster.is_none() && resource.node.is_none() {
            return None;
        }
        let handle = monitor.handle.clone();
        let start = issue.opened_at;
        let mut result = monitor.read(async move |_| handle.log_lines(&resource, start).await).await;
        if saved.len() > result.as_ref().map_or(0, |found| found.lines.len()) {
            let mut found = LogLines::default();
            found.lines = saved;
            result = Ok(found);
        }
        let reason = match &result {
            Ok(found) if !found.lines.is_empty() => None,
            Ok(found) if found.is_cut => Some(
                "The search stopped at its limit before it found a line: too many other lines and metrics are stored from \
                 that time. Read the log on the node."
                    .to_owned(),
            ),
            Ok(_) => Some("tidegate found no lines from that time.".to_owned()),
            Err(refusal) => Some(format!("The log lines are unavailable: {}", refusal.reasons.join("; "))),
        };
        let found = result.unwrap_or_default();
        let (before, after) = found.lines.into_iter().partition(|line| line.at < start);
        Some(Self { before, after, reason, is_cut: found.is_cut })
    }
}

/// Returns the name of a level, and the class for its colour.
pub(super) fn level(line: &LogRecord) -> (&'static str, &'static str) {
    match line.level {
        None => ("", ""),
        Some(LogLevel::Verbose) => ("verbose", ""),
        Some(LogLevel::Debug) => ("debug", ""),
        Some(LogLevel::Information) => ("info", ""),
        Some(LogLevel::Warning) => ("warning", "warning"),
        Some(LogLevel::Error) => ("error", "error"),
        Some(LogLevel::Fatal) => ("fatal", "critical"),
    }
}

pub(super) fn shortened(message: &str) -> String {
    text::cut(message, LONGEST_TEXT)
}
