//! The positions of the senders, by which the central agent recognises repeated events.
//!
//! Lines count again if the state directory of a node is replaced, or if `tidegate replay` runs on the node. With a log
//! integration, a takeover just after a batch can also count that batch twice.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::Resource;
use tidegate_event::internal::stable_hash;

use crate::wire::{Item, Pulse};

/// The most positions. A further one replaces the one that has been silent for the longest time.
pub(crate) const MAX_POSITIONS: usize = 2000;

/// The positions, by the [`key`] of the sender's log and node.
///
/// Up to version 0.1.5, the key was the identity of the log. Each node of that log starts at such a position.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Positions(BTreeMap<u64, Position>);

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct Position {
    /// The position after the last accepted event.
    next: u64,
    /// The time of the newest accepted pulse by the node's clock, in milliseconds.
    pulse: i64,
    /// The time of the last batch, in seconds.
    seen: i64,
}

/// Returns the key for a node in a log. A copy of a state directory has the same log, but another node.
fn key(log: u64, node: &Resource) -> u64 {
    let names = [&node.cluster, &node.node].map(|name| name.as_deref().unwrap_or_default());
    stable_hash(log.to_le_bytes().into_iter().chain(names.into_iter().flat_map(|name| name.bytes().chain([0xff]))))
}

impl Positions {
    /// Removes the items that were accepted before, and advances the positions.
    pub(crate) fn keep_new(&mut self, items: &mut Vec<Item>, now: DateTime<Utc>) {
        for item in &*items {
            self.forget_restored(item, now);
        }
        let last = items.iter().rev().find_map(|item| item.position);
        items.retain(|item| self.advance(item, now));
        // No later batch repeats an event from before the upgrade.
        if let Some((log, number)) = last
            && self.0.get(&log).is_some_and(|former| number >= former.next)
        {
            self.0.remove(&log);
        }
    }

    /// Returns whether each sender has reached its position in `other`.
    pub(crate) fn have_reached(&self, other: &Self) -> bool {
        other.0.iter().all(|(key, other)| self.0.get(key).is_some_and(|own| own.next >= other.next))
    }

    /// Resets the position in a log that was restored from a backup. Such a log has a new pulse at an old position.
    fn forget_restored(&mut self, item: &Item, now: DateTime<Utc>) {
        let (Some((log, number)), Some(pulse)) = (item.position, Pulse::of(&item.event)) else { return };
        let known = self.position(log, &pulse.node, now);
        if number < known.next && pulse.at.timestamp_millis() > known.pulse {
            tracing::warn!(node = %pulse.node, "the state folder of a node agent was restored or copied");
            *known = Position { seen: known.seen, ..Position::default() };
        }
    }

    /// Returns whether the item is new.
    fn advance(&mut self, item: &Item, now: DateTime<Utc>) -> bool {
        let Some((log, number)) = item.position else { return true };
        let position = self.position(log, item.event.resource(), now);
        if number < position.next {
            return false;
        }
        position.next = number.saturating_add(1);
        if let Some(pulse) = Pulse::of(&item.event) {
            position.pulse = position.pulse.max(pulse.at.timestamp_millis());
        }
        true
    }

    /// Returns the position of a node that has sent an event, and adds it if it is missing.
    fn position(&mut self, log: u64, node: &Resource, now: DateTime<Utc>) -> &mut Position {
        let key = key(log, node);
        let first = self.0.get(&log).copied().unwrap_or_default();
        if self.0.len() >= MAX_POSITIONS
            && !self.0.contains_key(&key)
            && let Some((&oldest, _)) = self.0.iter().min_by_key(|(_, position)| position.seen)
        {
            self.0.remove(&oldest);
        }
        let position = self.0.entry(key).or_insert(first);
        position.seen = now.timestamp();
        position
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_saved_key_never_changes() {
        assert_eq!(key(7, &Resource::new().with_cluster("orders").with_node("db1:2113")), 0x5df0_fd13_e553_3cb9);
    }
}
