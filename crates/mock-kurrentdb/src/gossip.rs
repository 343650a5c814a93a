//! The exchange of views between nodes.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::entry::{Entry, Guid};
use super::world::World;

/// The time after which a node gives up an exchange.
const TIMEOUT: Duration = Duration::from_millis(2_500);
const INTERVAL: Duration = Duration::from_secs(2);
/// The interval of the first rounds after a start, and their number.
const FIRST_INTERVAL: Duration = Duration::from_millis(100);
const FIRST_ROUNDS: u32 = 20;
/// The time after which a dead member is removed.
const DEAD_REMOVED_AFTER: TimeDelta = TimeDelta::seconds(1_800);

/// An exchange without a response.
#[derive(Debug)]
pub(crate) struct Pending {
    until: DateTime<Utc>,
    from: usize,
    to: usize,
    /// The instance of the other node.
    instance: Guid,
}

impl World {
    /// Lets a node exchange its view if its interval has passed.
    pub(crate) fn gossip(&mut self, index: usize) {
        if !self.nodes[index].is_up() || self.now < self.nodes[index].gossips_at {
            return;
        }
        let node = &mut self.nodes[index];
        node.rounds += 1;
        node.gossips_at = self.now + if node.rounds < FIRST_ROUNDS { FIRST_INTERVAL } else { INTERVAL };
        self.refresh(index);
        self.remove_dead_members(index);
        let node = &mut self.nodes[index];
        let mut others: Vec<usize> = (0..node.view.len()).filter(|other| *other != index).collect();
        // Addresses from DNS reach the other nodes as well, although their entries are not in the view yet.
        others.retain(|other| node.view[*other].is_some() || !node.dns_seeds.is_empty() && node.rounds < FIRST_ROUNDS);
        if others.is_empty() {
            return;
        }
        let other = others[usize::try_from(node.random.below(others.len() as u64)).unwrap_or_default()];
        self.exchange(index, other);
    }

    fn exchange(&mut self, from: usize, to: usize) {
        let process = self.nodes[to].process;
        let is_refused = !process.listens(self.now);
        let is_starting = !is_refused && !process.runs();
        let is_slow = self.nodes[to].faults.slow.max(self.nodes[from].faults.slow) >= TIMEOUT;
        let is_dropped = !self.is_connected(from, to) || self.drops_requests(from, to);
        if is_dropped || self.nodes[to].is_frozen() || is_starting || is_slow {
            let instance = self.nodes[from].view[to].as_ref().map(|entry| entry.instance).unwrap_or_default();
            self.pending.push(Pending { until: self.now + TIMEOUT, from, to, instance });
        } else if is_refused {
            self.mark_unreachable(from, to);
        } else {
            self.merge(to, from);
            self.refresh(to);
            self.merge(from, to);
        }
    }

    /// Marks the nodes as dead that did not respond in time.
    pub(crate) fn time_out_exchanges(&mut self) {
        let now = self.now;
        let (expired, pending): (Vec<_>, Vec<_>) = self.pending.drain(..).partition(|exchange| exchange.until <= now);
        self.pending = pending;
        for Pending { from, to, instance, .. } in expired {
            let is_same = self.nodes[from].view[to].as_ref().is_some_and(|entry| entry.instance == instance);
            if self.nodes[from].is_up() && is_same {
                self.mark_unreachable(from, to);
            }
        }
    }

    /// Marks `other` as dead, unless it is the leader: its state depends on the replication connection only.
    fn mark_unreachable(&mut self, index: usize, other: usize) {
        if self.nodes[index].leader != Some(other) {
            self.mark_dead(index, other);
        }
    }

    /// Marks `other` as dead in the view of `index`. Its state stays the same.
    pub(crate) fn mark_dead(&mut self, index: usize, other: usize) {
        let stamp = self.nodes[index].stamp(self.now);
        let entry = self.nodes[index].view[other].as_mut();
        if let Some(entry) = entry.filter(|entry| entry.alive) {
            (entry.alive, entry.stamp) = (false, stamp);
        }
    }

    /// Merges the view of `peer` into that of `index`.
    fn merge(&mut self, index: usize, peer: usize) {
        let view = self.nodes[peer].view.clone();
        let node = &mut self.nodes[index];
        let leader = node.leader;
        for (member, theirs) in view.into_iter().enumerate().filter(|(member, _)| *member != index) {
            let Some(theirs) = theirs else { continue };
            let mine = &mut node.view[member];
            match mine {
                // The entry of the peer itself is always current.
                _ if member == peer => *mine = Some(theirs),
                None if !node.dns_seeds.is_empty() && theirs.is_placeholder() => {}
                None => *mine = Some(theirs),
                Some(mine) if theirs.is_placeholder() || !(mine.is_placeholder() || theirs.is_newer_than(mine)) => {}
                // The connection to the leader decides its state.
                Some(mine) if leader == Some(member) => {
                    *mine = Entry { state: mine.state, alive: mine.alive, ..theirs };
                }
                Some(mine) => *mine = theirs,
            }
        }
        self.remove_dead_members(index);
    }

    fn remove_dead_members(&mut self, index: usize) {
        self.former.retain(|(_, entry)| self.now - entry.stamp <= DEAD_REMOVED_AFTER);
        let node = &mut self.nodes[index];
        if node.state.removes_dead_members() {
            let now = self.now + node.skew;
            for entry in &mut node.view {
                entry.take_if(|entry| !entry.alive && now - entry.stamp > DEAD_REMOVED_AFTER);
            }
        }
    }
}
