//! The values of an issue event that its key carries, although they are not part of the identity.
//!
//! `IssueEvent` cannot hold them, because programs create it with all its fields.

use std::sync::Arc;

use serde::Serialize;

use crate::{Acknowledgement, GroupContent, Guide, IssueEvent, Labels, Name, Notice, Stability};

/// The attachments that are in the JSON form, and so survive a restart.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Saved {
    #[serde(skip_serializing_if = "Labels::is_empty")]
    pub(crate) annotations: Labels,
    /// The labels of an own issue, such as those of its series.
    #[serde(skip_serializing_if = "Labels::is_empty")]
    pub extra_labels: Labels,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) group: Option<Arc<GroupContent>>,
    /// The acknowledgement of the episode.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acknowledgement: Option<Arc<Acknowledgement>>,
    /// Whether the problem comes and goes.
    #[serde(skip_serializing_if = "is_steady")]
    pub stability: Stability,
    /// The sentences that the ledger has added at the end of the cause, each with a leading space.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notes: Option<Name>,
    /// A short form of the cause, for the issues that this one explains.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<Name>,
}

/// The attachments that are set again for each finding or delivery.
#[derive(Debug, Clone, Default)]
pub(crate) struct Transient {
    pub(crate) guide: Option<Guide>,
    pub(crate) notice: Option<Notice>,
    /// The address of the page of the episode.
    pub(crate) url: Option<Name>,
    /// The nodes that an issue of a whole cluster is about.
    pub(crate) nodes: Option<Arc<[Name]>>,
    /// The event that a plain one stands for.
    pub(crate) full: Option<Arc<IssueEvent>>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_steady(stability: &Stability) -> bool {
    *stability == Stability::Steady
}
