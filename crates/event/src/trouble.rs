//! A detector's statement about nodes, from which the ledger plans their starts. Its JSON form is a stored format.

use serde::{Deserialize, Serialize};

use crate::Name;

/// The problem of some nodes, with its repair. It states whether a start can help, and leaves the time of that start to the plan.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Trouble {
    /// The observation.
    pub sign: Sign,
    /// The nodes that show it.
    pub nodes: Vec<Name>,
    /// The actions that come before all others, and start no node.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<Name>,
    /// The action that removes the cause, and starts no node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repair: Option<Name>,
    /// The last action. It may stop or restart a node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub afterwards: Option<Name>,
    /// The advice for a node that has logged no cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guess: Option<Name>,
    /// The polled addresses that belong to another cluster, which may be this one after a recovery.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub foreign: Vec<Name>,
}

/// The observation behind a [`Trouble`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sign {
    /// The nodes do not respond.
    Silent,
    /// The node has left the gossip.
    Missing,
    /// The cluster has several voters and no leader, and a voter is down. The nodes are those that do not respond.
    Outage,
    /// The nodes lead without a visible majority, so one may run with `ClusterSize=1`.
    Leaders {
        /// Whether their followers may be a majority, because the cluster has become smaller.
        may_have_shrunk: bool,
    },
    /// The leader has no room for the node, and would shut it down again.
    Surplus,
    /// The node has logged a fatal error.
    Crash {
        /// Whether it may have restarted or survived without a repair.
        may_run: bool,
    },
    /// The next start of the node deletes events.
    Truncation,
    /// The node has deleted those events, and may need another start.
    Truncated,
    /// The node refuses to delete more than `MaxTruncation`, at each start.
    Refusal,
    /// The node's data is damaged, which no start repairs.
    Damage {
        /// The command that checks whether the node may stop.
        stop_check: Name,
    },
    /// The detector has written the plan into its remedy.
    Planned,
    /// The nodes need no start.
    #[default]
    Running,
}

impl Trouble {
    /// Creates a trouble without any action.
    pub fn new(sign: Sign, nodes: impl IntoIterator<Item = Name>) -> Self {
        Self { sign, nodes: nodes.into_iter().collect(), ..Self::default() }
    }

    /// Sets the [repair](Self::repair).
    #[must_use]
    pub fn with_repair(self, repair: impl Into<Name>) -> Self {
        Self { repair: Some(repair.into()), ..self }
    }

    /// Sets the [last action](Self::afterwards).
    #[must_use]
    pub fn with_afterwards(self, action: impl Into<Name>) -> Self {
        Self { afterwards: Some(action.into()), ..self }
    }
}
