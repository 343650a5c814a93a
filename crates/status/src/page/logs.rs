//! The log lines around the start of an issue.

use tidegate_event::{EventKind, IssueEvent, LogLevel, LogRecord, text};

use crate::monitor::Monitor;
use crate::response::Refusal;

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
    /// Returns `None` for an issue without a cluster and a node. A log that fails does not fail the page.
    pub(super) async fn of(monitor: &Monitor, issue: &IssueEvent) -> Result<Option<Self>, Refusal> {
        let resource = issue.key.resource().clone();
        if resource.cluster.is_none() && resource.node.is_none() {
            return Ok(None);
        }
        let integrations = monitor.integrations().await?;
        let is_stored = integrations.iter().any(|one| one.subscription().kinds().contains(EventKind::Log));
        let handle = monitor.handle.clone();
        let start = issue.opened_at;
        let result = monitor.read(async move |_| handle.log_lines(&resource, start).await).await;
        let reason = match &result {
            Ok(found) if !found.lines.is_empty() => None,
            Ok(found) if found.is_cut => Some(
                "The search stopped at its limit before it found a line: too many other lines and metrics are stored from \
                 that time. Read the log on the node."
                    .to_owned(),
            ),
            Ok(_) if is_stored => Some(
                "tidegate found no lines from that time. It stores only the lines that an integration subscribes to, and \
                 deletes them some time after their delivery."
                    .to_owned(),
            ),
            Ok(_) => Some("tidegate stores log lines only if an integration subscribes to logs, and none does.".to_owned()),
            Err(refusal) => Some(format!("The log lines are unavailable: {}", refusal.reasons.join("; "))),
        };
        let found = result.unwrap_or_default();
        let (before, after) = found.lines.into_iter().partition(|line| line.at < start);
        Ok(Some(Self { before, after, reason, is_cut: found.is_cut }))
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
