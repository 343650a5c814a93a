//! The values that a key carries next to its identity. A detector has no other way to state them.

use std::sync::Arc;

use crate::problem::ProblemTimes;
use crate::remarks::Remark;
use crate::{GroupContent, IssueKey, Labels, Name};

/// What a detector, a sender or a group states about an issue. It is in the JSON form.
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

/// What a detector states only for the ledger. It is not saved with the key, and the key of an event may have that of any finding.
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
}

/// The parts of an ID that a delivery adds to the identity.
#[derive(Debug, Clone, Default)]
pub(crate) struct Alias {
    /// The key that a [plain](crate::IssueEvent::is_plain) one stands for.
    pub(crate) full: Option<IssueKey>,
    /// The hash of the router's name, for the ID in a pager.
    pub(crate) agent: Option<u32>,
}
