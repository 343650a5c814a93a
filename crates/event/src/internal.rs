//! Items for the other crates of tidegate. They can change in any version.

pub use crate::kind::{API_INTEGRATIONS_FAILING, Incident, Kind};
pub use crate::signal::{LOGS_PART, METRICS_PART};
use crate::{IssueKey, Name};

/// Returns the key of an issue of a whole cluster, with the nodes that it is about. They are not part of the identity.
pub fn with_nodes(mut key: IssueKey, nodes: Vec<Name>) -> IssueKey {
    key.attachments_mut().nodes = Some(nodes.into());
    key
}

/// Returns the nodes that an issue is about: that of its resource, or else those of [`with_nodes`].
pub fn nodes(key: &IssueKey) -> &[Name] {
    match &key.resource().node {
        Some(node) => std::slice::from_ref(node),
        None => key.attachments().nodes.as_deref().unwrap_or_default(),
    }
}
