//! Log messages about issues and their alerts, one line each. The agent shows them by default.

use std::time::Duration;

use tidegate_event::{IssueEvent, time};

use crate::{FormerAlert, Mute};

/// Log filters contain this name.
const TARGET: &str = "tidegate_router::issue_log";

/// Logs that an issue has opened or closed.
pub fn issue_changed(issue: &IssueEvent) {
    let id = issue.key.id();
    let summary = &*issue.summary;
    if issue.is_closed() {
        tracing::info!(target: TARGET, issue = id, cause = issue.cause, "issue closed: {summary}");
    } else if issue.sequence == 1 {
        tracing::info!(target: TARGET, issue = id, severity = %issue.severity, "issue opened: {summary}");
    }
}

/// Logs that a service has accepted an alert, or its end. `after`: the time since the event.
pub(crate) fn delivered(integration: &str, issue: &IssueEvent, after: Duration) {
    let what = if issue.is_closed() { "end of the alert sent" } else { "alert sent" };
    tracing::info!(target: TARGET, integration, issue = issue.key.id(), severity = %issue.severity, after_ms = after.as_millis(), "{what}");
}

/// Logs that a pager has accepted the close of an alert with a key that is no longer configured.
pub fn former_alert_closed(alert: &FormerAlert) {
    let integration = alert.integration.name();
    tracing::info!(target: TARGET, %integration, alert = alert.summary(), "closed an alert of the former key");
}

/// Logs that issues are muted.
pub fn mute_started(mute: &Mute) {
    let end = time::format(mute.end);
    let author = &*mute.author;
    let reason = &*mute.reason;
    tracing::info!(target: TARGET, mute = %mute.id, %end, author, reason, "mute started: {}", mute.matcher);
}

/// Logs that issues are no longer muted.
pub fn mute_ended(mute: &Mute) {
    tracing::info!(target: TARGET, mute = %mute.id, "mute ended: {}", mute.matcher);
}
