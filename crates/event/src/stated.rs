//! The values that a key carries next to its identity. A detector has no other way to state them.

use std::sync::Arc;

use crate::problem::ProblemTimes;
use crate::remarks::Remark;
use crate::trouble::Trouble;
use crate::{GroupContent, IssueKey, Labels, Name, Origin};

/// The statements of a detector, a sender or a group about an issue. They are in the JSON form, and the `==` of a key ignores them.
///
/// The ledger adds the source labels and the node address, and completes the times and `within_limit`.
#[derive(Debug, Clone, Default, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Stated {
    pub(crate) annotations: Labels,
    /// The labels of an own issue, such as those of its series.
    pub extra_labels: Labels,
    /// The labels that the configuration sets for its resource. The extra labels take precedence.
    pub source_labels: Labels,
    /// The name of the polled node, if the issue is from a log that names that node in another way.
    pub node_address: Option<Name>,
    /// The ID that it shares with the issues of its kind and cluster that its cause lists.
    pub incident: Option<Name>,
    pub(crate) group: Option<Arc<GroupContent>>,
    /// A short form of the cause, for the issues that this one explains.
    pub reason: Option<Name>,
    /// Whether the value is back within its limit, but not for long enough to close the issue.
    pub within_limit: bool,
    /// Whether its consumer is catching up, so that the issue needs no action.
    pub catching_up: bool,
    /// When the problem began, and when it was last seen.
    pub times: ProblemTimes,
    /// Whether a stream of a stopped service has recovered, and stays open until the streams that it lists have an issue.
    pub waits_for_streams: bool,
    /// Whether the program that runs the router has raised it. It is only set in a key with labels.
    pub raised: bool,
}

impl Stated {
    /// Returns whether the values are equal on which routes, mutes and duplicates depend.
    pub fn has_same_routing(&self, other: &Self) -> bool {
        // It names every field, so that a new one does not compile until it is decided here.
        let Self {
            extra_labels,
            source_labels,
            node_address,
            incident,
            raised,
            annotations: _,
            group: _,
            reason: _,
            within_limit: _,
            catching_up: _,
            times: _,
            waits_for_streams: _,
        } = self;
        (extra_labels, source_labels) == (&other.extra_labels, &other.source_labels)
            && (node_address, incident, raised) == (&other.node_address, &other.incident, &other.raised)
    }
}

/// The statements of a detector that only the ledger needs. They are not saved.
///
/// Read them from the key of a finding. The key of an event keeps those of the first finding, so they can be outdated there.
#[derive(Debug, Clone, Default)]
pub struct Hints {
    /// The nodes that an issue of a whole cluster is about.
    pub nodes: Option<Arc<[Name]>>,
    /// Whether the finding closes the issue only so that a new one can open.
    pub is_replaced: bool,
    /// Whether the cluster accepts no writes.
    pub is_outage: bool,
    /// Set if the node has joined the cluster again since it logged the problem.
    pub remark: Option<Arc<Remark>>,
    /// The statement from which a built-in detector has written its remedy.
    pub trouble: Option<Arc<Trouble>>,
}

/// Returns what a key states next to its identity.
pub fn stated(key: &IssueKey) -> &Stated {
    key.stated()
}

/// Replaces what a key [states](stated).
pub fn with_stated(mut key: IssueKey, stated: Stated) -> IssueKey {
    if *key.stated() != stated {
        *key.stated_mut() = stated;
    }
    key
}

/// Returns a key with the [reason](Stated::reason) for the issues that it explains.
pub fn with_reason(mut key: IssueKey, reason: &str) -> IssueKey {
    key.stated_mut().reason = Some(reason.into());
    key
}

/// Returns a key with its [source labels](Stated::source_labels).
pub fn with_source_labels(mut key: IssueKey, labels: Labels) -> IssueKey {
    if key.stated().source_labels != labels {
        key.stated_mut().source_labels = labels;
    }
    key
}

/// Returns the key of an issue that the program [has raised](Stated::raised).
pub fn as_raised(mut key: IssueKey) -> IssueKey {
    if key.origin() == Origin::Alert {
        key.stated_mut().raised = true;
    }
    key
}

/// Returns whether an issue comes from this process. It then has the configured labels, and its severity can change.
pub fn is_own_or_raised(key: &IssueKey) -> bool {
    key.origin() == Origin::Own || key.stated().raised
}

/// Returns a key with its [incident](Stated::incident).
pub fn with_incident(mut key: IssueKey, incident: Name) -> IssueKey {
    key.stated_mut().incident = Some(incident);
    key
}

/// Returns the key of an issue whose consumer is [catching up](Stated::catching_up).
pub fn as_catching_up(mut key: IssueKey) -> IssueKey {
    key.stated_mut().catching_up = true;
    key
}

/// Sets whether the value of a finding is [back within its limit](Stated::within_limit).
pub fn set_within_limit(key: &mut IssueKey, is_within: bool) {
    if key.stated().within_limit != is_within {
        key.stated_mut().within_limit = is_within;
    }
}

/// Returns the hints in the key of a finding.
pub fn hints(key: &IssueKey) -> &Hints {
    key.hints()
}

/// Returns the key of a finding with changed [`hints`].
pub fn with_hints(mut key: IssueKey, change: impl FnOnce(&mut Hints)) -> IssueKey {
    change(key.hints_mut());
    key
}

/// Returns a key that has the values and the hints of another one, and its own identity.
pub fn with_values_of(mut key: IssueKey, other: &IssueKey) -> IssueKey {
    key.stated_mut().clone_from(other.stated());
    key.hints_mut().clone_from(other.hints());
    key
}
