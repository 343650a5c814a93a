//! Whether a cluster with a leader commits writes. Its gossip stays healthy while a disk hangs.
//!
//! A leader keeps its role while its disk hangs. On an idle cluster, the fault becomes visible only after a client has
//! tried to write.

use tidegate_event::Name;
use tidegate_event::internal::{Sign, Trouble};

use super::words::{list, machines, with_verb};
use crate::figure::elapsed;

/// What the positions of a round show about commits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Commits {
    /// There was no recent write, or the source reports no positions.
    None,
    Seen,
    /// A write waits, but not for long yet.
    Undecided,
    Stopped(Stop),
}

/// A write that is not committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Stop {
    /// The nodes that it waits for: the leader, or else followers.
    pub(super) nodes: Vec<Name>,
    /// The voting nodes that are down, and so cannot take their place.
    pub(super) down: Vec<Name>,
    pub(super) cause: StopCause,
    /// How long it has waited, in milliseconds.
    pub(super) waited: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StopCause {
    LeaderWriter,
    /// The leader flushes it, but does not commit it.
    Leader,
    FollowerWriters,
    /// The followers have not written it.
    Replication,
}

impl Commits {
    pub(super) fn stop(&self) -> Option<&Stop> {
        match self {
            Self::Stopped(stop) => Some(stop),
            _ => None,
        }
    }
}

impl Stop {
    /// Describes the state in a few words. `cluster`: such as `cluster orders`.
    pub(super) fn headline(&self, cluster: &str) -> String {
        let nodes = list(&self.nodes);
        let cause = match self.cause {
            StopCause::LeaderWriter => format!("the writer of its leader {nodes} is blocked"),
            StopCause::FollowerWriters => format!("the writer is blocked on {nodes}"),
            StopCause::Replication => format!("replication to {nodes} has stopped"),
            StopCause::Leader => format!("its leader {nodes} does not complete them"),
        };
        let down = self.down_nodes().map(|down| format!(", and {down}"));
        format!("{cluster} commits no writes: {cause}{}", down.unwrap_or_default())
    }

    /// Describes the observations.
    pub(super) fn cause(&self) -> String {
        self.wait() + &self.down_nodes().map(|down| format!(" In addition, {down}.")).unwrap_or_default()
    }

    fn down_nodes(&self) -> Option<String> {
        let verb = if self.down.len() == 1 { "is" } else { "are" };
        (!self.down.is_empty()).then(|| format!("{} {verb} down", list(&self.down)))
    }

    fn wait(&self) -> String {
        let waited = format!("A write has waited for at least {}, without any commit.", elapsed(self.waited));
        match self.cause {
            StopCause::LeaderWriter => {
                format!("{waited} The leader {} does not flush it to its disk, and keeps its role.", list(&self.nodes))
            }
            StopCause::FollowerWriters => {
                format!("{waited} It needs a majority, but {} nothing to disk.", with_verb(&self.nodes, "write"))
            }
            StopCause::Replication => {
                format!("{waited} It needs a majority, but has not reached {}.", list(&self.nodes))
            }
            StopCause::Leader => {
                format!("{waited} The leader {} appends to its log, and keeps its role.", list(&self.nodes))
            }
        }
    }

    /// Returns the trouble, with the next steps.
    pub(super) fn trouble(&self, has_one_voter: bool) -> Trouble {
        let disks = check_disks(&self.nodes);
        let mut checks = vec![Name::from(&*disks)];
        let afterwards = match self.cause {
            _ if has_one_voter => Some("If it does not recover, restart KurrentDB."),
            StopCause::LeaderWriter | StopCause::Leader if self.down.is_empty() => {
                Some("If it does not recover, stop KurrentDB there, so that another node leads.")
            }
            StopCause::LeaderWriter | StopCause::Leader => {
                Some("If the leader does not recover, stop it once the other nodes run, so that one of them leads.")
            }
            StopCause::FollowerWriters => {
                checks = vec![format!("{disks} Writes continue when a majority of the nodes can flush.").into()];
                None
            }
            StopCause::Replication => {
                checks.push("Then check the replication port (1112) of the leader.".into());
                None
            }
        };
        let sign = if self.down.is_empty() { Sign::Running } else { Sign::Silent };
        Trouble { checks, afterwards: afterwards.map(Into::into), ..Trouble::new(sign, self.down.clone()) }
    }
}

/// Returns the first step for nodes whose disks may hang.
pub(super) fn check_disks(nodes: &[Name]) -> String {
    format!("On {}, check the disk: `iostat -x 1 5`; `sudo dmesg -T`.", machines(nodes))
}
