//! The steps of a plan.

use tidegate_event::Name;
use tidegate_event::internal::{Circumstances, Precaution};

/// The steps for the nodes of a cluster, in the order in which they are done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Plan {
    pub(super) steps: Vec<Step>,
    /// Whether it has the steps for all troubles of the cluster.
    pub(crate) is_whole: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    StartNoNode(Ban),
    /// The other steps apply if the condition does not.
    StartNoNodeIf(Condition),
    /// A detector's action before all others.
    Check(Name),
    CheckServers(Vec<Name>),
    /// The check in an outage, with the nodes that do not respond.
    CheckCluster(Vec<Name>),
    /// An empty or restored node that votes can elect a leader that lacks acknowledged events.
    StopEmptyNodes,
    Copy {
        nodes: Vec<Name>,
        why: Danger,
    },
    Repair {
        nodes: Vec<Name>,
        text: Name,
        is_logged: bool,
    },
    Start {
        nodes: Vec<Name>,
        how: Start,
    },
    /// It starts the nodes that no earlier step has started or stopped.
    StartOthers {
        except: Vec<Name>,
    },
    /// It empties a node, and starts it.
    ReplaceData {
        node: Name,
        stop_check: Name,
    },
    /// It refers to the guide.
    Recover {
        nodes: Vec<Name>,
        why: Recovery,
    },
    /// A detector's last action, which may stop or restart a node.
    Afterwards(Name),
}

/// The reason to start no node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Ban {
    /// One of these leaders may run with `ClusterSize=1`. The others would elect their own leader, and erase its events.
    Leaders { nodes: Vec<Name>, may_have_shrunk: bool },
    /// A node with the last copy of lost events may be running.
    RunningCopy,
}

/// A reason to start no node that only a person can check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Condition {
    /// This former leader may have run with `ClusterSize=1`.
    RanAlone(Name),
    RecoveredOn(Vec<Name>),
}

/// The reason why a start erases events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Danger {
    LastCopy,
    Truncation,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    /// A node exits after its truncation.
    Twice,
    AfterRepair,
    /// The node may only be cut off.
    IfStopped,
    Missing,
}

/// The reason to go to the guide.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Recovery {
    LastCopy,
    /// People may need the events of a truncation.
    DeletedEvents,
    NoStartHelps,
    /// The starts may not end the outage.
    NoLeader,
}

impl Plan {
    /// Returns whether both have the same steps.
    pub(crate) fn equals(&self, other: &Self) -> bool {
        self.steps == other.steps
    }

    /// Returns its bans and precautions, which decide when a message is edited.
    pub(crate) fn circumstances(&self) -> Circumstances {
        let mut all = Circumstances::default();
        for step in &self.steps {
            match step {
                Step::StartNoNode(_) => all.forbids_start = true,
                Step::StartNoNodeIf(Condition::RanAlone(_)) => all.had_lone_leader = true,
                Step::StartNoNodeIf(Condition::RecoveredOn(_)) => all.precautions.extend([Precaution::RecoveryCheck]),
                Step::StopEmptyNodes => all.precautions.extend([Precaution::SafeOrder]),
                Step::Copy { nodes, why } => {
                    if *why == Danger::LastCopy {
                        all.last_copies = u8::try_from(nodes.len()).unwrap_or(u8::MAX);
                    }
                    all.precautions.extend(nodes.iter().cloned().map(Precaution::Copy));
                }
                Step::Repair { nodes, is_logged: true, .. } => {
                    all.precautions.extend(nodes.iter().cloned().map(Precaution::Repair));
                }
                Step::Recover { nodes, why: Recovery::NoStartHelps } => {
                    all.precautions.extend(nodes.iter().cloned().map(Precaution::NoStart));
                }
                Step::ReplaceData { node, .. } => all.precautions.extend([Precaution::NoStart(node.clone())]),
                Step::Repair { is_logged: false, .. }
                | Step::Check(_)
                | Step::CheckServers(_)
                | Step::CheckCluster(_)
                | Step::Start { .. }
                | Step::StartOthers { .. }
                | Step::Recover { .. }
                | Step::Afterwards(_) => {}
            }
        }
        all
    }
}
