//! Backups, commits, and the loss of committed events.

use std::collections::BTreeMap;

use super::State;
use super::cluster::Cluster;
use super::entry::{Epoch, Guid};
use super::log::Truncation;
use super::world::World;

/// A copy of a node's data directory.
#[derive(Debug, Clone, Copy)]
pub struct Backup {
    writer: i64,
    epoch: Epoch,
}

impl Backup {
    /// An empty directory, as on a new volume.
    pub const EMPTY: Self = Self { writer: 0, epoch: Epoch::NONE };
}

/// The part of a log that one leader has written. Parts with the same parent are diverging logs.
#[derive(Debug)]
pub(crate) struct Branch {
    pub(crate) parent: Guid,
    pub(crate) start: i64,
    /// The end of its committed events.
    pub(crate) committed: i64,
}

/// # Backups
impl Cluster {
    /// Copies the data of a node.
    pub fn back_up(&self, node: usize) -> Backup {
        self.with(node, |_| ());
        self.world().data(node - 1)
    }

    /// Replaces the data of a node that is down. The backup can be from another cluster.
    pub fn restore(&self, node: usize, backup: Backup) {
        self.with(node, |node| {
            (node.writer, node.epoch, node.truncation) = (backup.writer, backup.epoch, Truncation::None);
        });
    }

    /// Returns the bytes of committed events that later leaders did not have.
    pub fn lost_bytes(&self) -> i64 {
        self.world().lost
    }

    /// Returns the bytes of all events that any leader has committed, and that none of these copies contains.
    pub fn bytes_missing_from(&self, copies: &[Backup]) -> i64 {
        self.world().missing_from(copies)
    }
}

impl World {
    /// Commits the events of a leader that a majority has.
    pub(crate) fn commit(&mut self, index: usize) {
        if self.nodes[index].state != State::Leader {
            return;
        }
        let positions = || self.replicating(index).map(|voter| self.nodes[voter].writer);
        let has_majority = |end: &i64| positions().filter(|position| position >= end).count() >= self.quorum(index);
        if let Some(end) = positions().filter(has_majority).max() {
            self.nodes[index].committed = end.max(self.nodes[index].committed);
            self.committed = self.committed.max(end);
            if let Some(branch) = self.branches.get_mut(&self.nodes[index].epoch.id) {
                branch.committed = branch.committed.max(end);
            }
        }
    }

    /// Starts the epoch of a new leader, whose log becomes that of the cluster.
    pub(crate) fn begin_epoch(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let kept = self.committed.min(node.writer);
        self.lost += self.committed - kept;
        (self.committed, node.committed) = (kept, kept);
        let branch = Branch { parent: node.epoch.id, start: node.writer, committed: node.writer };
        node.epoch = Epoch { position: node.writer, number: node.epoch.number + 1, id: Guid::new(&mut node.random) };
        self.branches.insert(node.epoch.id, branch);
    }

    /// Returns whether a node has committed events that its leader lacks.
    pub(crate) fn has_lost_events(&self, index: usize, leader: usize) -> bool {
        self.missing_from(&[self.data(leader), self.data(index)]) < self.missing_from(&[self.data(leader)])
    }

    /// Deletes the end of a node's log, from the position at which it differs from the log of `leader`.
    pub(crate) fn truncate(&mut self, index: usize, leader: usize) {
        let of_leader: BTreeMap<Guid, i64> = self.ends(self.data(leader)).collect();
        let common = self.ends(self.data(index)).find_map(|(id, end)| Some(end.min(*of_leader.get(&id)?)));
        let epoch = self.nodes[leader].epoch;
        let node = &mut self.nodes[index];
        (node.writer, node.epoch) = (common.unwrap_or_default(), epoch);
    }

    fn data(&self, index: usize) -> Backup {
        Backup { writer: self.nodes[index].writer, epoch: self.nodes[index].epoch }
    }

    fn missing_from(&self, copies: &[Backup]) -> i64 {
        let mut kept: BTreeMap<Guid, i64> = BTreeMap::new();
        for (id, end) in copies.iter().flat_map(|copy| self.ends(*copy)) {
            let longest = kept.entry(id).or_default();
            *longest = end.max(*longest);
        }
        let missing = |(id, branch): (&Guid, &Branch)| {
            let end = kept.get(id).copied().unwrap_or_default().max(branch.start);
            (branch.committed - end).max(0)
        };
        self.branches.iter().map(missing).sum()
    }

    /// Returns the epochs of a log, newest first, each with the position at which the log leaves it.
    fn ends(&self, data: Backup) -> impl Iterator<Item = (Guid, i64)> {
        std::iter::successors(Some((data.epoch.id, data.writer)), |(id, end)| {
            self.branches.get(id).map(|branch| (branch.parent, branch.start.min(*end)))
        })
    }
}
