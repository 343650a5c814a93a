use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

use chrono::{DateTime, Utc};

use crate::{Name, Resource};

/// One round of gossip: the members of a cluster as each of its nodes sees them at the same moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterViews {
    /// The cluster.
    pub resource: Resource,
    /// The local time at which the nodes were queried.
    pub at: DateTime<Utc>,
    /// The expected number of voting members, if known. Read-only replicas do not vote.
    pub expected: Option<u32>,
    /// The result for each queried node.
    pub nodes: Vec<NodeView>,
}

/// The result of querying one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeView {
    /// The name under which the node was queried.
    pub node: Name,
    /// The view of the node, or the error of the query.
    pub view: Result<View, ViewError>,
}

/// The cluster as one node sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct View {
    /// A hash that is equal for two nodes exactly if their views agree. It leaves out values that change all the time,
    /// such as log positions and timestamps. [`View::new`] computes it.
    pub digest: u128,
    /// The name of the node's own entry in `members`, if it has one.
    pub own: Option<Name>,
    /// The number of listed seeds: configured addresses at which the node has not found a member yet.
    pub seeds: u32,
    /// The known members of the cluster.
    pub members: Vec<Member>,
}

/// A member of a cluster as one node sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The name of the member, usually `host:port`.
    pub node: Name,
    /// The state as the database names it, such as `Follower`.
    pub state: Name,
    /// The role that corresponds to the state.
    pub role: MemberRole,
    /// Whether the member is considered alive.
    pub alive: bool,
    /// Whether it is a read-only replica. Replicas do not vote.
    pub read_only: bool,
    /// The end of its log in bytes, if known. It changes all the time, so [`View::digest`] leaves it out.
    pub written: Option<u64>,
    /// More properties to compare between views, in the same order in every view.
    pub details: Vec<Detail>,
}

/// A property of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Detail {
    /// The name, such as `version` or `epoch`.
    pub name: Name,
    /// The value, formatted for people.
    pub value: Name,
}

impl Detail {
    /// The [name](Detail::name) of the property that holds the database version.
    pub const VERSION: &'static str = "version";
    /// The name of the property that identifies the member's process.
    pub const INSTANCE: &'static str = "instance";
    /// The name of the property that holds the last term of a leader.
    pub const EPOCH: &'static str = "epoch";
    /// The name of the property that holds the address for clients.
    pub const ADDRESS: &'static str = "address";
}

/// The role of a cluster member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum MemberRole {
    /// The leader.
    Leader,
    /// A follower or read-only replica that is up to date.
    Follower,
    /// A member that copies missing data. This can take hours and is normal.
    CatchingUp,
    /// A member that changes its state, usually for seconds only.
    Converging,
    /// A member that has no leader.
    Leaderless,
    /// A member that is shutting down.
    Leaving,
}

/// A failed query of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ViewError {
    /// The kind of failure.
    pub kind: ViewErrorKind,
    /// The failure as text for people, without the name of the node.
    pub message: String,
}

/// The kinds of [`ViewError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ViewErrorKind {
    /// The connection was refused, or the network is unreachable.
    Refused,
    /// No response within the timeout.
    TimedOut,
    /// The TLS handshake failed, for example because of an invalid certificate.
    Tls,
    /// The node rejected the credentials.
    Unauthorized,
    /// The node reported that it is unavailable.
    Unavailable,
    /// The response is invalid.
    Malformed,
    /// The node belongs to another cluster.
    ForeignCluster,
}

impl ClusterViews {
    /// Returns the bytes of its contents, without the struct itself.
    pub(crate) fn text_bytes(&self) -> usize {
        self.resource.text_bytes() + self.nodes.iter().map(NodeView::size_bytes).sum::<usize>()
    }
}

impl NodeView {
    fn size_bytes(&self) -> usize {
        let view = match &self.view {
            Ok(view) => {
                view.own.as_ref().map_or(0, |own| own.len())
                    + view.members.iter().map(Member::size_bytes).sum::<usize>()
            }
            Err(error) => error.message.len(),
        };
        size_of::<Self>() + self.node.len() + view
    }
}

impl View {
    /// Creates the view of the member `own`, without seeds.
    ///
    /// The [digest](Self::digest) ignores the order of the members and their [`written`](Member::written) positions. It can
    /// change with the build, so do not store it.
    pub fn new(own: impl Into<Name>, members: impl IntoIterator<Item = Member>) -> Self {
        let (own, members): (Name, Vec<Member>) = (own.into(), members.into_iter().collect());
        let digest = members.iter().map(|member| u128::from(member.digest())).sum();
        Self { digest, own: members.iter().any(|member| member.node == own).then_some(own), seeds: 0, members }
    }

    /// Returns the node's own entry, if it lists itself.
    pub fn own_member(&self) -> Option<&Member> {
        let own = self.own.as_ref()?;
        self.members.iter().find(|member| member.node == *own)
    }
}

impl Member {
    /// Returns the value of a property.
    pub fn detail(&self, name: &str) -> Option<&Name> {
        self.details.iter().find(|detail| *detail.name == *name).map(|detail| &detail.value)
    }

    fn digest(&self) -> u64 {
        let Self { node, state, role, alive, read_only, written: _, details } = self;
        let mut hasher = DefaultHasher::new();
        (node, state, role, alive, read_only).hash(&mut hasher);
        for detail in details {
            (&detail.name, &detail.value).hash(&mut hasher);
        }
        hasher.finish()
    }

    fn size_bytes(&self) -> usize {
        let detail = |detail: &Detail| size_of::<Detail>() + detail.name.len() + detail.value.len();
        size_of::<Self>() + self.node.len() + self.state.len() + self.details.iter().map(detail).sum::<usize>()
    }
}

impl fmt::Display for ViewError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ViewError {}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: &str) -> Member {
        let details = vec![Detail { name: Detail::EPOCH.into(), value: "1".into() }];
        Member {
            node: node.into(),
            state: "Follower".into(),
            role: MemberRole::Follower,
            alive: true,
            read_only: false,
            written: None,
            details,
        }
    }

    #[test]
    fn digest_ignores_the_order_the_positions_and_the_viewer() {
        let view = View::new("a", [member("a"), member("b")]);
        let other = View::new("c", [Member { written: Some(9), ..member("b") }, member("a")]);
        assert_eq!(view.digest, other.digest);
        assert_eq!((view.own.as_deref(), other.own), (Some("a"), None));
    }

    #[test]
    fn digest_shows_which_member_differs() {
        let changes: [fn(&mut Member); 6] = [
            |member| member.node = "c".into(),
            |member| member.state = "Clone".into(),
            |member| member.role = MemberRole::Leader,
            |member| member.alive = false,
            |member| member.read_only = true,
            |member| member.details[0].value = "2".into(),
        ];
        for change in changes {
            let [first, second] = [0, 1].map(|index| {
                let mut members = [member("a"), member("b")];
                change(&mut members[index]);
                View::new("a", members).digest
            });
            assert_ne!(first, second);
        }
    }
}
