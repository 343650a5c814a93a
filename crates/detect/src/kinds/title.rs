//! The titles of issues whose problem has ended. They name the problem, and claim nothing about the present.

use tidegate_event::internal::Kind;
use tidegate_event::{IssueKey, Origin};

use crate::Ledger;
use crate::machine::Heap;

/// Returns whether tidegate has written the summary of an issue, and not a user's rule or detector.
pub(crate) fn is_known(key: &IssueKey) -> bool {
    Kind::of(key).is_some()
}

/// Returns the title, such as `High load on node n1 of cluster orders`; `None` for an unknown kind without its own.
pub(crate) fn of(key: &IssueKey) -> Option<String> {
    if key.origin() == Origin::Own
        && let Some(title) = key.annotations().value(Ledger::TITLE)
    {
        return Some(title.to_string());
    }
    let start = Kind::of(key)?.title;
    let resource = key.resource();
    let problem = || [" of", " on", " in", " with"].iter().find_map(|word| start.strip_suffix(word)).unwrap_or(start);
    Some(match (&**key.kind(), resource.part.as_deref()) {
        ("source-unavailable", None) => "Delayed polls".to_owned(),
        ("memory-usage", Some(Heap::PART)) => format!("High heap usage on {}", resource.without_part()),
        ("store-failing", _) => problem().to_owned(),
        _ if resource.is_empty() => problem().to_owned(),
        _ => format!("{start} {resource}"),
    })
}
