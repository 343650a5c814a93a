//! The node agents in `tidegate status`.

use std::fmt::Write as _;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate::event::figure;
use tidegate::forward::NodeReport;
use tidegate::sinks::console::escape;

/// The most nodes in the list, unless all are requested.
const LISTED: usize = 20;

/// Lists the nodes with their last report, those with a problem first. Empty if there are none.
pub(crate) fn describe(reports: &[NodeReport], now: DateTime<Utc>, is_complete: bool) -> String {
    let mut reports: Vec<&NodeReport> = reports.iter().collect();
    reports.sort_by_key(|report| report.problem.is_none());
    let (listed, others) = reports.split_at(if is_complete { reports.len() } else { reports.len().min(LISTED) });
    let mut text = String::from(if listed.is_empty() { "" } else { "Node agents:\n" });
    // Writing to a String cannot fail.
    for NodeReport { node, at, problem } in listed {
        // The form of `nodes` and `removed` in the source `agents`.
        let name = node.cluster.iter().chain(&node.node).map(|name| &**name).collect::<Vec<_>>().join("/");
        let age = at.map(|at| figure::span(TimeDelta::seconds((now - at).num_seconds().max(0))));
        let state = match (age, problem) {
            (None, _) => "no report yet".to_owned(),
            (Some(age), None) => format!("last report {age} ago"),
            (Some(age), Some(problem)) => format!("last report {age} ago; {problem}"),
        };
        let _ = writeln!(text, "  {}", escape(&format!("{name}: {state}")));
    }
    if !others.is_empty() {
        let _ = writeln!(text, "  Use --all for the other node agents ({}).", others.len());
    }
    text
}
