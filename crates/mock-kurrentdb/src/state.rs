use std::fmt;

/// The state of a node, with the names and the order of the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum State {
    /// It has just started.
    Initializing,
    /// It looks for a leader before it requests elections.
    DiscoverLeader,
    /// It has no leader. Elections start if there is a quorum.
    Unknown,
    /// It has found a leader.
    PreReplica,
    /// It copies the events that it missed.
    CatchingUp,
    /// It follows a leader.
    Follower,
    /// It was elected.
    PreLeader,
    /// It leads.
    Leader,
    /// A configured address without a known member.
    Manager,
    /// Its process ends soon.
    ShuttingDown,
    /// A read-only replica without a leader.
    ReadOnlyLeaderless,
    /// A read-only replica that has found a leader.
    PreReadOnlyReplica,
    /// A read-only replica that follows a leader.
    ReadOnlyReplica,
    /// A leader that resigns on request.
    ResigningLeader,
}

impl State {
    /// Returns whether the node follows a leader and does not report that it is behind.
    pub(crate) fn follows(self) -> bool {
        matches!(self, Self::Follower | Self::ReadOnlyReplica)
    }

    /// Returns whether the node removes members that are dead for long.
    pub(crate) fn removes_dead_members(self) -> bool {
        self > Self::Unknown && self != Self::ReadOnlyLeaderless
    }

    /// Returns the name in the metric `statuses`.
    pub(crate) fn status(self) -> String {
        match self {
            Self::PreLeader => "PreLeader - WaitingForChaser".to_owned(),
            other => other.to_string(),
        }
    }
}

/// The name in gossip: `Follower`.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}
