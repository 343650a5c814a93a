//! The message about a group of alerts.

use std::cmp::Reverse;

use tidegate_detect::IssueDetails;
use tidegate_event::{IssueEvent, IssueKey, Labels, Name, Severity, figure, text};

use crate::alert::list;

/// The longest parts of the cause. Together, they fit into a Slack message.
const LINE: usize = 250;
const OPEN: usize = 1_200;
const CLOSED: usize = 700;
/// The most lines of a list.
const LINES: usize = 20;

/// Returns the texts of a group, and the annotations that its open alerts share. `closed` has the latest first.
pub(super) fn describe(key: &IssueKey, mut open: Vec<&IssueEvent>, closed: &[IssueEvent]) -> (IssueDetails, Labels) {
    open.sort_by_key(|alert| Reverse((alert.severity, alert.opened_at)));
    let all: Vec<&IssueEvent> = open.iter().copied().chain(closed).collect();
    let labels = shared(&all, IssueKey::labels);
    let annotations = shared(if open.is_empty() { &all } else { &open }, IssueKey::annotations);
    let severity = all.first().map_or(Severity::Info, |alert| alert.severity);
    if let [alert] = all[..] {
        let location = Some(alert.key.resource()).filter(|resource| *resource != key.resource());
        let location = location.map(|resource| format!(": {resource}")).unwrap_or_default();
        let cause = format!("{}\n{}{location}", alert.cause, alert.key.kind());
        return (IssueDetails::new(severity, alert.summary.clone()).with_cause(cause.trim_start()), annotations);
    }
    // The labels come first: they distinguish the lines, and a line may be cut.
    let line = |state: &str, alert: &IssueEvent| {
        let is_own = |(name, _): &(&Name, &Name)| ***name != *"severity" && labels.value(name).is_none();
        let own = list(alert.key.labels().iter().filter(is_own));
        text::line(&format!("- {state}{}{own}: {}", if own.is_empty() { "" } else { ", " }, alert.summary), LINE)
    };
    let closed_line = |alert: &IssueEvent| {
        let state = if alert.cause.starts_with(super::alerts::EXPIRED) { "no longer reported" } else { "resolved" };
        line(&format!("{state} {}", figure::time(alert.at)), alert)
    };
    let parts = [
        ("", annotations.value("description").map(|text| text::cut(text, LINE)).unwrap_or_default()),
        ("Firing:\n", text::list(open.iter().map(|alert| line(alert.severity.as_str(), alert)), LINES, OPEN)),
        (
            "Closed:\n",
            text::list(closed.iter().map(closed_line), LINES, if open.is_empty() { OPEN + CLOSED } else { CLOSED }),
        ),
        ("Labels: ", text::line(&list(labels.iter()), LINE)),
    ];
    let parts = parts.iter().filter(|(_, text)| !text.is_empty()).map(|(title, text)| format!("{title}{text}"));
    let cause = parts.collect::<Vec<_>>().join("\n");
    (IssueDetails::new(severity, summary(key, open.len())).with_cause(cause), annotations)
}

fn summary(key: &IssueKey, open: usize) -> String {
    let count = match open {
        0 => "All alerts closed".to_owned(),
        1 => "1 alert firing".to_owned(),
        _ => format!("{open} alerts firing"),
    };
    let labels = list(key.labels().iter());
    if labels.is_empty() { count } else { text::line(&format!("{count}: {labels}"), LINE) }
}

/// Returns the labels or annotations that are the same in all alerts.
fn shared(alerts: &[&IssueEvent], of: fn(&IssueKey) -> &Labels) -> Labels {
    let first = alerts.first().into_iter().flat_map(|alert| of(&alert.key).iter());
    let shared = first.filter(|(name, value)| alerts.iter().all(|alert| of(&alert.key).value(name) == Some(value)));
    shared.map(|(name, value)| (name.clone(), value.clone())).collect()
}
