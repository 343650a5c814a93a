//! Finds the nodes that the leader shuts down, because it already has all voters of its `ClusterSize`.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::{ClusterState, LogRecord, Name};

use super::fault::NodeFault;
use super::node_faults::NodeFaults;
use crate::pod::writer;

/// The age in milliseconds up to which a line counts. An older one may be about another size.
const RECENT: i64 = 120_000;

#[derive(Debug, Default)]
pub(super) struct Surplus {
    /// The nodes that have logged such a shutdown, by the names of their logs. Each has the number of voters without it, once a
    /// round has shown that.
    logged: BTreeMap<Name, Option<usize>>,
    /// The nodes that were surplus, and have not run since.
    pub(super) nodes: BTreeSet<Name>,
}

#[inline]
pub(super) fn is_reported_by(record: &LogRecord) -> bool {
    record.message.starts_with("=====") && record.message.contains("SURPLUS OF NODES")
}

impl Surplus {
    pub(super) fn add(&mut self, record: &LogRecord, now: i64) -> Option<()> {
        if now - record.at.timestamp_millis() > RECENT {
            return None;
        }
        let node = writer(record).node.clone()?;
        self.logged.insert(node, None);
        Some(())
    }

    /// Replaces the faults of the dead voters for which the leader has no room.
    pub(super) fn explain(&mut self, faults: &mut NodeFaults, state: &ClusterState) {
        self.nodes.retain(|name| state.node(name).is_some_and(|node| !node.is_alive()));
        let Some(leader) = state.leader().filter(|leader| !state.lacks_majority(leader)) else { return };
        let voters = state.voters().filter(|node| node.is_voting()).count();
        self.logged
            .retain(|log, _| state.resolve(log).is_some_and(|node| !node.is_voting() || node.own_position().is_none()));
        for node in state.voters().filter(|node| node.is_down() && node.instance.is_some()) {
            let logged =
                self.logged.iter_mut().find(|(log, _)| state.resolve(log).is_some_and(|one| one.name == node.name));
            let logged = logged.map(|(_, size)| *size.insert(voters.max(size.unwrap_or_default())));
            // An even number is no size: a further node has stopped since.
            if let Some(size) =
                state.size.of_leader.or(logged.filter(|size| size % 2 == 1)).filter(|size| voters >= *size)
                && let Some(fault) = faults.get_mut(&node.name)
            {
                *fault = NodeFault::Surplus { leader: leader.name.clone(), size, is_logged: logged.is_some() };
                self.nodes.insert(node.name.clone());
            }
        }
    }
}
