//! Adds the reason that a node has logged to the issue that shows that it is down.

use tidegate_event::internal::{Kind, nodes};
use tidegate_event::{IssueEvent, IssueKey, Resource};

use crate::IssueDetails;
use crate::consensus::host;

/// Adds one sentence from the latest of the `open` issues that explains `outage`.
pub(crate) fn add<'a>(outage: &IssueKey, details: &mut IssueDetails, open: impl Iterator<Item = &'a IssueEvent>) {
    let Some(kind) = Kind::of(outage).filter(|kind| !kind.explained_by.is_empty()) else { return };
    let logged = open.filter(|issue| kind.explained_by.contains(&&**issue.key.kind()));
    let explaining = logged.filter(|issue| concerns(outage, issue.key.resource()));
    let Some(logged) = explaining.max_by_key(|logged| logged.at) else { return };
    let reason = logged.cause.split(". ").next().unwrap_or_default().trim_end_matches('.');
    details.cause = format!("{} {}: {reason}.", details.cause, logged.summary);
}

/// Returns whether an outage concerns the node of a log. A log source may name it without its port.
fn concerns(outage: &IssueKey, log: &Resource) -> bool {
    let Some(logger) = &log.node else { return false };
    let has_node = nodes(outage).iter().any(|node| node == logger || host(node) == &**logger);
    outage.resource().cluster == log.cluster && has_node
}
