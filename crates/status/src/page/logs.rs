//! The log lines of an issue.

use tidegate_event::{IssueEvent, LogLevel, LogRecord, text};
use tidegate_router::{Evidence, LogLines};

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
    /// Returns the saved lines, and those around the opening in the bulk log; `None` if the issue belongs to no log.
    pub(super) async fn of(monitor: &Monitor, issue: &IssueEvent, evidence: &Evidence) -> Option<Self> {
        let resource = issue.key.resource().clone();
        let handle = monitor.handle.clone();
        let start = issue.opened_at;
        // The bulk log does not record the source of a line.
        let mut result = if evidence.log_source.is_some() {
            Ok(LogLines::default())
        } else if resource.cluster.is_some() || resource.node.is_some() {
            monitor.read(async move |_| handle.log_lines(&resource, start).await).await
        } else {
            return None;
        };
        if !evidence.lines.is_empty() {
            result = Ok(with_saved(result.unwrap_or_default(), &evidence.lines));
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

/// Adds the saved lines that the bulk log lacks. Their texts are shortened, so only their starts are compared.
fn with_saved(mut found: LogLines, saved: &[LogRecord]) -> LogLines {
    let identity = |line: &LogRecord| (line.at, line.resource.node.clone(), text::cut(&line.message, 200));
    let known: Vec<_> = found.lines.iter().map(identity).collect();
    found.lines.extend(saved.iter().filter(|line| !known.contains(&identity(line))).cloned());
    found.lines.sort_by_key(|line| line.at);
    found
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
