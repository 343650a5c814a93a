//! Converts the logged issues that 0.1.7 and earlier versions have saved. Only their remedies show their troubles.

use tidegate_event::IssueKey;
use tidegate_event::internal::{Kind, Trouble};

use super::outage::StateTrouble;
use super::{LogTruncation, NodeFatal, StorageErrors, fatal, storage, truncation};
use crate::remedy::{MORE_MEMORY, NEW_LICENSE, Target};

/// The built-in remedies, by their first words and a later part.
const REMEDIES: [(&str, &str, StateTrouble); 7] = [
    ("Check whether ", "Read the exception and the log lines before it", fatal::remove_cause),
    ("Free space on the node's full volume", "Then start the node", fatal::free_space),
    (MORE_MEMORY, "if it has stopped", fatal::add_memory),
    (NEW_LICENSE, "", fatal::new_license),
    ("Do not raise `MaxTruncation` yet", "", fatal::keep_events),
    ("Check the disk of ", "A restart repairs no chunk", storage::damage),
    ("Disable the automatic restart of ", "Then start it twice", truncation::trouble),
];

/// Returns the trouble behind a saved remedy; `None` for a custom one.
pub(crate) fn trouble(issue: &IssueKey, remedy: &str) -> Option<Trouble> {
    Kind::of(issue).filter(|kind| [NodeFatal::KIND, LogTruncation::KIND, StorageErrors::KIND].contains(&kind.name))?;
    let (.., state) =
        REMEDIES.into_iter().find(|(start, part, _)| remedy.starts_with(start) && remedy.contains(part))?;
    Some(state(&Target::of(issue.resource())))
}
