//! Backups, commits, and the loss of committed events.

use super::State;
use super::cluster::Cluster;
use super::entry::Epoch;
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

/// # Backups
impl Cluster {
    /// Copies the data of a node.
    pub fn back_up(&self, node: usize) -> Backup {
        self.with(node, |node| Backup { writer: node.writer, epoch: node.epoch })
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
        }
    }

    /// Makes the log of a new leader that of the cluster.
    pub(crate) fn adopt_log(&mut self, index: usize) {
        let kept = self.committed.min(self.nodes[index].writer);
        self.lost += self.committed - kept;
        (self.committed, self.nodes[index].committed) = (kept, kept);
    }
}
