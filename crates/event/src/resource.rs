use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// A shared string.
pub type Name = Arc<str>;

/// The cluster, node or part of a node that an event concerns. Absent names are left out of the JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Resource {
    /// The name of the database cluster, as configured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<Name>,
    /// The node, usually `host:port`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<Name>,
    /// A component of a node, such as a volume, a network interface or a subscription.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<Name>,
}

impl Resource {
    /// Creates an empty resource.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the cluster.
    pub fn with_cluster(mut self, cluster: impl Into<Name>) -> Self {
        self.cluster = Some(cluster.into());
        self
    }

    /// Sets the node.
    pub fn with_node(mut self, node: impl Into<Name>) -> Self {
        self.node = Some(node.into());
        self
    }

    /// Sets the part.
    pub fn with_part(mut self, part: impl Into<Name>) -> Self {
        self.part = Some(part.into());
        self
    }

    /// Returns the node or cluster that the part belongs to.
    #[inline]
    pub fn without_part(&self) -> Self {
        Self { part: None, ..self.clone() }
    }

    /// Returns whether the resource has no names.
    pub fn is_empty(&self) -> bool {
        self.cluster.is_none() && self.node.is_none() && self.part.is_none()
    }

    /// Returns whether `other` is this resource or belongs to it: a cluster covers its nodes, a node its volumes.
    ///
    /// The empty resource covers only itself, so that retiring it by accident has no effect.
    pub fn covers(&self, other: &Self) -> bool {
        let within = |mine: &Option<Name>, theirs: &Option<Name>| mine.is_none() || mine == theirs;
        self == other
            || (!self.is_empty()
                && within(&self.cluster, &other.cluster)
                && within(&self.node, &other.node)
                && within(&self.part, &other.part))
    }

    /// Returns whether it has the same cluster and node as `other`. It is fast for clones, which share their names.
    #[doc(hidden)]
    #[inline]
    pub fn has_same_node(&self, other: &Self) -> bool {
        let is_same = |one: &Option<Name>, other: &Option<Name>| match (one, other) {
            (Some(one), Some(other)) => Arc::ptr_eq(one, other) || one == other,
            (one, other) => one.is_none() && other.is_none(),
        };
        is_same(&self.cluster, &other.cluster) && is_same(&self.node, &other.node)
    }

    /// Returns the bytes of its names, without regard to sharing.
    #[inline]
    pub(crate) fn text_bytes(&self) -> usize {
        [&self.cluster, &self.node, &self.part].into_iter().flatten().map(|name| name.len()).sum()
    }
}

/// Writes the resource for people: `/var on node 10.0.0.1:2113 of cluster orders`.
impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut joint = "";
        // The part of a subscription is in the IDs of issues, so only its text can name the stream as such.
        if let Some(part) = self.part.as_ref().filter(|part| part.starts_with("subscription ")) {
            f.write_str(&part.replacen(" on ", " on stream ", 1))?;
            joint = " in ";
        } else if let Some(part) = &self.part {
            write!(f, "{part}")?;
            joint = " on ";
        }
        if let Some(node) = &self.node {
            write!(f, "{joint}node {node}")?;
            joint = " of ";
        }
        match &self.cluster {
            Some(cluster) => write!(f, "{joint}cluster {cluster}"),
            None if joint.is_empty() => f.write_str("no resource"),
            None => Ok(()),
        }
    }
}
